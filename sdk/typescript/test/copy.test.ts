// A copy that is kept from the changes, and an open view, both equal a fresh read after every kind of change.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

import * as sdk from "../src/node.js";
import { collect } from "./cluster.js";
import { clients, cluster, path, purpose, take, texts, watch } from "./shop.js";

const [anna, ben, ida] = [sdk.visitor("v/anna"), sdk.visitor("v/ben"), sdk.agent("agent/ida")];
const reason = sdk.ErasureReason.SUBJECT_REQUEST;

async function connect(tenant: string, options: sdk.ContextOptions = {}) {
  const client = await sdk.connect({ ...(await sdk.readContext({ path, ...options })), tenant });
  clients.push(client);
  return client;
}

function say(client: sdk.Client, conversationId: string, author: sdk.Participant, text: string) {
  const isNote = text === "note";
  return client.chat.append({ conversationId, author, purpose, parts: [sdk.text(text)], private: isNote });
}

async function create(client: sdk.Client, ...messages: [sdk.Participant, string][]) {
  const participants = [...new Set(messages.map(([author]) => author))];
  const { id } = await client.chat.create({ profile: sdk.Profile.SUPPORT, participants, purposes: [purpose] });
  for (const [author, text] of messages) await say(client, id, author, text);
  return id;
}

/** Creates a conversation with one message that is an hour old. */
async function createOld(client: sdk.Client, text: string) {
  const time = sdk.timestampFromDate(new Date(Date.now() - 3_600_000));
  const { id } = await client.chat.create({ profile: sdk.Profile.SUPPORT, participants: [anna], purposes: [purpose], createTime: time });
  await client.chat.append({ conversationId: id, author: anna, purpose, parts: [sdk.text(text)], time });
  return id;
}

async function next<T>(items: AsyncIterator<T, void>) {
  const item = await items.next();
  assert.ok(!item.done);
  return item.value;
}

class Keeper {
  /** By "CONVERSATION/SEQ". */
  readonly copy: Record<string, string> = {};
  changes: AsyncGenerator<sdk.Change, void>;

  constructor(
    private readonly client: sdk.Client,
    private readonly positions: sdk.Positions = new Map(),
    private readonly history = true,
  ) {
    this.changes = client.changes({ purpose, positions, history });
  }

  async restart() {
    await this.changes.return();
    this.changes = this.client.changes({ purpose, positions: this.positions, history: this.history });
  }

  async step() {
    const { kind, conversationId = "", seq, message } = await next(this.changes);
    const place = `${conversationId}/${seq}`;
    for (const key of Object.keys(this.copy)) {
      if (seq === undefined ? key.startsWith(conversationId) : key === place) delete this.copy[key];
    }
    if (message) this.copy[place] = message.text;
    return `${kind} ${seq ?? "all"}`;
  }

  /** Returns the changes that lead to this copy. */
  async until(expected: Record<string, string>) {
    const steps = [];
    while (!isDeepStrictEqual(this.copy, expected)) steps.push(await this.step());
    return steps;
  }
}

