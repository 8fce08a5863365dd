// A platform's conversation object for a visitor has nothing of private notes, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";

import { poolOf } from "../src/client.js";
import { OPENED_AT } from "../src/conversation/conversation.js";
import * as sdk from "../src/node.js";
import { collect, cuttable, failure } from "./cluster.js";
import { isSettled, mount } from "./mounted.js";
import { connect, connectPage, platform, purpose, sign, take, texts, watch } from "./shop.js";

const note = { text: "note", private: true };

/** A conversation that starts with a private note. */
async function meet(subject: string, client = platform) {
  const author = sdk.visitor(subject);
  const chat = await client.conversation({ purpose, ref: subject, author });
  const desk = await platform.conversation({ purpose, id: chat.id, author: sdk.agent("agent/1") });
  await desk.send({ ...note, files: [new File(["secret"], "secret.txt")] });
  return { author, chat, desk };
}

test("reads and acks are those of the visitor's token", async () => {
  const { author, chat, desk } = await meet("v/reads");
  const first = await chat.send("Hi");
  await desk.send({ ...note, parentId: first.id });
  await desk.annotate(first.id, { name: "risk", value: "high", private: true });
  await desk.send({ text: "Hello", parentId: first.id });
  const [edit, annotation] = [await chat.edit(first.id, "Hi there"), await chat.annotate(first.id, { name: "a", value: "b" })];
  assert.deepEqual([first.seq, edit.seq, annotation.seq], [1, 1, 3]);
  const own = await (await connect({ role: "subject", subject: author.subject })).conversation({ purpose, id: chat.id, author });
  assert.deepEqual(texts(await own.history()), ["Hi there", "Hello"]);
  const read = async (it: sdk.OpenConversation) => [await it.history(), await it.roots(), await it.thread(first.id)];
  for (const naming of [{ id: chat.id }, { ref: author.subject }, { current: true }]) {
    const reopened = await platform.conversation({ purpose, author, ...naming });
    assert.deepEqual([reopened[OPENED_AT], await read(reopened)], [3, await read(own)]);
  }
  const [secret] = await desk.history();
  for (const call of [() => chat.download(secret!.attachments![0]!), () => chat.redact(secret!)]) {
    assert.equal((await failure(call())).code, "NOT_FOUND");
  }
  assert.equal((await desk.history())[0]?.text, "note");
  await chat.closeConversation();
  assert.deepEqual(texts(await collect(chat.follow())), ["Hi there", "Hello"]);
});

test("a view has no note or private draft, and its read markers count none", async () => {
  const { chat, desk } = await meet("v/view");
  const [until, atDesk, messages] = [watch(chat), watch(desk), take(chat, "message", 2)];
  const drafts: string[] = [];
  chat.on("view", (view) => drafts.push(...view.drafts.map(({ text }) => text)));
  await Promise.all([until, atDesk].map((wait) => wait(({ state }) => state === "open")));
  const bot = await platform.conversation({ purpose, id: chat.id, author: sdk.bot("bot/1") });
  async function* drafted(text: string, wait: typeof until) {
    yield text;
    await wait((view) => view.drafts[0]?.text === text);
  }
  await bot.streamAnswer(drafted("note", atDesk), { private: true });
  await bot.streamAnswer(drafted("Hello", until));
  await chat.send("Hi");
  await Promise.all([chat.markRead(1), desk.markRead()]);
  const markers = async (wait: typeof until) => {
    const { readMarkers } = await wait((view) => view.readMarkers.length === 2);
    return Object.fromEntries(readMarkers.map(({ participant, seq }) => [participant.kind, seq]));
  };
  assert.deepEqual([await markers(until), await markers(atDesk)], [{ visitor: 1, agent: 2 }, { visitor: 3, agent: 4 }]);
  assert.deepEqual((await messages).map(({ seq, text }) => [seq, text]), [[1, "Hello"], [2, "Hi"]]);
  assert.deepEqual(new Set(drafts), new Set(["Hello"]));
  await chat.erase();
  assert.deepEqual((await until(({ state }) => state === "gone")).messages, []);
});

test("the visitor's stream resumes, and leaves nothing in the client when it stops", async () => {
  const cut = new AbortController();
  const client = await connectPage(sign({ role: "platform" }), (method, pass) =>
    method === "TailConversation" && !cut.signal.aborted ? cuttable(pass(), cut.signal) : pass(),
  );
  const { chat, desk } = await meet("v/resumes", client);
  const { running, tokens } = poolOf(client)!;
  const held = () => [running.size, tokens!.watchers.size, tokens!.observers.size];
  const before = held();
  const until = watch(chat);
  await until(({ state }) => state === "open");
  cut.abort();
  await desk.send(note);
  await desk.send("Hello");
  assert.deepEqual(texts((await until(({ messages }) => messages.length > 0)).messages), ["Hello"]);
  chat.stop();
  await chat.history();
  assert.deepEqual(held(), before);
});

test("the hook finds a visitor's message whose ack is missing by their own number", async () => {
  const { author, chat } = await meet("v/hook");
  const client = await connectPage(sign({ role: "platform" }), async (method, pass) => {
    const response = await pass();
    return method === "AppendMessage" ? new Promise(() => {}) : response;
  });
  const page = mount(client, { purpose, id: chat.id, author });
  (await page.until(isSettled)).send("Hi");
  const { messages, pending } = await page.until((it) => it.messages.length > 0);
  assert.deepEqual([texts(messages), pending], [["Hi"], []]);
});

test("nobody but a participant can be the visitor", async () => {
  const { id } = (await meet("v/owner")).chat;
  assert.equal((await failure(platform.conversation({ purpose, id, author: sdk.visitor("v/stranger") }))).code, "NOT_FOUND");
  for (const author of [sdk.visitor(""), { subject: "v/owner", kind: "visitor" } as never]) {
    assert.equal((await failure(platform.conversation({ purpose, id, author }))).field, "author");
  }
});

test("an agent who was removed from a ticket as its second visitor does not get its notes", async () => {
  const { id } = (await meet("v/first")).chat;
  await platform.desk.addParticipant({ conversation: sdk.byId(id), purpose, participant: sdk.visitor("staff/2") });
  await platform.desk.removeParticipant({ conversation: sdk.byId(id), purpose, subject: "staff/2" });
  const error = await failure(platform.conversation({ purpose, id, author: sdk.agent("staff/2") }));
  assert.deepEqual([error.code, error.reason], ["NOT_FOUND", "VISITOR_WITHOUT_ACCESS"]);
});

test("an agent reads their own ticket as its visitor", async () => {
  const { id } = (await meet("staff/1")).chat;
  const token = await connect({ role: "agent", subject: "staff/1" });
  const expected: string[] = [];
  for (const [client, subject] of [[platform, "staff/1"], [platform, "staff/1 "], [token, "staff/1"]] as const) {
    const own = await client.conversation({ purpose, id, author: sdk.agent(subject) });
    assert.equal((await own.send("Hi")).seq, expected.push("Hi"));
    assert.deepEqual(texts(await own.history()), expected);
    assert.deepEqual(texts((await watch(own)(({ state }) => state === "open")).messages), expected);
    own.stop();
  }
  const other = await platform.conversation({ purpose, id, author: sdk.agent("Staff/1") });
  assert.deepEqual(texts(await other.history()), ["note", ...expected]);
});
