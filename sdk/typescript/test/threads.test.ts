// Replies and annotations of a conversation object, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { failure } from "./cluster.js";
import { agent, asVisitor, platform, purpose, take, texts, watch } from "./shop.js";

const shown = (messages: readonly sdk.PlainMessage[]) =>
  messages.map(({ text, replies, annotations = [] }) =>
    [text, replies && `+${replies}`, ...annotations.map(({ name, value }) => `${name}=${value}`)].filter(Boolean).join(" "),
  );

test("the history, the view and the node's pages agree on replies and annotations", async () => {
  const chat = await asVisitor("v/1");
  const desk = await agent.conversation({ purpose, id: chat.id });
  const [until, messages, annotations] = [watch(chat), take(chat, "message", 3), take(chat, "annotation", 5)];
  const root = await chat.send("question");
  const reply = await desk.send({ text: "answer", parentId: root.id });
  await desk.send({ text: "aside", parentId: root.id, private: true });
  await desk.annotate(root.id, { name: "pin", value: "1", private: true });
  const changes = [["vote", "down"], ["seen", "yes"], ["vote", "up"], ["like", "1"], ["like", ""]] as const;
  await Promise.all(changes.map(([name, value]) => chat.annotate(reply.id, { name, value })));
  await chat.send("thanks");

  const history = await chat.history();
  assert.deepEqual(shown(history), ["question +1", "answer seen=yes vote=up", "thanks"]);
  assert.deepEqual((await until((it) => it.messages.length === 3)).messages, history);
  assert.deepEqual([await chat.roots(), await chat.thread(root.id)], [[history[0], history[2]], [history[1]]]);
  assert.deepEqual(shown(await desk.roots()), ["question +2 pin=1", "thanks"]);
  assert.deepEqual(texts(await messages), ["question", "answer", "thanks"]);
  const live = (await annotations).map(({ parentId, annotation }) => [parentId, annotation?.name, annotation?.value]);
  assert.deepEqual(live, changes.map((it) => [reply.id, ...it]));
  assert.equal((await failure(chat.send({ text: "x", parentId: reply.id }))).reason, "PARENT_NESTED");
  assert.equal((await failure(chat.send({ text: "x", parentMessageId: root.id } as sdk.Draft))).field, "parentMessageId");

  const message = { case: "seq", value: BigInt((await desk.thread(root.id))[0]!.annotations![1]!.seq) } as const;
  await platform.chat.redactMessage({ conversation: sdk.byId(chat.id), purpose, message, reason: sdk.RedactionReason.OTHER });
  const redacted = await until((it) => shown(it.messages)[1] === "answer seen=yes");
  assert.deepEqual(await chat.thread(root.id), [redacted.messages[1]]);
  chat.stop();
});

test("a visitor rates after closing, and a view reads past a page of annotations", async () => {
  const chat = await asVisitor("v/2");
  const { id } = await chat.send("answer");
  await chat.closeConversation();
  await Promise.all(Array.from({ length: 120 }, (_, n) => chat.annotate(id, { name: "stars", value: String(n) })));
  const until = watch(chat);
  assert.deepEqual(shown((await until((it) => it.messages.length > 0)).messages), ["answer stars=119"]);
  await chat.annotate(id, { name: "stars", value: "" });
  assert.equal((await until((it) => it.messages[0]?.annotations === undefined)).state, "closed");
  chat.stop();
});

test("a redaction takes the message's annotations out of a view", async () => {
  const chat = await asVisitor("v/3");
  const desk = await platform.conversation({ purpose, id: chat.id, author: sdk.bot("bot/1") });
  const [{ id }, until] = [await chat.send("Geheim"), watch(chat)];
  await desk.annotate(id, { name: "english", value: "secret" });
  await until(({ messages }) => messages[0]?.annotations?.length === 1);
  await desk.redact(id, "sensitive");
  const { messages } = await until(({ messages: [first] }) => first?.state === "redacted" && first.annotations === undefined);
  assert.deepEqual(messages, await chat.history());
  assert.equal((await failure(desk.annotate(id, { name: "english", value: "secret" }))).reason, "MESSAGE_REDACTED");
  chat.stop();
});

test("changes have annotations only on request", async () => {
  for (const [annotations, expected] of [[false, [1, 3]], [true, [1, 2, 3]]] as const) {
    const [chat, saved, seqs] = [await asVisitor(`v/${annotations}`), new Map<string, string>(), [] as number[]];
    const write = async () => {
      await chat.annotate((await chat.send("first")).id, { name: "vote", value: "up" });
      await chat.send("last");
    };
    // The first saved position shows that the changes have started.
    const set = async (key: string, value: string) => saved.size === 0 ? (saved.set(key, value), write()) : saved.set(key, value);
    const positions = { get: (key: string) => saved.get(key), set, delete: (key: string) => saved.delete(key), clear: () => saved.clear() };
    for await (const { conversationId, message } of platform.changes({ purpose, positions, annotations })) {
      if (conversationId === chat.id && message && seqs.push(message.seq) && message.text === "last") break;
    }
    assert.deepEqual(seqs, expected);
  }
});