test("a copy and a view follow every kind of change", async () => {
  const client = await connect("kinds");
  const id = await create(client, [anna, "one"], [ben, "two"], [anna, "three"]);
  const [keeper, chat] = [new Keeper(client), await client.conversation({ purpose, id })];
  const until = watch(chat);
  const settle = async (...expected: string[]) => {
    const fresh = await chat.history();
    const readable = fresh.filter(({ state }) => state === "ok");
    assert.deepEqual(texts(readable), expected);
    await until(({ messages }) => isDeepStrictEqual(messages, fresh));
    return keeper.until(Object.fromEntries(readable.map(({ seq, text }) => [`${id}/${seq}`, text])));
  };
  const at = (value: bigint) => ({ conversation: sdk.byId(id), purpose, message: { case: "seq", value } as const });

  assert.deepEqual(await settle("one", "two", "three"), ["message 1", "message 2", "message 3"]);
  await client.chat.editMessage({ ...at(1n), author: anna, parts: [sdk.text("first")] });
  assert.deepEqual(await settle("first", "two", "three"), ["edited 1"]);
  await client.chat.redactMessage({ ...at(3n), reason: sdk.RedactionReason.SENSITIVE });
  assert.deepEqual(await settle("first", "two"), ["removed 3"]);
  await client.subjects.restrictSubject({ subject: ben.subject, ground: sdk.RestrictionGround.ACCURACY });
  assert.deepEqual(await settle("first"), ["removed all", "restored 1"]);
  await client.subjects.liftRestriction({ subject: ben.subject, informed: true });
  assert.equal((await settle("first", "two")).at(-1), "restored 2");
  const target = { case: "subject", value: ben.subject } as const;
  const { erasure } = await client.erasures.request({ target, reason, holdSeconds: 3_600 });
  assert.equal((await settle("first"))[0], "removed all");
  await client.erasures.cancelErasure({ erasureId: erasure.id });
  await collect(client.erasures.watch({ erasureId: erasure.id }));
  assert.equal((await settle("first", "two")).at(-1), "restored 2");
});

test("the erasure of a person removes 40 chats from a stopped copy", async () => {
  const client = await connect("forty");
  const erased: Record<string, string> = {};
  for (let count = 0; count < 40; count++) erased[`${await create(client, [anna, "goes"])}/1`] = "goes";
  const keeper = new Keeper(client, sdk.filePositions(join(cluster.dir, "forty")));
  await keeper.step();
  await keeper.step();
  await keeper.restart();
  // Only the change that was being handled is repeated.
  assert.equal((await keeper.until(erased)).length, 39);
  const kept = { [`${await create(client, [ben, "stays"])}/1`]: "stays" };
  await keeper.until({ ...erased, ...kept });
  await keeper.restart();
  await client.erasures.request({ target: { case: "subject", value: anna.subject }, reason });
  assert.equal((await keeper.until(kept)).filter((it) => it === "removed all").length, 40);
});

test("a chat that is erased while its first page is handled is removed", async () => {
  const client = await connect("first-page");
  const [id, keeper] = [await create(client, [anna, "one"], [anna, "two"]), new Keeper(client)];
  await keeper.step();
  await keeper.restart();
  await client.erasures.request({ target: { case: "conversationId", value: id }, reason });
  assert.deepEqual(await keeper.until({}), ["removed 1"]);
});

test("what changes while a page is unfinished is not missed", async () => {
  const client = await connect("unfinished");
  const [id, keeper] = [await create(client, [anna, "one"]), new Keeper(client)];
  await keeper.step();
  await say(client, id, anna, "my password");
  assert.equal(await keeper.step(), "message 2");
  const message = { case: "seq", value: 2n } as const;
  await client.chat.redactMessage({ conversation: sdk.byId(id), purpose, message, reason: sdk.RedactionReason.SENSITIVE });
  await keeper.restart();
  assert.equal(await keeper.step(), "removed 2");
  await client.subjects.restrictSubject({ subject: anna.subject, ground: sdk.RestrictionGround.ACCURACY });
  await keeper.until({});
  await client.subjects.liftRestriction({ subject: anna.subject, informed: true });
  await keeper.restart();
  await keeper.until({ [`${id}/1`]: "one" });
});

test("annotations come only on request", async () => {
  const client = await connect("annotated");
  const chat = await client.conversation({ purpose, current: true, author: anna });
  await chat.annotate((await chat.send("first")).id, { name: "vote", value: "up" });
  await chat.send("last");
  for (const annotations of [false, true]) {
    const changes = client.changes({ purpose, positions: new Map(), history: true, annotations });
    assert.deepEqual([(await next(changes)).seq, (await next(changes)).seq], [1, annotations ? 2 : 3]);
  }
});

test("a tenant that was waited for is read from its first message, however old", async () => {
  const [client, positions] = [await connect("awaited"), new Map<string, string>()];
  const start = () => next(client.changes({ purpose, positions }));
  const first = start();
  await once(process, "warning");
  await createOld(client, "one");
  for (const { kind, seq, message } of [await first, await start()]) {
    assert.deepEqual([kind, seq, message?.text], ["message", 1, "one"]);
  }
});

