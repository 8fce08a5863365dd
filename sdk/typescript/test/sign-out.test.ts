// What `forget()` does to open streams, views and the hook when no call follows it, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import * as browser from "../src/browser.js";
import { poolOf } from "../src/client.js";
import * as sdk from "../src/node.js";
import { failure } from "./cluster.js";
import { isSettled, mount, shown } from "./mounted.js";
import { agent, connectPage, connectWith, emptyView, purpose } from "./shop.js";
import { sign, take, tenant, texts, tokenOf, watch } from "./shop.js";

const current = { purpose, current: true };
const LOADING = emptyView("loading");
/** Only ends a test that would wait for ever. */
const LIMIT = { timeout: 120_000 };

const reply = async (id: string, text: string) => (await agent.conversation({ purpose, id })).send(text);
const signedOut = (): string => assert.fail("nobody is signed in");

/** An application's token function, and how it reports a sign-in or a sign-out. */
function account(subject: string, issue = tokenOf) {
  let answer = () => issue(subject);
  const token = sdk.cachedToken(() => answer());
  const change = (next: () => string) => {
    token.forget();
    answer = next;
  };
  return { token, signIn: (next: string) => change(() => issue(next)), signOut: (next = signedOut) => change(next) };
}

async function nextText(tail: Awaited<ReturnType<sdk.Client["chat"]["tail"]>>) {
  for (;;) {
    const { value } = await tail.next();
    if (value?.event.case === "message") return sdk.textOf(value.event.value);
  }
}

async function openTail(client: sdk.Client) {
  const { id } = await client.conversation(current);
  const tail = await client.chat.tail({ conversation: sdk.byId(id), purpose });
  await reply(id, "one");
  assert.equal(await nextText(tail), "one");
  return { id, tail };
}

for (const [place, connect] of [["a page", connectPage], ["Node.js", connectWith]] as const) {
  test(`in ${place}, the same person's streams reconnect unnoticed`, LIMIT, async () => {
    const { token, signIn } = account(`${place}/anna`);
    const client = await connect(token);
    const { id, tail } = await openTail(client);
    const page = mount(client, current);
    await page.until(isSettled);
    const before = page.states.length;
    signIn(`${place}/anna`);
    await reply(id, "two");
    signIn(`${place}/anna`);
    await reply(id, "three");
    assert.deepEqual([await nextText(tail), await nextText(tail)], ["two", "three"]);
    await page.until(({ messages }) => messages.length === 3);
    const seen = page.states.slice(before).map((it) => [it.state, it.connection, ...shown(it)].join(" "));
    assert.deepEqual([...new Set(seen)], ["open connected one two", "open connected one two three"]);
  });

  test(`in ${place}, the next person ends the streams of every client that has the function`, LIMIT, async () => {
    const { token, signIn } = account(`${place}/ben`);
    const { id, tail } = await openTail(await connect(token));
    const view = watch(await (await connect(token)).conversation(current));
    const page = mount(await connect(token), current);
    await Promise.all([view(({ state }) => state === "open"), page.until(isSettled)]);
    const ended = failure(nextText(tail));
    signIn(`${place}/cora`);
    assert.equal((await ended).reason, "PERSON_CHANGED");
    await view(({ state }) => state === "gone");
    assert.deepEqual(shown(await page.until((it) => isSettled(it) && it.conversation?.id !== id)), []);
  });

  for (const [fault, answer] of [["fails", signedOut], ["returns junk", () => "Unauthorized"]] as const) {
    test(`in ${place}, nothing is shown or delivered while the function ${fault}`, LIMIT, async () => {
      const subject = `${place}/${fault}`;
      const { token, signIn, signOut } = account(subject);
      const client = await connect(token);
      const { id, tail } = await openTail(client);
      const chat = await client.conversation(current);
      const view = watch(chat);
      const heard: string[] = [];
      chat.on("message", ({ text }) => heard.push(text));
      await Promise.all([take(chat, "message", 1), view(({ state }) => state === "open")]);
      signOut(answer);
      await reply(id, "two");
      assert.equal((await failure(nextText(tail))).code, "UNAUTHENTICATED");
      assert.deepEqual(await view(({ state }) => state !== "open"), LOADING);
      assert.deepEqual(heard, ["one"]);
      signIn(subject);
      assert.deepEqual(texts((await view(({ state }) => state === "open")).messages), ["one", "two"]);
      await take(chat, "message", 2);
      await reply(id, "three");
      await view(({ messages }) => messages.length === 3);
      assert.deepEqual(heard, ["one", "two", "three"]);
    });
  }
}

