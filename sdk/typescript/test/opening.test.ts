// How a conversation is named, and which consents its opening records, against a real node.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";

import { ReferenceRule } from "../src/generated/eunoe/policy/v1/processing_pb.js";
import * as sdk from "../src/node.js";
import { collect, failure } from "./cluster.js";
import { clients, connect, connectPage, path, platform, purpose, stateOf, tokenOf } from "./shop.js";

const consent: sdk.Consent = { purposes: ["news"], method: "checkbox" };
const load = { purpose, current: true, notice: "chat", consent };
const withdraw = (subject: string) => platform.consents.withdrawConsent({ subject, purpose: "news" });

for (const caller of ["a visitor", "a platform"]) {
  test(`the current chat of ${caller} undoes no withdrawal, and a deliberate consent does`, async () => {
    const subject = `v/${caller}`;
    const isPlatform = caller === "a platform";
    const client = isPlatform ? platform : await connectPage(tokenOf(subject));
    const open = () => client.conversation({ ...load, author: isPlatform ? sdk.visitor(subject) : undefined });
    const first = await open();
    assert.equal(await stateOf(subject), "CONSENTED");
    await withdraw(subject);
    assert.equal((await open()).id, first.id);
    await first.closeConversation();
    assert.notEqual((await open()).id, first.id);
    assert.equal(await stateOf(subject), "WITHDRAWN");
    await client.consent({ notice: "chat", ...consent, subject: isPlatform ? subject : undefined });
    assert.equal(await stateOf(subject), "CONSENTED");
  });
}

test("a chat with a new name or ref undoes no withdrawal", async () => {
  const settings = { purpose, notice: "chat", consent, author: sdk.visitor("v/tickets") };
  await platform.conversation({ ...settings, ref: "first" });
  assert.equal(await stateOf("v/tickets"), "CONSENTED");
  await withdraw("v/tickets");
  for (const naming of [{ ref: "second" }, { name: "third" }]) {
    await platform.conversation({ ...settings, ...naming });
    assert.equal(await stateOf("v/tickets"), "WITHDRAWN");
  }
});

test("after a withdrawal of the chat's own purpose, the current chat is refused until the visitor consents", async () => {
  const client = await connect({ role: "subject", subject: "v/own" });
  const open = () => client.conversation({ ...load, purpose: "news" });
  await (await open()).send("Hi");
  await withdraw("v/own");
  const error = await failure(open());
  assert.deepEqual([error.code, error.fromNode, await stateOf("v/own")], ["FAILED_PRECONDITION", true, "WITHDRAWN"]);
  await client.consent({ notice: "chat", ...consent });
  assert.deepEqual(await (await open()).history(), []);
});

test("a consent whose answer is lost does not undo a withdrawal when it is retried", async () => {
  let isFirst = true;
  const client = await connectPage(tokenOf("v/retry"), async (method, pass) => {
    const response = await pass();
    if (method !== "RecordConsent" || !isFirst) return response;
    isFirst = false;
    await response.arrayBuffer();
    await withdraw("v/retry");
    throw new TypeError("offline");
  });
  await client.consent({ notice: "chat", ...consent });
  assert.equal(await stateOf("v/retry"), "WITHDRAWN");
});

test("an erased visitor's current chat is a new one, with a new consent", async () => {
  const open = () => platform.conversation({ ...load, author: sdk.visitor("v/erased") });
  const first = await open();
  const { erasureId } = await first.erase({ urgent: true });
  await platform.erasures.waitFor({ erasureId }, sdk.ErasureState.DESTROYED);
  assert.notEqual((await open()).id, first.id);
  assert.equal(await stateOf("v/erased"), "CONSENTED");
});

test("a name is one conversation for each visitor, by the rule that the SDKs share", async () => {
  const open = (subject: string) => platform.conversation({ purpose, name: "help 🪁", author: sdk.visitor(subject) });
  const { id } = await open("v/1");
  assert.notEqual((await open("v/2")).id, id);
  const requestId = createHash("sha256").update("6 help 🪁 v/1").digest("hex");
  const creation = { requestId, profile: sdk.Profile.SUPPORT, participants: [sdk.visitor("v/1")], purposes: [purpose] };
  assert.equal((await platform.chat.create(creation)).id, id);
  const client = await connect({ role: "subject", subject: "v/3" });
  const own = await client.conversation({ purpose, name: "help" });
  assert.equal((await client.chat.create({ requestId: "help", purposes: [purpose] })).id, own.id);
  assert.equal((await failure(platform.conversation({ purpose, name: "help", author: sdk.agent("agent/1") }))).field, "author");
});

test("a new tenant has no summaries, and its first call may open the current chat", async () => {
  const client = await sdk.connect({ ...(await sdk.readContext({ path })), tenant: "new" });
  clients.push(client);
  assert.deepEqual(await collect(client.summaries({ purpose, subject: "v/1" })), []);
  const chat = await client.conversation({ purpose, current: true, author: sdk.visitor("v/1") });
  assert.equal((await chat.send("Hi")).seq, 1);
});

test("a visitor opens their conversation in any spelling of their reference", async () => {
  for (const naming of [{ name: "help" }, { ref: "spellings" }]) {
    const open = () => platform.conversation({ purpose, ...naming, author: sdk.visitor("v/rene\u0301 ") });
    const chat = await open();
    await chat.send("Hi");
    assert.equal((await open()).id, chat.id);
  }
});

const spellings = (stem: string) =>
  [`${stem}e\u0301`, `${stem}\u00e9`, ` ${stem}\u00e9\u00a0`, `\u200e${stem}\u00e9\ufe0f\n`];
const opened = async (client: sdk.Client, subject: string) =>
  (await client.conversation({ purpose, name: "help", author: sdk.visitor(subject) })).id;

/** Opens the name by the bytes of the reference, as 0.4.0 did. */
async function created(client: sdk.Client, subject: string) {
  const requestId = createHash("sha256").update(`4 help ${subject}`).digest("hex");
  const participants = [sdk.visitor(subject)];
  const creation = { requestId, profile: sdk.Profile.SUPPORT, participants, purposes: [purpose] };
  return (await client.chat.create(creation)).id;
}

test("all spellings of a reference open one conversation of a name, also in a new tenant", async () => {
  const fresh = await sdk.connect({ ...(await sdk.readContext({ path })), tenant: "spellings" });
  clients.push(fresh);
  for (const client of [platform, fresh]) {
    const ids = new Set<string>();
    for (const subject of spellings("v/jos")) ids.add(await opened(client, subject));
    assert.deepEqual([...ids], [await created(client, "v/jos\u00e9")]);
  }
});

test("a token opens its name in its own spelling", async () => {
  const subject = "v/noe\u0301";
  const client = await connect({ role: "subject", subject });
  assert.equal(await opened(client, subject), await created(client, subject));
});

test("a tenant that compares bytes keeps its names", async ({ mock }) => {
  mock.method(platform.policies, "getProcessingPolicy", () => ({ referenceRule: ReferenceRule.EXACT }));
  for (const it of spellings("v/andr")) assert.equal(await created(platform, it), await opened(platform, it));
});

test("a person who was stored before the rule keeps their names", async ({ mock }) => {
  const separate = ({ subject }: { subject: string }) => ({ generation: Buffer.from(subject) });
  mock.method(platform.subjects, "getSubject", separate);
  for (const it of spellings("v/zo")) assert.equal(await created(platform, it), await opened(platform, it));
});
