// Typing, read markers and creation at the first message, against a real node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { collect, cuttable, failure } from "./cluster.js";
import { isSettled, mount } from "./mounted.js";
import { agent, asVisitor, connectPage, platform, purpose, stateOf, take, texts, tokenOf, watch } from "./shop.js";

const deferred = { purpose, current: true, deferCreation: true };
const chatsOf = (subject: string) => collect(platform.summaries({ purpose, subject }));

test("typing is throttled, has no echo, and ends with the typist's message or their word", async () => {
  let notices = 0;
  const client = await connectPage(tokenOf("v/types"), (method, pass) => {
    notices += Number(method === "Typing");
    return pass();
  });
  const page = mount(client, { purpose, current: true });
  const { conversation, setTyping, send } = await page.until(isSettled);
  const desk = await agent.conversation({ purpose, id: conversation!.id });
  const atDesk = watch(desk);
  await atDesk(({ state }) => state === "open");
  const echo = take(conversation!, "typing", 1);
  for (let key = 0; key < 20; key++) setTyping();
  const visitor = { subject: "v/types", kind: "visitor" };
  assert.deepEqual([(await atDesk(({ typing }) => typing.length > 0)).typing, notices], [[visitor], 1]);
  await echo;
  assert.deepEqual(page.states.flatMap(({ typing }) => typing), []);
  send("Hi");
  assert.deepEqual((await atDesk(({ messages }) => messages.length === 1)).typing, []);
  setTyping();
  await atDesk(({ typing }) => typing.length === 1);
  assert.equal(notices, 2);

  desk.typing();
  const { typing } = await page.until((it) => it.typing.length > 0);
  assert.deepEqual(typing, [{ subject: "agent/1", kind: "agent" }]);
  const ended = take(conversation!, "typing", 1);
  desk.typing(false);
  await ended;
  assert.deepEqual(page.get().typing, []);
});

test("a bot that types before its first message is shown, and a removed agent gets a warning and stays removed", async () => {
  const chat = await asVisitor("v/waits");
  const until = watch(chat);
  await until(({ state }) => state === "open");
  (await platform.conversation({ purpose, id: chat.id, author: sdk.bot("bot/1") })).typing();
  assert.deepEqual((await until(({ typing }) => typing.length > 0)).typing, [{ subject: "bot/1", kind: "bot" }]);

  const target = { conversation: sdk.byId(chat.id), purpose };
  await platform.desk.removeParticipant({ ...target, subject: "agent/1" });
  const warned = once(process, "warning");
  (await platform.conversation({ purpose, id: chat.id, author: sdk.agent("agent/1") })).typing();
  assert.match(String(await warned), /typing is not shown: .*must be a participant/);
  const { conversation } = await platform.chat.getConversation(target);
  assert.deepEqual(conversation?.participants.map(({ subject }) => subject), ["v/waits", "bot/1"]);
});

test("read markers come from the first read, from events, and from a read after a lost connection", async () => {
  const chat = await asVisitor("v/reads");
  for (const text of ["1", "2", "3"]) await chat.send(text);
  const desk = await agent.conversation({ purpose, id: chat.id });
  await desk.markRead(1);
  const cut = new AbortController();
  const client = await connectPage(tokenOf("v/reads"), async (method, pass) => {
    if (method !== "TailConversations") return pass();
    if (!cut.signal.aborted) return cuttable(pass(), cut.signal);
    await desk.markRead(3);
    return pass();
  });
  const page = mount(client, { purpose, id: chat.id });
  const readByAgent = ({ readMarkers }: sdk.LiveView) =>
    readMarkers.filter(({ participant }) => participant.kind === "agent").map(({ seq }) => seq);
  assert.deepEqual(readByAgent(await page.until(isSettled)), [1]);
  await desk.markRead(2);
  await page.until((it) => readByAgent(it)[0] === 2);
  cut.abort();
  assert.deepEqual(readByAgent(await page.until((it) => readByAgent(it)[0] === 3)), [3]);
});

