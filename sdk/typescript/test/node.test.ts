// What the conformance scenario does not cover, against a real node.
import assert from "node:assert/strict";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as sdk from "../src/node.js";
import { collect, failure, startCluster } from "./cluster.js";

const cluster = await startCluster();
const [purpose, author] = ["support", sdk.visitor("visitor/1")];
const timeouts = { attemptMs: 60_000, callMs: 120_000 };
const context = await sdk.readContext({ path: cluster.context });
const clients: sdk.Client[] = [];
after(() => clients.forEach((client) => client.close()));

async function connect(tenant: string, options: sdk.ContextOptions = {}) {
  const own = await sdk.readContext({ path: cluster.context, ...options });
  clients.push(await sdk.connect({ ...own, tenant, timeouts }));
  return clients.at(-1)!;
}

async function create({ chat }: sdk.Client) {
  const { id } = await chat.create({
    profile: sdk.Profile.SUPPORT,
    participants: [author],
    purposes: [purpose],
  });
  const message = (text: string) => ({ conversationId: id, author, purpose, parts: [sdk.text(text)] });
  return { id, message, named: { conversation: sdk.byId(id), purpose } };
}

test("a batch is split by count and size, and a rejection stops only its conversation", async () => {
  const client = await connect("batch");
  const [good, bad] = [await create(client), await create(client)];
  const texts = Array.from({ length: 1_030 }, (_, n) => (n < 25 ? "x".repeat(250_000) : `message ${n}`));
  const [first, refused, ...rest] = await client.chat.appendMany([
    bad.message("stored"),
    { ...bad.message(""), parts: [] },
    ...texts.map(good.message),
    bad.message("withheld"),
  ]);
  const summary = (result: sdk.Ack | sdk.EunoeError | undefined) =>
    result instanceof sdk.EunoeError ? result.code : Number(result?.seq);
  assert.deepEqual([first, refused, rest.pop()].map(summary), [1, "INVALID_ARGUMENT", "ABORTED"]);
  assert.deepEqual(
    rest.map(summary),
    texts.map((_, n) => n + 1),
  );
  assert.deepEqual(
    (await collect(client.chat.messages({ ...good.named, pageSize: 1_000 }))).map(sdk.textOf),
    texts,
  );
  assert.deepEqual((await collect(client.chat.messages(bad.named))).map(sdk.textOf), ["stored"]);
});

test("bad requests get a typed error and change nothing", async () => {
  const client = await connect("bad");
  const { id, message, named } = await create(client);
  const errors = [
    await failure(client.chat.getMessage({ ...named, message: { case: "seq", value: -1n } })),
    await failure(client.chat.append(message("x".repeat(6_000_000)))),
    await failure(client.chat.upload({ conversationId: id, author, purpose }, new Uint8Array(2 ** 26 + 1))),
    await failure(client.chat.append(message("hi"), { traceparent: "00-1-2-3" })),
    await failure(client.chat.upload({ conversationId: id, author, purpose }, "text" as never)),
  ];
  const expected = [
    "REQUEST_MALFORMED",
    "REQUEST_TOO_LARGE",
    "INVALID_FIELD",
    "BAD_CONTEXT",
    "UNREADABLE_CONTENT",
  ];
  assert.deepEqual(
    errors.map(({ reason }) => reason),
    expected,
  );
  assert.deepEqual(new Set(errors.map(({ outcome }) => outcome)), new Set(["no_effect"]));
  assert.deepEqual(await collect(client.chat.messages(named)), []);
});

test("an agent's watch reports an assignment with its note", async () => {
  const platform = await connect("desk");
  const agent = await connect("desk", {
    token: await cluster.token("desk", "agent", "--subject", "agent/1"),
  });
  const { message, named, id } = await create(platform);
  const { entries, position } = await agent.desk.listInbox({ filter: { purpose } });
  assert.deepEqual(entries, []);
  await platform.chat.append({ ...message("a note"), author: sdk.agent("agent/2"), private: true });
  await platform.desk.assignConversation({ ...named, assignee: "agent/1" });
  for await (const change of agent.desk.watch({ filter: { purpose }, position })) {
    const [entry] = change.entries;
    if (entry === undefined) continue;
    assert.deepEqual([entry.conversation?.id, entry.preview, entry.previewPrivate], [id, "a note", true]);
    break;
  }
});

test("a visitor consents, withdraws and exports both decisions", async () => {
  await cluster.eunoe(
    "policy",
    "apply",
    "../../data/sample-policy.toml",
    "--tenant",
    "shop",
    "--role",
    "dpo",
  );
  const { subject } = author;
  const client = await connect("shop", {
    token: await cluster.token("shop", "subject", "--subject", subject),
  });
  await create(await connect("shop"));
  const consent = { subject, purpose: "marketing", notice: "chat", method: sdk.ConsentMethod.CHECKBOX };
  assert.equal((await failure(client.consents.recordConsent(consent))).reason, "NOTICE_NOT_SHOWN");
  await client.consents.recordNoticeShown({ subject, notice: "chat" });
  await client.consents.recordConsent(consent);
  await client.consents.withdrawConsent({ subject, purpose: "marketing" });
  const history = await collect(sdk.pages(client.consents.listConsents, { subject, pageSize: 1 }));
  const states = [sdk.PurposeState.CONSENTED, sdk.PurposeState.WITHDRAWN];
  assert.deepEqual(
    history.flatMap((page) => page.history.map(({ state }) => state)),
    states,
  );
  const exported = await collect(client.subjects.exportSubject({ subject }));
  assert.deepEqual(
    exported.flatMap(({ item }) => (item.case === "decision" ? [item.value.state] : [])),
    states,
  );
});

