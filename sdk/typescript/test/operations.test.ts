// Parts, attachments, `follow` and the errors for common mistakes, against a real node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { collect, failure } from "./cluster.js";
import { asVisitor, clients, cluster, path, platform, purpose, take, tenant, texts } from "./shop.js";

test("parts are read as they were sent, and messages and annotations name their author", async () => {
  const chat = await asVisitor("v/1");
  const { id } = await chat.send("Hi");
  const parts: sdk.DraftPart[] = [
    { type: "data", contentType: "a/b", base64: "AAH/" },
    { type: "quote", messageId: id },
    { type: "text", text: "more" },
  ];
  await chat.send({ text: "first", parts });
  await chat.send({ text: "", parts });
  await chat.annotate(id, { name: "vote", value: "up" });
  const [first, second, third] = await chat.history();
  assert.deepEqual([second?.parts, third?.parts], [[{ type: "text", text: "first" }, ...parts], parts]);
  assert.deepEqual([first?.subject, first?.kind, first?.attachments], ["v/1", "visitor", []]);
  assert.deepEqual([first?.annotations?.[0]?.subject, first?.annotations?.[0]?.kind], ["v/1", "visitor"]);
  for (const part of [null, { type: "attachment" }, { type: "quote" }, { ...parts[0], base64: "?" }]) {
    const { reason, field } = await failure(chat.send({ text: "", parts: [part as sdk.DraftPart] }));
    assert.deepEqual([reason, field], ["REQUEST_MALFORMED", "parts"]);
  }
});

test("a blank message is stored, with a warning", async () => {
  const chat = await asVisitor("v/2");
  const warned = once(process, "warning");
  await chat.send(" \n");
  assert.match(String(await warned), /blank text/);
  assert.deepEqual(texts(await chat.history()), [" \n"]);
});

test("a download has its attachment's type", async () => {
  const chat = await asVisitor("v/3");
  await chat.send({ text: "", files: [new File(["one"], "a.txt", { type: "text/plain" })] });
  const file = (await chat.history())[0]!.attachments![0]!;
  assert.deepEqual(file, { id: file.id, name: "a.txt", contentType: "text/plain", size: 3 });
  const other = await asVisitor("v/3");
  assert.deepEqual([(await chat.download(file.id)).type, (await other.download(file)).type], ["text/plain", "text/plain"]);
  await take(other, "message", 1);
  assert.equal((await other.download(file.id)).type, "text/plain");
});

test("follow yields the history and new messages until the closing, without annotations", async () => {
  const chat = await asVisitor("v/4");
  await chat.send("a");
  await chat.annotate((await chat.send("b")).id, { name: "vote", value: "up" });
  const seen = [];
  for await (const { text } of chat.follow({ afterSeq: 1 })) {
    seen.push(text);
    await (text === "b" ? chat.send("c") : chat.closeConversation());
  }
  assert.deepEqual([seen, chat.connection], [["b", "c"], "stopped"]);
  assert.deepEqual(texts(await collect(chat.follow())), ["a", "b", "c"]);
});

test("follow ends with stop or its signal, and throws when the conversation is gone", async () => {
  const chat = await asVisitor("v/5");
  await Promise.all([chat.send("a"), chat.send("b")]);
  const controller = new AbortController();
  for (const end of [() => chat.stop(), () => controller.abort()]) {
    const seen = [];
    for await (const { text } of chat.follow({ signal: controller.signal })) {
      seen.push(text);
      end();
    }
    assert.deepEqual(seen, ["a"]);
  }
  const loop = chat.follow({ afterSeq: 1 });
  await loop.next();
  const ended = failure(loop.next());
  await chat.erase();
  assert.equal((await ended).retryable, false);
});

