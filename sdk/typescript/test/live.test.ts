// A conversation's view, a person's summaries and a tenant's changes, against a real node.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { appendFile, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { build } from "esbuild";
import { Agent } from "undici";

import * as browser from "../src/browser.js";
import * as sdk from "../src/node.js";
import { collect, cuttable, failure } from "./cluster.js";
import { agent, asVisitor, clients, cluster, connect, emptyView, path, platform, purpose } from "./shop.js";
import { sign, take, tenant, texts, watch } from "./shop.js";

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, n) => String(from + n));

test("a view opens at the newest page, loads older ones, and follows messages, redactions and the closing", async () => {
  const chat = await asVisitor("v/1");
  const desk = await agent.conversation({ purpose, id: chat.id });
  await Promise.all(numbers(0, 110).map((it) => desk.send(it)));
  await desk.send({ text: "note", private: true });
  const until = watch(chat);
  const first = await until(({ state }) => state === "open");
  assert.deepEqual([texts(first.messages), first.hasOlder, chat.connection], [numbers(60, 110), true, "connected"]);
  await Promise.all([chat.loadOlder(), chat.loadOlder(), chat.send("110")]);
  assert.deepEqual(texts((await until((it) => it.messages.length > 100)).messages), numbers(10, 111));
  await chat.loadOlder();
  const message = { case: "seq", value: 1n } as const;
  await platform.chat.redactMessage({ conversation: sdk.byId(chat.id), purpose, message, reason: sdk.RedactionReason.SENSITIVE });
  await until(({ messages }) => messages[0]?.state === "redacted");
  await desk.closeConversation();
  const last = await until(({ state }) => state === "closed");
  assert.deepEqual([last.messages, last.hasOlder], [await chat.history(), false]);
  chat.stop();
  assert.equal(chat.connection, "stopped");
});

test("an erased visitor's view ends without messages", async () => {
  const chat = await asVisitor("v/2");
  await chat.send("Hi");
  const until = watch(chat);
  await until(({ messages }) => messages.length === 1);
  await (await platform.conversation({ purpose, id: chat.id })).erase();
  assert.deepEqual(await until(({ state }) => state === "gone"), emptyView("gone"));
});

test("a message with files is stored once, and its files can be downloaded", async () => {
  const chat = await asVisitor("v/3");
  const draft = { text: "", files: [new File(["one"], "a.txt", { type: "text/plain" }), new File(["three"], "b")], requestId: "r" };
  assert.deepEqual([(await chat.send(draft)).replayed, (await chat.send(draft)).replayed], [false, true]);
  const files = [];
  for (const part of (await chat.history()).flatMap(({ parts }) => parts)) {
    assert.equal(part.type, "attachment");
    files.push([part.name, part.contentType, await (await chat.download(part.id)).text()]);
  }
  assert.deepEqual(files, [["a.txt", "text/plain", "one"], ["b", "application/octet-stream", "three"]]);
});

for (const caller of ["visitor", "platform"]) {
  test(`the current chat of a ${caller}'s call is the open one, and a new one after its closing or erasure`, async () => {
    const subject = `v/4/${caller}`;
    const client = caller === "visitor" ? await connect({ role: "subject", subject }) : platform;
    const author = caller === "visitor" ? undefined : sdk.visitor(subject);
    const current = () => client.conversation({ purpose, current: true, author });
    const ids = new Set<string>();
    for (const end of ["closeConversation", "closeConversation", "erase", "stop"] as const) {
      const [chat, otherTab] = await Promise.all([current(), current()]);
      await chat.send("Hi");
      assert.deepEqual([otherTab.id, (await current()).id], [chat.id, chat.id]);
      assert.deepEqual(texts(await chat.history()), ["Hi"]);
      ids.add(chat.id);
      if (end !== "erase") await chat[end]();
      else await platform.erasures.waitFor({ erasureId: (await chat.erase({ urgent: true })).erasureId }, sdk.ErasureState.DESTROYED);
    }
    assert.equal(ids.size, 4);
  });
}

test("the current chat is none that the visitor has only joined", async () => {
  const other = await asVisitor("v/host");
  await platform.desk.addParticipant({ conversation: sdk.byId(other.id), purpose, participant: sdk.visitor("v/guest") });
  const own = await (await connect({ role: "subject", subject: "v/guest" })).conversation({ purpose, current: true });
  await other.send("newer");
  assert.notEqual(own.id, other.id);
  assert.equal((await platform.conversation({ purpose, current: true, author: sdk.visitor("v/guest") })).id, own.id);
});

test("a consent is recorded also if the current chat exists", async () => {
  const client = await connect({ role: "subject", subject: "v/8" });
  const { id } = await client.conversation({ purpose, current: true });
  const consent = { purposes: ["news"], method: "checkbox" as const };
  assert.equal((await client.conversation({ purpose, current: true, notice: "chat", consent })).id, id);
  const { decisions } = await platform.consents.listConsents({ subject: "v/8" });
  assert.equal(decisions.find((it) => it.purpose === "news")?.state, sdk.PurposeState.CONSENTED);
});