test("waiting for a cancelled erasure fails", async () => {
  const client = await connect("held");
  await create(client);
  const target = { case: "subject", value: author.subject } as const;
  const request = { target, reason: sdk.ErasureReason.SUBJECT_REQUEST, holdSeconds: 3_600 };
  const erasureId = (await client.erasures.request(request)).erasure.id;
  const waiting = failure(client.erasures.waitFor({ erasureId }, sdk.ErasureState.DESTROYED));
  await client.erasures.cancelErasure({ erasureId });
  assert.equal((await waiting).reason, "ERASURE_CANCELLED");
});

test("only a caller with a signal waits for a braked erasure", async () => {
  const client = await connect("braked");
  const { id } = await create(client);
  await cluster.eunoe("cluster", "set-erasure-brake", "--per-hour", "0", "--for-tenant", "braked");
  const chat = await client.conversation({ purpose, id });
  const { erasureId, braked, holdEndTime } = await chat.erase({ urgent: true });
  assert.equal(braked, true);
  assert.equal(Math.round((Date.parse(holdEndTime!) - Date.now()) / 3_600_000), 72);
  const wait = (signal?: AbortSignal) => client.erasures.waitFor({ erasureId }, sdk.ErasureState.DESTROYED, { signal });
  const released = wait(AbortSignal.timeout(120_000));
  assert.equal((await client.erasures.waitFor({ erasureId }, sdk.ErasureState.FENCED)).braked, true);
  const errors = [await failure(wait()), await failure(wait(AbortSignal.timeout(5_000)))];
  assert.deepEqual(errors.map(({ reason }) => reason), ["ERASURE_BRAKED", "CALL_CANCELLED"]);
  for (const { message } of errors) assert.ok(message.includes(`brake keeps its keys until ${holdEndTime}`), message);
  await cluster.eunoe("erasure", "release-braked", "--tenant", "braked");
  assert.equal((await released).braked, false);
});

test("a signal and close() end a waiting tail", async () => {
  const client = await connect("cancel");
  const { message, named } = await create(client);
  const controller = new AbortController();
  const tails = [await client.chat.tail(named, { signal: controller.signal }), await client.chat.tail(named)];
  await client.chat.append(message("hi"));
  for (const tail of tails) assert.equal((await tail.next()).value?.event.case, "message");
  const [first, second] = tails.map((tail) => failure(tail.next()));
  controller.abort();
  assert.equal((await first!).reason, "CALL_CANCELLED");
  client.close();
  assert.equal((await second!).reason, "CALL_CANCELLED");
  assert.equal((await failure(client.chat.append(message("late")))).outcome, "no_effect");
});

test("a replaced certificate is used without reconnecting by hand", async () => {
  const [cert, key] = [{ path: join(cluster.dir, "own.pem") }, { path: join(cluster.dir, "own.key") }];
  const become = async (role: string) => {
    await copyFile(join(cluster.dir, `tls/${role}.pem`), cert.path);
    await copyFile(join(cluster.dir, `tls/${role}.key`), key.path);
  };
  await become("subject");
  const client = await sdk.connect({ ...context, certificate: { cert, key }, tenant: "", timeouts });
  clients.push(client);
  assert.equal((await failure(client.cluster.listNodes({}))).code, "PERMISSION_DENIED");
  await become("operator");
  for (let n = 0; n < 120 && !(await client.cluster.listNodes({}).catch(() => false)); n++) await sleep(500);
  assert.equal((await client.cluster.listNodes({})).nodes.length, 1);
});

test("a node with another name or authority is refused", async () => {
  const ca = { path: join(cluster.dir, "tls/platform.pem") };
  for (const wrong of [{ serverName: "other.example" }, { serverName: "127.0.0.2" }, { ca }]) {
    const error = await failure(sdk.connect({ ...context, tenant: "tls", timeouts, ...wrong }));
    assert.deepEqual([error.reason, error.outcome], ["CONNECT_FAILED", "no_effect"]);
    assert.match(error.message, /CERT|VERIFY/);
  }
  assert.equal((await failure(sdk.connect({ ...context, tenant: "tls", ca: "" }))).reason, "BAD_CONTEXT");
});

test("context and token files from a Windows editor are read, and broken ones are not quoted", async () => {
  const [path, tokenFile] = [join(cluster.dir, "saved.toml"), join(cluster.dir, "saved.jwt")];
  const clean = `token_file = "saved.jwt"\n${await readFile(cluster.context, "utf8")}`;
  const token = await cluster.token("saved", "platform");
  await writeFile(path, `\ufeff${clean.replaceAll("\n", "\r\n")}`);
  await writeFile(tokenFile, `\ufeff${token}\r\n`);
  assert.equal((await sdk.readContext({ path })).certificate, undefined);
  assert.match((await create(await connect("saved", { path }))).id, /^[0-9a-f]{32}$/);
  for (const [content, cause] of [
    ["\nsecret secret", /line 2/],
    ["", /endpoints/],
    ["endpoints = []", /ca is/],
  ] as const) {
    await writeFile(path, content);
    const { message } = await failure(sdk.readContext({ path }));
    assert.match(message, cause);
    assert.doesNotMatch(message, /secret/);
  }
});