test("by default the changes start now, and report edits, redactions and erasures", async () => {
  const [client, positions] = [await connect("default"), new Map<string, string>()];
  const id = await createOld(client, "old");
  const keeper = new Keeper(client, positions, false);
  const first = keeper.step();
  while (positions.size === 0) await sleep(10);
  const chat = await client.conversation({ purpose, id, author: anna });
  const sent = await chat.send("new");
  assert.equal(await first, "message 2");
  await chat.edit(sent.id, "newer");
  assert.deepEqual(await keeper.until({ [`${id}/2`]: "newer" }), ["edited 2"]);
  await chat.redact(sent.id);
  assert.deepEqual(await keeper.until({}), ["removed 2"]);
  await chat.send("last");
  assert.equal(await keeper.step(), "message 3");
  await chat.erase();
  assert.deepEqual(await keeper.until({}), ["removed all"]);
});

test("a cancelled erasure makes no message new, also if the reader is interrupted", async () => {
  const client = await connect("cancelled");
  const [id, keeper] = [await create(client, [anna, "one"]), new Keeper(client)];
  await keeper.step();
  const target = { case: "subject", value: anna.subject } as const;
  const { erasure } = await client.erasures.request({ target, reason, holdSeconds: 3_600 });
  assert.equal(await keeper.step(), "removed all");
  await keeper.restart();
  await client.erasures.cancelErasure({ erasureId: erasure.id });
  await collect(client.erasures.watch({ erasureId: erasure.id }));
  await say(client, id, anna, "two");
  assert.deepEqual(await keeper.until({ [`${id}/1`]: "one", [`${id}/2`]: "two" }), ["removed all", "restored 1", "message 2"]);
});

test("a busy conversation does not delay another", async () => {
  const client = await connect("busy");
  const ids = [await create(client, [anna, "one"]), await create(client, [ben, "one"])];
  const keeper = new Keeper(client);
  await keeper.until(Object.fromEntries(ids.map((id) => [`${id}/1`, "one"])));
  await keeper.restart();
  const flood = (conversationId: string) =>
    client.chat.appendMany(Array.from({ length: 40 }, () => ({ conversationId, author: ida, purpose, parts: [sdk.text("more")] })));
  await Promise.all(ids.map(flood));
  const seen = new Set<string>();
  // Whichever is read grows faster than it is handled.
  for (let count = 0; seen.size < 2; count++) {
    assert.ok(count < 200);
    const { conversationId = "", seq = 0 } = await next(keeper.changes);
    if (seq > 1) seen.add(conversationId);
    if (count % 20 === 0) await flood(conversationId);
  }
});

test("the positions of 0.4.0 for new messages continue, also after an interruption", async () => {
  const client = await connect("heads");
  await createOld(client, "before the start");
  const id = await create(client, [anna, "handled"], [anna, "waiting"]);
  const keeper = new Keeper(client, new Map([["stream", `${Date.now() - 60_000} AQID`], [id, "1"]]), false);
  assert.equal(await keeper.step(), "removed all");
  await keeper.restart();
  const steps = await keeper.until({ [`${id}/1`]: "handled", [`${id}/2`]: "waiting" });
  assert.deepEqual(steps, ["removed all", "restored 1", "message 2"]);
  await say(client, id, anna, "later");
  assert.equal(await keeper.step(), "message 3");
});

test("the positions of 0.4.0 for a copy continue", async () => {
  const [client, positions] = [await connect("prefixed"), new Map<string, string>()];
  const [id, keeper] = [await create(client, [anna, "one"]), new Keeper(client, positions)];
  await keeper.step();
  await say(client, id, anna, "two");
  await keeper.step();
  await keeper.restart();
  for (const [key, value] of positions) positions.set(key, `complete ${value.replace(/:\d+/, "")}`);
  assert.equal(await keeper.step(), "message 2");
});

