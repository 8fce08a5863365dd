// Unknown keys in requests, as JavaScript without a compiler can send them.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";

import * as sdk from "../src/node.js";
import { collect, failure, startCluster } from "./cluster.js";

const cluster = await startCluster();
const client = await sdk.connect({ ...(await sdk.readContext({ path: cluster.context })), tenant: "acme" });
after(() => client.close());
const [purpose, author] = ["support", sdk.agent("agent/1")];
const settings = { profile: sdk.Profile.SUPPORT, participants: [sdk.visitor("v/1")], purposes: [purpose] };
const { id } = await client.chat.create(settings);
const message = { conversationId: id, author, purpose, parts: [sdk.text("hi")] };
const read = { conversation: sdk.byId(id), purpose };
const append = (extra: object, options?: object) => client.chat.append({ ...message, ...extra }, options);

async function assertRefused(call: Promise<unknown>, field: string, advice: string) {
  const error = await failure(call);
  assert.deepEqual([error.reason, error.field, error.outcome], ["REQUEST_MALFORMED", field, "no_effect"]);
  assert.ok(error.description.includes(advice), error.description);
  assert.doesNotMatch(error.message, /anna/);
}

test("a misspelt or misplaced `private` stores nothing", async () => {
  const keys = "isPrivate is_private Private privat privtae note isNote internal privateNote agentOnly".split(" ");
  for (const key of keys) await assertRefused(append({ [key]: "anna" }), key, 'use "private"');
  await assertRefused(append({ private: false, isPrivate: true }), "isPrivate", 'use "private"');
  await assertRefused(append({ parts: [{ ...sdk.text("anna"), private: true }] }), "private", "message itself");
  await assertRefused(append({}, { private: true }), "private", "message itself");
  await assertRefused(client.chat.appendMany([message, { ...message, ...{ note: true } }]), "note", '"private"');
  assert.deepEqual(await collect(client.chat.messages(read)), []);
});

test("other misspelt keys are refused at any depth", async () => {
  await assertRefused(append({ request_id: "anna" }), "request_id", 'use "requestId"');
  await assertRefused(append({ parts: [{ ...sdk.text("x"), abuot: ["anna"] }] }), "abuot", '"about"');
  const file = { case: "attachment", value: { content_type: "anna" } };
  await assertRefused(append({ parts: [{ content: file }] }), "content_type", 'use "contentType"');
  await assertRefused(append({ parts: [{ text: "anna" }] }), "text", 'content: { case: "text", value }');
  await assertRefused(append({ parts: [{ content: { case: "anna", value: "x" } }] }), "content", '"text"');
  await assertRefused(client.chat.tail({ ...read, ...{ afterSeq: 0n } }), "afterSeq", "start: {");
});

test("any other unknown key is ignored, with one warning that quotes no data", async () => {
  const warnings: string[] = [];
  process.on("warning", (warning) => warnings.push(`${warning.name}: ${warning.message}`));
  for (const seq of [1n, 2n]) assert.equal((await append({ colour: "anna", "anna@example.com": 1 })).seq, seq);
  await client.chat.create({ ...settings, ...{ purpose } });
  await setImmediate();
  assert.deepEqual(warnings, [
    'EunoeWarning: the key "colour" is unknown in MessageInput, and is ignored',
    "EunoeWarning: a key is unknown in MessageInput, and is ignored",
    'EunoeWarning: the key "purpose" is unknown in CreateConversationRequest, and is ignored',
  ]);
});