test("after a sign-out, the hook shows a person's messages, also the unsent ones, only to them", LIMIT, async () => {
  const { token, signIn, signOut } = account("dan");
  const client = await connectPage(token, (method, pass) =>
    method === "AppendMessage" ? Promise.resolve(new Response("", { status: 413 })) : pass(),
  );
  const page = mount(client, current);
  const { id } = (await page.until(isSettled)).conversation!;
  await reply(id, "one");
  page.get().send("unsent");
  await page.until(({ messages, pending }) => messages.length === 1 && pending[0]?.error !== undefined);
  signOut();
  const hidden = await page.until(({ state }) => state === "loading");
  assert.deepEqual([shown(hidden), hidden.conversation], [[], undefined]);
  signIn("dan");
  assert.deepEqual(shown(await page.until(({ state }) => state === "open")), ["one", "unsent"]);
  signOut();
  await page.until(({ state }) => state === "loading");
  const before = page.states.length - 1;
  signIn("eva");
  assert.notEqual((await page.until(isSettled)).conversation?.id, id);
  assert.deepEqual(page.states.slice(before).flatMap(shown), []);
});

test("a closed conversation's view and a hook without a conversation notice a sign-out", LIMIT, async () => {
  const { token, signIn, signOut } = account("finn");
  const chat = await (await connectPage(token)).conversation(current);
  await chat.send("one");
  await (await agent.conversation({ purpose, id: chat.id })).closeConversation();
  const view = watch(chat);
  const page = mount(await connectPage(token), { ...current, deferCreation: true });
  await Promise.all([view(({ state }) => state === "closed"), page.until(isSettled)]);
  signOut();
  assert.deepEqual(await view(({ state }) => state !== "closed"), LOADING);
  await page.until(({ state }) => state === "loading");
  signIn("finn");
  assert.deepEqual(texts((await view(({ state }) => state === "closed")).messages), ["one"]);
  await page.until(isSettled);
});

test("a page of messages that was asked for before a sign-out is not delivered after it", LIMIT, async () => {
  const { token, signOut } = account("gus");
  const client = await connectPage(token, async (method, pass) => {
    const response = await pass();
    if (method === "ListMessages") signOut();
    return response;
  });
  const chat = await client.conversation(current);
  await chat.send("one");
  const first = await Promise.race([take(chat, "error", 1), take(chat, "message", 1)]);
  assert.ok(first[0] instanceof sdk.EunoeError);
  chat.stop();
});

test("follow does not yield the messages that waited at a sign-out", LIMIT, async () => {
  const { token, signIn } = account("hana");
  const chat = await (await connectPage(token)).conversation(current);
  for (const text of ["one", "two"]) await chat.send(text);
  const messages = chat.follow();
  await messages.next();
  signIn("ivo");
  assert.equal((await failure(messages.next())).reason, "PERSON_CHANGED");
});

test("a call after a sign-out does not share an ask from before it", LIMIT, async () => {
  const { token, signOut } = account("jan");
  const client = await connectPage(token);
  await client.consents.getNotice({ notice: "chat" });
  const earlier = client.consents.getNotice({ notice: "chat" }).catch(() => undefined);
  signOut();
  assert.equal((await failure(client.consents.getNotice({ notice: "chat" }))).reason, "TOKEN_UNAVAILABLE");
  await earlier;
});

test("an inbox ends when any call meets another person's token", LIMIT, async () => {
  let subject = "agent/1";
  const client = await connectWith(() => sign({ role: "agent", subject }));
  const changes = client.desk.watch({ filter: { purpose } });
  const first = changes.next();
  await (await (await connectPage(tokenOf("kim"))).conversation(current)).send("one");
  await first;
  subject = "agent/2";
  await client.cluster.describeCaller({});
  assert.equal((await failure(changes.next())).reason, "PERSON_CHANGED");
});

test("the function does not keep a closed client alive", LIMIT, async () => {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc") as () => void;
  const { token } = account("lea");
  const closed = () => {
    const client = browser.connect({ endpoints: ["http://127.0.0.1:1"], tenant, token });
    client.close();
    return new WeakRef(poolOf(client)!.tokens!);
  };
  const tokens = closed();
  await settle();
  collectGarbage();
  assert.equal(tokens.deref(), undefined);
  token.forget();
});
