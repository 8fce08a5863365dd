// The conversation object against a real node. tests/web/minimal.spec.ts covers the loss of a leader.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import { Agent } from "undici";

import * as browser from "../src/browser.js";
import * as sdk from "../src/node.js";
import { cuttable, failure } from "./cluster.js";
import { agent, asVisitor, clients, cluster, path, platform, purpose, sign, take, tenant, texts } from "./shop.js";

test("a visitor and an agent chat with their tokens, and only the agent sees a note", async () => {
  const chat = await asVisitor("v/1", { title: "Tea" });
  const desk = await agent.conversation({ purpose, id: chat.id });
  await chat.send("Hi");
  const [seen, all] = [take(chat, "message", 2), take(desk, "message", 3)];
  await Promise.all([desk.send({ text: "note", private: true }), desk.send("Hello")]);
  assert.deepEqual(texts(await seen), ["Hi", "Hello"]);
  const summary = (await all).map((it) => `${it.seq} ${it.author.kind} ${it.private}`);
  assert.deepEqual(summary, ["1 visitor false", "2 agent true", "3 agent false"]);
  assert.deepEqual(await chat.history(), await seen);
  assert.equal(desk.title, "Tea");
  assert.equal((await asVisitor("v/1", { title: "Tea" })).id, chat.id);
  assert.notEqual((await asVisitor("v/2")).id, chat.id);
});

test("a note is never published by mistake", async () => {
  const chat = await asVisitor("v/3");
  const desk = await agent.conversation({ purpose, id: chat.id });
  const misspelt = desk.send({ text: "note", ...{ isPrivate: true } });
  for (const call of [misspelt, desk.send("note", { private: true } as object)].map(failure)) {
    assert.equal((await call).reason, "REQUEST_MALFORMED");
  }
  assert.equal((await failure(chat.send({ text: "note", private: true }))).code, "PERMISSION_DENIED");
  assert.deepEqual(await desk.history(), []);
});

test("concurrent messages keep their order, and a late handler gets them all", async () => {
  const chat = await asVisitor("v/4");
  const early: string[] = [];
  const off = chat.on("message", ({ text }) => early.push(text));
  const [numbers, live] = [Array.from({ length: 60 }, (_, n) => String(n)), take(chat, "message", 60)];
  const [refused, ...sent] = [failure(chat.send("x".repeat(300_000))), ...numbers.map((it) => chat.send(it))];
  await Promise.all([refused, live, ...sent]);
  assert.deepEqual(texts(await take(chat, "message", 60)), numbers);
  const closed = take(chat, "closed", 1);
  off();
  await Promise.all([chat.send("last"), chat.closeConversation(), closed]);
  assert.deepEqual(early, numbers);
  assert.equal((await failure(chat.send("late"))).reason, "CONVERSATION_CLOSED");
});

test("every value survives JSON, and an ack counts what was masked", async () => {
  const author = sdk.visitor("v/5");
  const chat = await platform.conversation({ purpose, ref: "ticket-5", author });
  const ack = await chat.send("My card is 4111 1111 1111 1111");
  assert.deepEqual([ack.seq, ack.state, ack.masked], [1, "ok", 1]);
  const address = { conversationId: chat.id, author, purpose };
  const file = { id: await platform.chat.upload(address, new Uint8Array(3)), name: "a", contentType: "a/b" };
  const data = { content: { case: "data", value: { contentType: "a/b", value: new Uint8Array(3) } } } as const;
  await platform.chat.append({ ...address, parts: [sdk.attachment(file), data] });
  const changed = take(chat, "change", 1);
  await take(chat, "message", 2);
  const first = { conversation: sdk.byId(chat.id), purpose, message: { case: "seq", value: 1n } } as const;
  await platform.chat.redactMessage({ ...first, reason: sdk.RedactionReason.SENSITIVE });
  const history = await (await platform.conversation({ purpose, ref: "ticket-5" })).history();
  assert.deepEqual(await changed, [history[0]]);
  assert.deepEqual([history[0]?.redaction?.reason, history[0]?.time], ["sensitive", new Date(ack.time).toISOString()]);
  const parts = [{ type: "attachment", ...file, size: 3 }, { type: "data", contentType: "a/b", base64: "AAAA" }];
  assert.deepEqual(history[1]?.parts, parts);
  assert.deepEqual(JSON.parse(JSON.stringify([ack, history])), [ack, history]);
});

test("a platform cannot give one ref to two visitors, and options that conflict are refused", async () => {
  const open = (settings: object) => platform.conversation({ purpose, ...settings });
  const { id } = await open({ ref: "shared", author: sdk.visitor("v/6") });
  assert.equal((await failure(open({ ref: "shared", author: sdk.visitor("v/7") }))).reason, "CONVERSATION_DIFFERS");
  const consent = { purposes: ["marketing"], method: "checkbox" };
  const named = [{ consent }, { notice: "chat", consent: true }, { titel: "x" }].map((it) => ({ name: "n", ...it }));
  for (const settings of [{}, { name: "" }, { id, name: "n" }, { id, notice: "chat" }, ...named]) {
    assert.equal((await failure(open(settings))).reason, "REQUEST_MALFORMED");
  }
});

test("a visitor's erasure covers all their conversations", async () => {
  const chats = [await asVisitor("v/8"), await asVisitor("v/8", { name: "other", notice: "chat" })] as const;
  for (const chat of chats) await chat.send("Hi");
  const other = await platform.conversation({ purpose, id: chats[1].id });
  const reset = take(other, "reset", 1);
  await take(other, "message", 1);
  assert.notEqual((await chats[0].erase()).ticket, "");
  assert.deepEqual(await reset, [{ cause: "erased" }]);
  assert.deepEqual((await other.history()).map(({ state, text }) => [state, text]), [["erased", ""]]);
});

test("events continue after an outage that outlasts the retries, and waiting messages fail together", async () => {
  const dispatcher = new Agent({ connect: { ca: await readFile(join(cluster.dir, "tls/ca.pem")) } });
  let network = new AbortController();
  const client = browser.connect({
    endpoints: (await sdk.readContext({ path })).endpoints,
    tenant,
    token: sign({ role: "subject", subject: "v/9", agent: "agent/1" }),
    timeouts: { callMs: 3_000 },
    fetch(url, init) {
      const signal = AbortSignal.any([network.signal, init!.signal!]);
      return cuttable(fetch(url, { ...init, ...{ dispatcher }, signal }), network.signal);
    },
  });
  clients.push(client);
  const chat = await client.conversation({ purpose, name: "support" });
  const seen = take(chat, "message", 3);
  await Promise.all([chat.send("before"), take(chat, "message", 1)]);
  const outage = take(chat, "error", 1);
  network.abort();
  const [first, second] = await Promise.all([failure(chat.send("again")), failure(chat.send("behind"))]);
  assert.deepEqual([(await outage)[0]?.retryable, second.reason], [true, "EARLIER_REFUSED"]);
  await (await agent.conversation({ purpose, id: chat.id })).send("during");
  network = new AbortController();
  await chat.send({ text: "again", requestId: first.requestId });
  assert.deepEqual(texts(await seen), ["before", "during", "again"]);
});
