// The browser entry point against a real node, over gRPC-Web and fetch.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import { Agent } from "undici";

import * as sdk from "../src/browser.js";
import { readContext } from "../src/node.js";
import { collect, failure, startCluster } from "./cluster.js";

const cluster = await startCluster();
const { endpoints } = await readContext({ path: cluster.context });
const dispatcher = new Agent({ connect: { ca: await readFile(join(cluster.dir, "tls/ca.pem")) } });
const [tenant, purpose, author] = ["acme", "support", sdk.visitor("visitor/1")];

function connect(token: sdk.TokenSource) {
  return sdk.connect({
    endpoints,
    tenant,
    token,
    fetch: (url, init) => fetch(url, { ...init, ...{ dispatcher } }),
  });
}

const platform = connect(() => cluster.token(tenant, "platform"));
const create = () =>
  platform.chat.create({ profile: sdk.Profile.SUPPORT, participants: [author], purposes: [purpose] });

test("attachments of no, one and several chunks survive a round trip", async () => {
  const { id: conversationId } = await create();
  for (const size of [0, 256 * 1024, 700_000]) {
    const content = randomBytes(size);
    const id = await platform.chat.upload({ conversationId, author, purpose }, new Blob([content]));
    const parts = [sdk.attachment({ id, name: "a.bin", contentType: "application/octet-stream" })];
    await platform.chat.append({ conversationId, author, purpose, parts });
    const chunks = platform.chat.download({
      conversation: sdk.byId(conversationId),
      attachmentId: id,
      purpose,
    });
    assert.ok(Buffer.concat(await collect(chunks)).equals(content), `${size} bytes`);
  }
});

test("a refusal keeps its reason, field and outcome", async () => {
  const { id: conversationId } = await create();
  const error = await failure(platform.chat.append({ conversationId, author, purpose, parts: [] }));
  assert.deepEqual([error.code, error.outcome, error.fromNode], ["INVALID_ARGUMENT", "no_effect", true]);
  assert.match(error.field ?? "", /parts/);
  await platform.chat.closeConversation({ conversation: sdk.byId(conversationId), purpose });
  const closed = await failure(platform.chat.upload({ conversationId, author, purpose }, randomBytes(10)));
  assert.equal(closed.reason, "CONVERSATION_CLOSED");
});

test("a visitor's tail outlives its token, and gets no private note", async () => {
  const { id: conversationId } = await create();
  const conversation = sdk.byId(conversationId);
  let onRenewal = () => {};
  // A node accepts a token for 30 seconds after it has expired.
  let ttl = "1";
  const client = connect(() => {
    onRenewal();
    return cluster.token(tenant, "subject", "--subject", author.subject, "--ttl", ttl);
  });
  const events = collect(await client.chat.tail({ conversation, purpose }));
  ttl = "600";
  const renewed = new Promise<void>((resolve) => (onRenewal = resolve));
  await platform.chat.append({ conversationId, author, purpose, parts: [sdk.text("before")] });
  await Promise.race([renewed, events]);
  const note = {
    conversationId,
    author: sdk.agent("agent/1"),
    purpose,
    parts: [sdk.text("note")],
    private: true,
  };
  await platform.chat.append(note);
  await platform.chat.append({ conversationId, author, purpose, parts: [sdk.text("after")] });
  await platform.chat.closeConversation({ conversation, purpose });
  const seen = (await events).map(({ event }) =>
    event.case === "message" ? sdk.textOf(event.value) : event.case,
  );
  assert.deepEqual(seen, ["before", "after", "closed"]);
});

test("a source of bad tokens is asked twice, and its errors are not quoted", async () => {
  let asked = 0;
  const rejected = await failure(connect(() => `bad.token.${++asked}`).desk.listInbox({}));
  assert.deepEqual([rejected.code, asked], ["UNAUTHENTICATED", 2]);
  const broken = await failure(connect(() => Promise.reject(new Error("secret"))).desk.listInbox({}));
  assert.deepEqual([broken.reason, broken.outcome], ["TOKEN_UNAVAILABLE", "no_effect"]);
  assert.doesNotMatch(broken.stack ?? "", /secret/);
});

test("plain HTTP is accepted only for this machine", () => {
  const open = (endpoint: string) => sdk.connect({ endpoints: [endpoint], tenant, token: "t" }).close();
  for (const host of ["localhost:7101", "127.0.0.1:7101", "localhost"]) open(`http://${host}`);
  for (const host of ["chat.example", "localhost.example", "localhost@chat.example", "me@localhost"]) {
    assert.throws(() => open(`http://${host}`), { reason: "BAD_CONTEXT" });
  }
});
