// Unknown keys in requests and options, as JavaScript without a compiler can send them.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import * as browser from "../src/browser.js";
import * as sdk from "../src/node.js";
import { Store } from "../src/conversation/store.js";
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
  const keys = "isPrivate is_private Private privat privtae note isNote internal privateNote agentOnly visibility $private".split(" ");
  for (const key of keys) await assertRefused(append({ [key]: "anna" }), key, '"private"');
  await assertRefused(append({ private: false, isPrivate: true }), "isPrivate", '"private"');
  await assertRefused(append({ parts: [{ ...sdk.text("anna"), private: true }] }), "private", "unknown in Part");
  await assertRefused(append({}, { private: true }), "private", "unknown in the call's options");
  await assertRefused(client.chat.appendMany([message, { ...message, ...{ note: true } }]), "note", '"private"');
  assert.deepEqual(await collect(client.chat.messages(read)), []);
});

test("other misspelt keys are refused at any depth", async () => {
  await assertRefused(append({ request_id: "anna" }), "request_id", '"requestId"');
  await assertRefused(append({ parts: [{ ...sdk.text("x"), abuot: ["anna"] }] }), "abuot", '"about"');
  const file = { case: "attachment", value: { content_type: "anna" } };
  await assertRefused(append({ parts: [{ content: file }] }), "content_type", '"contentType"');
  await assertRefused(append({ parts: [{ text: "anna" }] }), "text", 'content: { case: "text", value }');
  await assertRefused(append({ parts: [{ content: { case: "anna", value: "x" } }] }), "content", '"text"');
  await assertRefused(client.chat.tail({ ...read, ...{ afterSeq: 0n } }), "afterSeq", "start: {");
});

test("a conversation object stores no message with an unknown key", async () => {
  const chat = await client.conversation({ purpose, id, author });
  await assertRefused(chat.send({ text: "anna", ...{ visibility: "internal" } }), "visibility", '"private"');
  await assertRefused(chat.send({ text: "anna", ...{ public: false } }), "public", '"private"');
  await assertRefused(chat.send({ text: "anna", ...{ seq: 1 } }), "seq", "unknown in the message");
  assert.match((await failure(chat.send("anna", true as never))).description, /options must be an object/);
  assert.deepEqual(await chat.history(), []);
});

test("an error does not quote a key that may be data, and a key without a value is no fault", async () => {
  const { reason, field, description } = await failure(append({ "anna@example.com": 1 }));
  assert.deepEqual([reason, field], ["REQUEST_MALFORMED", undefined]);
  assert.match(description, /^a key is unknown in MessageInput;/);
  assert.equal((await append({ colour: undefined })).seq, 1n);
});

test("every object of options refuses an unknown key", async () => {
  const extra = { colour: "anna" } as object;
  const [path, tenant] = [cluster.context, "acme"];
  const context = { ...(await sdk.readContext({ path })), tenant };
  const signer = { key: "", keyId: "1", issuer: "i", audience: "a", tenant };
  const chat = await client.conversation({ purpose, id, author: sdk.bot("bot/1") });
  const consent: sdk.Consent = { purposes: [purpose], method: "form" };
  const calls: (() => unknown)[] = [
    () => sdk.readContext({ path, ...extra }),
    () => sdk.connect({ ...context, ...extra }),
    () => sdk.connect({ ...context, timeouts: extra }),
    () => sdk.connect({ ...context, certificate: { ...context.certificate!, ...extra } }),
    () => sdk.connect({ ...context, ca: { path, ...extra } }),
    () => browser.connect({ endpoints: context.endpoints, tenant, token: "token", ...extra }),
    () => sdk.tokenSigner({ ...signer, ...extra }),
    () => sdk.tokenSigner({ ...signer, key: { path, ...extra } }),
    () => sdk.devTokenSigner({ tenant, path, ...extra }),
    () => sdk.devTokenSigner({ tenant, path })({ role: "platform", ...extra }),
    () => sdk.attachment({ id, name: "a", contentType: "a/b", ...extra }),
    () => client.chat.create({ ...settings, ...extra }),
    () => client.chat.getConversation(read, extra),
    () => client.conversation({ purpose, id, ...extra }),
    () => client.consent({ notice: "chat", ...consent, ...extra }),
    () => client.summaries({ purpose, ...extra }).next(),
    () => client.changes({ purpose, positions: new Map(), ...extra }).next(),
    () => client.changes({ purpose, positions: new Map() }, extra).next(),
    () => chat.streamAnswer(["a"], extra),
    () => chat.annotate(id, { name: "vote", value: "up", ...extra }),
    () => chat.edit(id, { text: "a", ...extra }),
    () => chat.follow(extra).next(),
    () => chat.erase(extra),
    () => new Store(client, { purpose, id }).get().reopen({ consent, ...extra }),
  ];
  for (const call of calls) await assertRefused(Promise.resolve().then(call), "colour", 'the key "colour" is unknown');
});
