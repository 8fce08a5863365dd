// The state behind the React hook, against a real node. tests/web/faults.spec.ts runs it with React itself.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { fromBinary } from "@bufbuild/protobuf";

import type { LiveConversation } from "../src/conversation/store.js";
import * as sdk from "../src/node.js";
import { collect } from "./cluster.js";
import { isSettled, mount, shown } from "./mounted.js";
import { agent, connectPage, type Network, platform, purpose, stateOf, texts, tokenOf } from "./shop.js";

const current = { purpose, current: true };
const consent: sdk.Consent = { purposes: ["news"], method: "checkbox" };
const withdraw = (subject: string) => platform.consents.withdrawConsent({ subject, purpose: "news" });
const chatsOf = (subject: string) => collect(platform.summaries({ purpose, subject }));
const stored = async ({ conversation }: LiveConversation) =>
  texts(await (await platform.conversation({ purpose, id: conversation!.id })).history());
const hasFailed = ({ pending }: LiveConversation) => pending[0]?.error !== undefined;
const offline = () => Promise.reject(new TypeError("offline"));

/** A network that can refuse some calls without passing them on. */
function switchable(methods: RegExp) {
  const line: { isDown: boolean; network: Network } = {
    isDown: true,
    network: (method, pass) => (line.isDown && methods.test(method) ? offline() : pass()),
  };
  return line;
}

for (const name of [{ current: true }, { name: "help" }]) {
  test(`a consent in the options with ${Object.keys(name)[0]} is sent once, and undoes no withdrawal`, async () => {
    const subject = `v/${Object.keys(name)[0]}`;
    const settings = { purpose, ...name, notice: "chat", consent };
    let sent = 0;
    const client = await connectPage(tokenOf(subject), (method, pass, { body }) => {
      if (method === "RecordConsent") sent++;
      if (method === "StartConversation") {
        sent += fromBinary(sdk.StartConversationRequestSchema, (body as Uint8Array).subarray(5)).consentedPurposes.length;
      }
      return pass();
    });
    const first = mount(client, settings);
    await first.until(isSettled);
    assert.equal(await stateOf(subject), "CONSENTED");
    await withdraw(subject);
    (first.get().reopen as (event: Event) => void)(new Event("click"));
    await first.until(isSettled);
    first.unmount();
    await mount(client, settings).until(isSettled);
    assert.equal(sent, 1);
    const reloaded = { ...settings, ...("name" in name && { name: "another" }) };
    await mount(await connectPage(tokenOf(subject)), reloaded).until(isSettled);
    assert.equal(await stateOf(subject), "WITHDRAWN");
  });
}

test("a consent that is passed to reopen is recorded once", async () => {
  const page = mount(await connectPage(tokenOf("v/1")), { purpose: "news", current: true, notice: "chat" });
  await page.until(({ state }) => state === "gone");
  for (let round = 0; round < 2; round++) {
    page.get().reopen({ consent });
    await page.until(isSettled);
    await withdraw("v/1");
    await page.until(({ state }) => state === "gone");
    page.get().reopen();
    assert.equal((await page.until(({ error }) => error !== undefined)).error?.code, "FAILED_PRECONDITION");
    assert.equal(await stateOf("v/1"), "WITHDRAWN");
  }
});

test("an unsent message outlasts an unmount and the removal of the consent", async () => {
  const line = switchable(/./);
  const client = await connectPage(() => tokenOf("v/2"), line.network, 500);
  const first = mount(client, { ...current, notice: "chat", consent });
  first.get().send("one");
  first.unmount();
  const second = mount(client, current);
  second.get().send("two");
  assert.deepEqual(shown(await second.until(({ connection }) => connection === "offline")), ["one", "two"]);
  line.isDown = false;
  assert.deepEqual(await stored(await second.until(isSettled)), ["one", "two"]);
});

test("the next person sees and sends nothing of the previous one, who finds it again", async () => {
  const line = switchable(/Append/);
  let signedIn = "v/anna";
  const client = await connectPage(() => tokenOf(signedIn), line.network, 2_000);
  const anna = mount(client, current);
  await (await anna.until(isSettled)).conversation!.markRead();
  anna.get().send("Anna");
  await anna.until(hasFailed);
  anna.unmount();
  line.isDown = false;
  signedIn = "v/ben";
  for (const store of [anna.store, undefined]) {
    const ben = mount(client, current, store);
    assert.deepEqual(await stored(await ben.until(isSettled)), []);
    assert.deepEqual(ben.states.flatMap(shown), []);
    ben.unmount();
  }
  signedIn = "v/anna";
  const again = mount(client, current);
  assert.deepEqual(await stored(await again.until(isSettled)), ["Anna"]);
});