test("a slow loop gets no content that was erased while it waited", async () => {
  const chat = await asVisitor("v/6");
  await Promise.all([chat.send("a"), chat.send("b")]);
  const desk = await platform.conversation({ purpose, id: chat.id });
  const loop = desk.follow();
  await loop.next();
  await Promise.all([take(desk, "reset", 1), chat.erase()]);
  const { value } = await loop.next();
  assert.deepEqual([value?.seq, value?.state, value?.text], [2, "erased", ""]);
  await loop.return();
});

test("an enum's label is accepted at any depth", async () => {
  const { id } = await platform.chat.create({
    profile: "support" as never,
    participants: [{ subject: "v/7", kind: "visitor" as never }],
    purposes: [purpose],
  });
  const chat = await platform.conversation({ purpose, id, author: sdk.visitor("v/7") });
  const message = { case: "messageId", value: (await chat.send("Hi")).id } as const;
  await platform.chat.redactMessage({ conversation: sdk.byId(id), purpose, message, reason: "sensitive" as never });
  assert.equal((await chat.history())[0]?.redaction?.reason, "sensitive");
});

test("a common mistake names its argument once, and says what to do", async () => {
  const author = sdk.visitor("v/8");
  const consent = { purposes: ["news"] } as sdk.Consent;
  const operator = await sdk.connect((await sdk.readContext({ path, role: "operator" })) as sdk.NodeOptions);
  clients.push(operator);
  const mistakes: [() => Promise<unknown>, string, RegExp][] = [
    [() => platform.chat.append({ conversationId: sdk.byRef("r") as never }), "conversationId", /id as a string/],
    [() => platform.chat.append({ author: "v/8" as never }), "author", /visitor\(subject\)/],
    [() => platform.conversation({ purpose, name: "n", author: "v/8" as never }), "author", /visitor\(subject\)/],
    [() => platform.chat.redactMessage({ reason: "wrong" as never }), "reason", /one of .*"sensitive"/],
    [() => platform.conversation({ purpose, name: "n", author, notice: "chat", consent }), "method", /one of "checkbox"/],
    [() => platform.consent({ notice: "chat", purposes: ["news"], method: "form" }), "subject", /name the person/],
    [() => collect(platform.summaries({ purpose })), "subject", /name the person/],
    [() => platform.conversation({ purpose, name: "n" }), "author", /such as visitor/],
    [() => platform.conversation({ purpose, current: true }), "author", /such as visitor/],
    [() => operator.policies.setQuota({}), "tenant", /connect with one/],
    [() => platform.conversation({ purpose: "", id: "0".repeat(32) }), "purpose", /^must have 1 to 64 bytes$/],
  ];
  for (const [call, field, advice] of mistakes) {
    const error = await failure(call());
    assert.deepEqual([error.code, error.field], ["INVALID_ARGUMENT", field], error.message);
    assert.match(error.description, advice);
  }
});

test("a second visitor erases themselves, and an object from before they joined erases nobody", async () => {
  const first = await asVisitor("v/first");
  await first.send("First");
  const { id } = first;
  const bot = await platform.conversation({ purpose, id, author: sdk.bot("bot/1") });
  await platform.desk.addParticipant({ conversation: sdk.byId(id), purpose, participant: sdk.visitor("v/second") });
  const second = await asVisitor("v/second", { name: undefined, id });
  const own = await asVisitor("v/second");
  await own.send("Second");
  assert.equal((await failure(bot.erase())).field, "author");
  await second.erase();
  const stateOf = async (chat: sdk.OpenConversation) =>
    (await platform.chat.getConversation({ conversation: sdk.byId(chat.id), purpose })).conversation?.contentState;
  assert.deepEqual([await stateOf(first), await stateOf(own)], [sdk.ContentState.OK, sdk.ContentState.ERASED]);
});

test("a platform erases a restricted visitor, and a repeated call is the same erasure", async () => {
  const chat = await platform.conversation({ purpose, id: (await asVisitor("v/restricted")).id });
  await cluster.eunoe("subject", "restrict", "v/restricted", "--tenant", tenant);
  const { erasureId } = await chat.erase();
  assert.equal((await chat.erase()).erasureId, erasureId);
});