test("one stream serves all conversations and handlers, and outlasts a failing token endpoint", async () => {
  const dispatcher = new Agent({ connect: { ca: await readFile(join(cluster.dir, "tls/ca.pem")) } });
  const streams: AbortSignal[] = [];
  const faults: (() => string)[] = [];
  let [network, isRejected] = [new AbortController(), false];
  const client = browser.connect({
    endpoints: (await sdk.readContext({ path })).endpoints,
    tenant,
    token: () => faults.shift()?.() ?? sign({ role: "subject", subject: "v/5", agent: "agent/1" }),
    fetch(url, init) {
      const signal = AbortSignal.any([network.signal, init!.signal!]);
      if (/Tail/.test(url as string)) streams.push(signal);
      const headers = new Headers(init!.headers);
      // Damages the signature, so that the node asks for a new token as it does after an expiry.
      if (isRejected && faults.length > 0) headers.set("authorization", `${headers.get("authorization")!}AAAA`);
      return cuttable(fetch(url, { ...init, ...{ dispatcher }, headers, signal }), network.signal);
    },
  });
  clients.push(client);
  const chats = await Promise.all(numbers(0, 8).map((name) => client.conversation({ purpose, name })));
  const waits = chats.map(watch);
  const seen = chats.map((chat) => take(chat, "message", 1));
  for (const chat of chats) for (const event of ["change", "typing", "closed"] as const) chat.on(event, () => {});
  await Promise.all(waits.map((until) => until(({ state }) => state === "open")));
  assert.equal(streams.filter(({ aborted }) => !aborted).length, 1);

  const states = take(chats[0]!, "connection", 3);
  network.abort();
  await take(chats[0]!, "connection", 2);
  faults.push(() => "<html>502 Bad Gateway</html>", () => "", () => assert.fail("no token"), () => "Timeout");
  isRejected = true;
  network = new AbortController();
  for (const { id } of chats) await (await agent.conversation({ purpose, id })).send(id);
  assert.deepEqual((await Promise.all(seen)).flatMap(texts), chats.map(({ id }) => id));
  assert.deepEqual([await states, faults], [["connecting", "offline", "connected"], []]);
});

test("summaries have previews and unread counts, and a visitor's have nothing of a note", async () => {
  const client = await connect({ role: "subject", subject: "v/6", agent: "agent/1" });
  assert.deepEqual(await collect(client.summaries({ purpose })), []);
  const chat = await client.conversation({ purpose, current: true, title: "Tea" });
  const desk = await agent.conversation({ purpose, id: chat.id });
  await chat.send("Hi");
  const { time } = await desk.send("Hello");
  await desk.send({ text: "note", private: true });
  const previewAuthor = { subject: "agent/1", kind: "agent" };
  const expected = { id: chat.id, title: "Tea", state: "open", time, preview: "Hello", previewAuthor, unread: 1 };
  assert.deepEqual(await collect(client.summaries({ purpose })), [expected]);
  await chat.markRead();
  assert.deepEqual(await collect(platform.summaries({ purpose, subject: "v/6" })), [{ ...expected, unread: 0 }]);
});

test("changes continue from saved positions, and repeat only the page that was being handled", async () => {
  const [chat, directory] = [await asVisitor("v/7"), join(cluster.dir, "positions")];
  /** Reads this test's messages up to one, which it does not finish. */
  const readTo = async (last: string) => {
    const seen = [];
    for await (const { conversationId, message } of platform.changes({ purpose, positions: sdk.filePositions(directory) })) {
      if (message?.author.subject === "v/7") seen.push([conversationId === chat.id, message.text]);
      if (message?.text === last) break;
    }
    return seen;
  };
  const first = readTo("b");
  while (!existsSync(join(directory, "stream"))) await sleep(10);
  await chat.send("a");
  while (!existsSync(join(directory, chat.id))) await sleep(10);
  await chat.send("b");
  assert.deepEqual(await first, [[true, "a"], [true, "b"]]);
  await appendFile(join(directory, "stream"), "\r\n");
  await chat.send("c");
  assert.deepEqual(await readTo("c"), [[true, "b"], [true, "c"]]);
  const live = readTo("d");
  await (await asVisitor("v/7", { name: "other" })).send("d");
  assert.deepEqual((await live).at(-1), [false, "d"]);
  for (const name of await readdir(directory)) assert.match(name, /^(stream|[0-9a-f]{32})$/);
  assert.equal((await failure(collect(agent.changes({ purpose, positions: new Map() })))).code, "PERMISSION_DENIED");
  for (const [damaged, reason] of [["", "REQUEST_MALFORMED"], ["x y", "REQUEST_MALFORMED"], ["x", "INVALID_FIELD"]] as const) {
    const positions = new Map([["stream", damaged]]);
    assert.equal((await failure(collect(platform.changes({ purpose, positions })))).reason, reason);
  }
});

test("a bundler for browsers chooses the browser build, which needs no React", async () => {
  const stdin = { contents: 'export * from "@eunoe/client";', resolveDir: process.cwd() };
  const { metafile } = await build({ stdin, bundle: true, platform: "browser", write: false, metafile: true });
  const inputs = Object.keys(metafile.inputs);
  assert.ok(inputs.some((it) => it.endsWith("/browser.js")));
  assert.deepEqual(inputs.filter((it) => /react|\/node\.js$/.test(it)), []);
});