test("the erasure of the tenant removes the copy, and then the positions", async () => {
  const [client, directory] = [await connect("ended"), join(cluster.dir, "ended")];
  const [id, keeper] = [await create(client, [anna, "old"]), new Keeper(client, sdk.filePositions(directory))];
  await keeper.step();
  const late = new Map([["stream", (await sdk.filePositions(directory).get("stream"))!]]);
  const request = { target: { case: "wholeTenant", value: true } as const, requestId: "end", urgent: true, reason };
  await (await connect("ended", { role: "dpo" })).erasures.request(request);
  await client.erasures.request(request);
  await writeFile(join(directory, "other"), "not a position");
  while ((await next(keeper.changes)).conversationId !== undefined);
  // The removal is repeated until it has been handled.
  await keeper.restart();
  assert.deepEqual(await next(keeper.changes), { kind: "removed" });
  const first = next(keeper.changes);
  await once(process, "warning");
  assert.deepEqual(await readdir(directory), ["other"]);
  await create(client, [ben, "new"]);
  assert.equal((await first).message?.text, "new");

  // A reader that was stopped meanwhile finds another tenant under the name.
  late.set(id, "old");
  const other = new Keeper(client, late);
  assert.deepEqual([await other.step(), late.has(id)], ["removed all", true]);
  assert.deepEqual([await other.step(), late.has(id)], ["message 1", false]);
});

test("a reopened view is open at its next check", async () => {
  const client = await connect("reopened");
  const id = await create(client, [anna, "one"]);
  const [until, target] = [watch(await client.conversation({ purpose, id })), { conversation: sdk.byId(id), purpose }];
  await until(({ state }) => state === "open");
  await client.chat.closeConversation(target);
  await until(({ state }) => state === "closed");
  await client.desk.reopenConversation(target);
  await until(({ state }) => state === "open");
});

test("no message is lost or repeated when the reader becomes a visitor", async () => {
  const [tenant, file] = ["linked", join(cluster.dir, "linked.toml")];
  const linking = 'name = "support", description = "Help", basis = "contract", categories = ["messages"], linking = true';
  await writeFile(file, `controller = { name = "Shop", contact = "privacy@shop.example" }\npurpose = [{ ${linking} }]`);
  await cluster.eunoe("policy", "apply", file, "--tenant", tenant);
  const client = await connect(tenant);
  await create(client, [ben, "elsewhere"]);
  const id = await create(client, [anna, "one"], [ida, "note"], [sdk.agent("agent/ben"), "note"]);
  await cluster.eunoe("subject", "link", ben.subject, "agent/ben", "--tenant", tenant);
  const reader = await connect(tenant, { token: sdk.devTokenSigner({ tenant, path })({ role: "agent", subject: "agent/ben" }) });
  const chat = await reader.conversation({ purpose, id });
  const [until, messages, resets, following] = [watch(chat), take(chat, "message", 5), take(chat, "reset", 1), chat.follow()];
  const tail = await reader.chat.tail({ conversation: sdk.byId(id), purpose, start: { case: "afterSeq", value: 0n } });
  for (const seq of [1, 2, 3]) {
    assert.deepEqual([(await next(following)).seq, (await next(tail)).event.case], [seq, "message"]);
  }
  await until((view) => view.messages.length === 3);

  await cluster.eunoe("conversation", "add", "--id", id, "--visitor", ben.subject, "--tenant", tenant);
  for (const text of ["note", "two", "three"]) await say(client, id, ida, text);
  assert.deepEqual(texts(await messages), ["one", "note", "note", "two", "three"]);
  assert.deepEqual(await resets, [{ cause: "withheld" }]);
  await until((view) => isDeepStrictEqual(texts(view.messages), ["one", "two", "three"]));
  assert.deepEqual(texts([await next(following), await next(following)]), ["two", "three"]);
  let { event } = await next(tail);
  assert.equal(event.case, "withheld");
  while (event.case !== "message") ({ event } = await next(tail));
  assert.equal(sdk.plainMessage(event.value).text, "two");
});
