// The pages of a view, and what it shows after a reset, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { asVisitor, connectPage, emptyView, platform, purpose, texts, tokenOf, watch } from "./shop.js";

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, n) => String(from + n));

function record(chat: sdk.OpenConversation) {
  const views: sdk.ConversationView[] = [];
  chat.on("view", (view) => views.push(view));
  return views;
}

/** Writes as an agent, and returns a function that erases them. */
async function answer(id: string, subject: string) {
  await (await platform.conversation({ purpose, id, author: sdk.agent(subject) })).send("Hello");
  const target = { case: "subject", value: subject } as const;
  return () => platform.erasures.request({ target, reason: sdk.ErasureReason.SUBJECT_REQUEST });
}

test("each page has 50 messages, however many annotations lie between", async () => {
  const author = sdk.visitor("v/1");
  const chat = await platform.conversation({ purpose, current: true, author });
  for (const text of numbers(0, 110)) {
    const address = { conversationId: chat.id, purpose, author, parentMessageId: (await chat.send(text)).id };
    await platform.chat.appendMany(numbers(0, 4).map((value) => ({ ...address, annotation: { name: "n", value } })));
  }
  const views = record(chat);
  await watch(chat)(({ state }) => state === "open");
  await chat.loadOlder();
  await chat.loadOlder();
  const pages = views.slice(1).map(({ messages, hasOlder }) => [texts(messages), hasOlder]);
  assert.deepEqual(pages, [[numbers(60, 110), true], [numbers(10, 110), true], [numbers(0, 110), false]]);
  assert.deepEqual(views.at(-1)?.messages, await chat.history());
});

test("after an agent's erasure, the view is never empty while it is open", async () => {
  const chat = await asVisitor("v/2");
  await chat.send("Hi");
  const erase = await answer(chat.id, "agent/2");
  const views = record(chat);
  const until = watch(chat);
  await until(({ state }) => state === "open");
  await erase();
  assert.deepEqual(texts((await until(({ messages }) => messages[1]?.subject === "")).messages), ["Hi", "Hello"]);
  assert.deepEqual(views.filter(({ state, messages }) => state === "open" && messages.length !== 2), []);
});

for (const fault of ["hangs", "fails"]) {
  test(`if the read after a reset ${fault}, the view drops its messages and is loading`, async () => {
    let repaired: Promise<void> | undefined;
    const client = await connectPage(tokenOf(`v/${fault}`), async (method, pass) => {
      if (method !== "ListMessages" || repaired === undefined) return pass();
      return fault === "fails" ? new Response("", { status: 403 }) : repaired.then(() => pass());
    });
    const chat = await client.conversation({ purpose, current: true });
    chat.on("error", () => undefined);
    const erase = await answer(chat.id, `agent/${fault}`);
    const until = watch(chat);
    await until(({ state }) => state === "open");
    let repair = () => {};
    repaired = new Promise((resolve) => (repair = resolve));
    await erase();
    assert.deepEqual(await until(({ state }) => state !== "open"), emptyView("loading"));
    repaired = undefined;
    repair();
    assert.deepEqual((await until(({ state }) => state === "open")).messages.map(({ subject }) => subject), [""]);
  });
}