test("a mounted hook changes to the next person's chat, without the previous one's message or consent", async () => {
  let signedIn = "v/cora";
  const client = await connectPage(() => tokenOf(signedIn));
  const page = mount(client, { ...current, notice: "chat", consent });
  const cora = await page.until(isSettled);
  signedIn = "v/dan";
  page.get().send("in Cora's chat");
  const dan = await page.until((state) => isSettled(state) && state.conversation?.id !== cora.conversation?.id);
  assert.deepEqual([shown(dan), await stored(dan), await stateOf("v/dan")], [[], [], "UNSPECIFIED"]);
  signedIn = "v/cora";
  page.unmount();
  const { pending } = await mount(client, current).until(({ state }) => state === "open");
  assert.deepEqual([pending[0]?.error?.reason, await stored(cora)], ["PERSON_CHANGED", []]);
});

test("a message whose writer no token has shown goes to nobody, with a warning", async () => {
  let token = "";
  const client = await connectPage(() => token, undefined, 100);
  const first = mount(client, current);
  first.get().send("whose?");
  await first.until(({ connection }) => connection === "offline");
  first.unmount();
  token = tokenOf("v/eva");
  const warned = once(process, "warning");
  const second = mount(client, current);
  assert.match(String(await warned), /unsent messages are dropped/);
  assert.deepEqual(await stored(await second.until(isSettled)), []);
});

test("a message that was written while the token function failed is not sent as the next person", async () => {
  let token = tokenOf("v/finn");
  const client = await connectPage(() => token, undefined, 2_000);
  await client.consents.getNotice({ notice: "chat" });
  token = "";
  const page = mount(client, current);
  page.get().send("Finn");
  await page.until(({ connection }) => connection === "offline");
  token = tokenOf("v/gus");
  const warned = once(process, "warning");
  assert.deepEqual(await stored(await page.until(isSettled)), []);
  assert.match(String(await warned), /unsent messages are dropped/);
});

test("a mount does not trust an ask from before it", async () => {
  let answer = Promise.resolve(tokenOf("v/hana"));
  const line = switchable(/Append/);
  const client = await connectPage(() => answer, line.network, 2_000);
  const hana = mount(client, current);
  (await hana.until(isSettled)).send("Hana");
  await hana.until(hasFailed);
  hana.unmount();
  let answerLate: (token: string) => void = () => {};
  answer = new Promise((resolve) => (answerLate = resolve));
  const call = client.consents.getNotice({ notice: "chat" });
  answer = Promise.resolve(tokenOf("v/ivo"));
  const ivo = mount(client, current);
  answerLate(tokenOf("v/hana"));
  await Promise.all([call, ivo.until(isSettled)]);
  assert.deepEqual(ivo.states.flatMap(shown), []);
});

for (const fault of ["late", "lost"]) {
  test(`a message whose ack is ${fault} is shown once at every moment`, async () => {
    let hasEvent = () => {};
    const event = new Promise<void>((resolve) => (hasEvent = resolve));
    const network: Network = async (method, pass) => {
      const response = await pass();
      if (method !== "AppendMessage") return response;
      await event;
      return fault === "late" ? response : offline();
    };
    const page = mount(await connectPage(tokenOf(`v/${fault}`), network, 2_000), current);
    const { conversation } = await page.until(isSettled);
    const desk = await agent.conversation({ purpose, id: conversation!.id });
    await desk.send({ text: "note", private: true });
    conversation!.on("message", hasEvent);
    const before = page.states.length;
    page.get().send("My card is 4111 1111 1111 1111");
    const last = await page.until(isSettled);
    assert.deepEqual(new Set(page.states.slice(before).map((it) => shown(it).length)), new Set([1]));
    assert.deepEqual(shown(last), ["My card is **** **** **** 1111"]);
  });
}

test("with deferCreation, only the first message creates the conversation", async () => {
  const client = await connectPage(tokenOf("v/3"));
  const settings = { ...current, deferCreation: true };
  const page = mount(client, settings);
  const empty = await page.until(isSettled);
  assert.deepEqual([empty.conversation, await chatsOf("v/3")], [undefined, []]);
  const before = page.states.length;
  empty.send("Hi");
  assert.deepEqual(await stored(await page.until(isSettled)), ["Hi"]);
  for (const state of page.states.slice(before)) assert.deepEqual([state.state, shown(state)], ["open", ["Hi"]]);
  assert.deepEqual(shown(await mount(client, settings).until(isSettled)), ["Hi"]);
  assert.equal((await chatsOf("v/3")).length, 1);
});