test("a deferred conversation is created by its first message, and found afterwards", async () => {
  const client = await connectPage(tokenOf("v/defers"));
  const chat = await client.conversation({ ...deferred, title: "Anna" });
  const states: string[] = [];
  chat.on("view", ({ state }) => states.push(state));
  const until = watch(chat);
  const followed = chat.follow().next();
  chat.typing();
  await chat.markRead();
  assert.deepEqual([chat.id, chat.connection, await chat.history()], ["", "stopped", []]);
  assert.deepEqual(await chatsOf("v/defers"), []);

  await Promise.all([chat.send("1"), chat.send("2")]);
  assert.deepEqual(texts((await until(({ messages }) => messages.length === 2)).messages), ["1", "2"]);
  assert.deepEqual([(await followed).value?.text, new Set(states), chat.title], ["1", new Set(["open"]), "Anna"]);
  assert.deepEqual((await chatsOf("v/defers")).map(({ id }) => id), [chat.id]);
  assert.equal((await client.conversation(deferred)).id, chat.id);
});

test("a failed creation is repeated with the message, and a loop that waits for one ends with its client", async () => {
  let isDown = true;
  const client = await connectPage(tokenOf("v/fails"), (method, pass) =>
    isDown && method === "CreateConversation" ? Promise.resolve(new Response("", { status: 403 })) : pass(),
  );
  const chat = await client.conversation(deferred);
  const idle = collect((await client.conversation(deferred)).follow());
  const { requestId } = await failure(chat.send("Hi"));
  isDown = false;
  await chat.send({ text: "Hi", requestId });
  assert.deepEqual(texts(await chat.history()), ["Hi"]);
  const named = await failure(client.conversation({ purpose, name: "x", deferCreation: true }));
  assert.equal(named.field, "deferCreation");
  client.close();
  assert.deepEqual(await idle, []);
});

test("a deferred conversation carries no notice or consent, and uses one that is recorded when given", async () => {
  const client = await connectPage(tokenOf("v/agrees"));
  const news = { ...deferred, purpose: "news" };
  const consent: sdk.Consent = { purposes: ["news"], method: "checkbox" };
  for (const [field, late] of [["notice", { notice: "chat" }], ["consent", { notice: "chat", consent }]] as const) {
    const refusal = { reason: "REQUEST_MALFORMED", field };
    await assert.rejects(client.conversation({ ...news, ...late }), refusal);
    const { error } = await mount(client, { ...news, ...late }).until(({ state }) => state !== "loading");
    assert.deepEqual({ reason: error?.reason, field: error?.field }, refusal);
  }
  const chat = await client.conversation(news);
  await client.consent({ notice: "chat", ...consent });
  assert.deepEqual([(await chat.send("Hi")).seq, await stateOf("v/agrees")], [1, "CONSENTED"]);
});

for (const eraser of ["its own call", "the platform"]) {
  test(`a deferred conversation whose visitor is erased by ${eraser} is gone, and refuses to send`, async () => {
    const subject = `v/erased by ${eraser}`;
    await (await asVisitor(subject)).closeConversation();
    const chat = await (await connectPage(tokenOf(subject))).conversation(deferred);
    const until = watch(chat);
    const errors = take(chat, "error", 1);
    const asPlatform = await platform.conversation({ ...deferred, author: sdk.visitor(subject) });
    await (eraser === "the platform" ? asPlatform : chat).erase();
    await assert.rejects(chat.send("Hi"), { code: "FAILED_PRECONDITION", reason: "ERASED", outcome: "no_effect" });
    assert.deepEqual([(await until(() => true)).state, (await errors)[0]?.reason], ["gone", "ERASED"]);
    await assert.rejects(chat.follow().next(), { reason: "ERASED" });
    assert.equal(chat.id, "");
  });
}

test("a deferred conversation is gone when another person signs in", async () => {
  let signedIn = "v/leaves";
  const client = await connectPage(() => tokenOf(signedIn));
  const chat = await client.conversation(deferred);
  const until = watch(chat);
  const errors = take(chat, "error", 1);
  signedIn = "v/comes";
  await assert.rejects(chat.send("Hi"), { reason: "PERSON_CHANGED" });
  assert.deepEqual([(await until(() => true)).state, chat.id], ["gone", ""]);
  assert.equal((await errors)[0]?.reason, "PERSON_CHANGED");
});
