// `streamAnswer` and the drafts of a view, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { chunkSource, requestOf } from "./chunks.js";
import { failure } from "./cluster.js";
import { mount } from "./mounted.js";
import { agent, asVisitor, connectPage, type Network, platform, purpose, sign } from "./shop.js";
import { take, texts, tokenOf, watch } from "./shop.js";

const author = sdk.bot("bot/1");
const hasDraft = (text: string) => (view: sdk.LiveView) => view.drafts[0]?.text === text;
const hasNoDraft = ({ drafts }: sdk.LiveView) => drafts.length === 0;
const onScreen = ({ messages, drafts }: sdk.LiveView) => [...messages, ...drafts].map(({ text }) => text);
const erase = (value: string) =>
  platform.erasures.request({ target: { case: "subject", value }, reason: sdk.ErasureReason.SUBJECT_REQUEST });

/** A visitor with an open view, and a bot whose requests pass through `network`. */
async function meet(subject: string, network: Network = (_, pass) => pass()) {
  const chat = await asVisitor(subject);
  const until = watch(chat);
  await until(({ state }) => state === "open");
  const drafts: { text: unknown; number: bigint; requestId: string }[] = [];
  const appends: string[] = [];
  const client = await connectPage(sign({ role: "platform" }), async (method, pass, init) => {
    if (method === "AppendMessage") {
      appends.push((await requestOf(sdk.AppendMessageRequestSchema, init)).message!.requestId);
    }
    if (method === "SendDraft") {
      const { message, number } = await requestOf(sdk.SendDraftRequestSchema, init);
      drafts.push({ text: message!.parts[0]!.content.value, number, requestId: message!.requestId });
    }
    return network(method, pass, init);
  });
  const bot = await client.conversation({ purpose, id: chat.id, author });
  return { chat, until, client, bot, drafts, appends, source: chunkSource() };
}

test("a draft grows, reaches a page that loads later, and becomes the message in one step", async () => {
  const { chat, until, bot, drafts, appends, source } = await meet("v/grows");
  const answering = bot.streamAnswer(source);
  source.write("We open");
  await until(hasDraft("We open"));
  source.write(" at nine.");
  const [draft] = (await until(hasDraft("We open at nine."))).drafts;
  const page = mount(await connectPage(tokenOf("v/grows")), { purpose, id: chat.id });
  await page.until(hasDraft("We open at nine."));
  page.states.length = 0;
  source.end();
  const ack = await answering;
  const writer = { subject: "bot/1", kind: "bot" };
  assert.deepEqual(draft, { id: ack.id, author: writer, ...writer, text: "We open at nine.", private: false });
  await page.until(({ messages }) => messages.length === 1);
  for (const state of page.states) assert.deepEqual(onScreen(state), ["We open at nine."]);
  assert.deepEqual([...new Set(drafts.map(({ requestId }) => requestId))], appends);
  assert.ok(drafts.every(({ number }, at) => at === 0 || number > drafts[at - 1]!.number));
});

test("an answer of white space stores nothing, and leaves its request id to the real one", async () => {
  const { chat, bot } = await meet("v/blank");
  await assert.rejects(bot.streamAnswer(["\n", " \n"], { requestId: "1" }), { reason: "EMPTY_ANSWER", outcome: "no_effect" });
  await bot.streamAnswer(["\n", "Hello"], { requestId: "1" });
  assert.deepEqual(texts(await chat.history()), ["\nHello"]);
});

for (const since of ["nothing", "an edit", "a redaction", "the closing"]) {
  test(`a repeated answer returns the ack of the stored one, after ${since}`, async () => {
    const { chat, client, bot, source } = await meet(`v/repeats after ${since}`);
    const { id } = await bot.streamAnswer(["First"], { requestId: "1" });
    if (since === "an edit") await bot.edit(id, "Edited");
    if (since === "a redaction") await bot.redact(id);
    if (since === "the closing") await bot.closeConversation();
    const before = await chat.history();
    const repeating = bot.streamAnswer(source, { requestId: "1" });
    source.write("Second");
    if (since !== "the closing") source.end();
    const ack = await repeating;
    const input = { conversationId: chat.id, purpose, author, requestId: "1" };
    const third = await client.chat.streamAnswer(input, ["Third"]);
    assert.deepEqual([ack.id, ack.seq, ack.replayed, third.messageId, await chat.history()], [id, 1, true, id, before]);
  });
}

test("an answer is no repetition of another author's, or of a note", async () => {
  const { chat, client, bot } = await meet("v/reused");
  const others = { conversationId: chat.id, purpose, author: sdk.bot("bot/2"), requestId: "1" };
  await client.chat.streamAnswer(others, ["First"]);
  await bot.send({ text: "First", private: true, requestId: "2" });
  for (const requestId of ["1", "2"]) {
    await assert.rejects(bot.streamAnswer(["Second"], { requestId }), { reason: "REQUEST_ID_REUSED", requestId });
  }
});

test("a draft that hangs does not hold up the chunks, and has no second beside it", async () => {
  let arrive = () => {};
  const arrived = new Promise<void>((resolve) => (arrive = resolve));
  const { chat, client, drafts } = await meet("v/hangs", (method, pass) =>
    method === "SendDraft" ? new Promise(arrive) : pass(),
  );
  async function* chunks() {
    yield "a";
    await arrived;
    yield* "b".repeat(799);
  }
  const ack = await client.chat.streamAnswer({ conversationId: chat.id, purpose, author }, chunks());
  assert.deepEqual([ack.seq, texts(await chat.history())], [1n, [`a${"b".repeat(799)}`]]);
  assert.deepEqual(new Set(drafts.map(({ text }) => text)), new Set(["a"]));
});

test("the next draft makes up for one that is lost or hangs", async () => {
  const faults: (() => Promise<Response>)[] = [
    () => Promise.reject(new TypeError("offline")),
    () => new Promise(() => {}),
  ];
  const { until, bot, source } = await meet("v/lost", (method, pass) =>
    (method === "SendDraft" ? (faults.shift() ?? pass) : pass)(),
  );
  const answering = bot.streamAnswer(source);
  source.write("Hello");
  await until(hasDraft("Hello"));
  source.end();
  assert.deepEqual([(await answering).seq, faults], [1, []]);
});

test("a draft has whole characters of at most 32 KiB, and the message has everything", async () => {
  const { chat, until, bot, source } = await meet("v/long");
  const answering = bot.streamAnswer(source);
  source.write("a\ud83e");
  await until(hasDraft("a"));
  source.write(`\ude81${"🪁".repeat(9_000)}`);
  await until(hasDraft(`a${"🪁".repeat(8_191)}`));
  source.end();
  await answering;
  assert.deepEqual(texts(await chat.history()), [`a${"🪁".repeat(9_001)}`]);
});

for (const cause of ["a failing source", "a cancellation"]) {
  test(`${cause} takes the draft back and stores nothing, and a repeated call is shown`, async () => {
    const { chat, until, bot, drafts, appends, source } = await meet(`v/${cause}`);
    const controller = new AbortController();
    const answering = bot.streamAnswer(source, { requestId: "1" }, { signal: controller.signal });
    source.write("Half");
    await until(hasDraft("Half"));
    const error = new Error("the model has failed");
    if (cause === "a cancellation") controller.abort();
    else source.fail(error);
    await assert.rejects(answering, cause === "a cancellation" ? { reason: "CALL_CANCELLED", requestId: "1" } : error);
    assert.deepEqual([drafts.at(-1)?.text, appends, source.isClosed], ["", [], true]);
    await until(hasNoDraft);

    const second = chunkSource();
    const repeating = bot.streamAnswer(second, { requestId: "1" });
    second.write("Whole");
    await until(hasDraft("Whole"));
    second.end();
    await repeating;
    assert.deepEqual(texts(await chat.history()), ["Whole"]);
  });
}

for (const [name, end, reason] of [
  ["a closing", (chat: sdk.OpenConversation) => chat.closeConversation(), "CONVERSATION_CLOSED"],
  ["an erasure", (chat: sdk.OpenConversation) => chat.erase(), "ERASED"],
] as const) {
  test(`${name} drops the draft, closes the silent source and stores nothing`, async () => {
    const { chat, until, bot, appends, source } = await meet(`v/${reason}`);
    chat.on("error", () => undefined);
    const answering = failure(bot.streamAnswer(source));
    source.write("Half");
    await until(hasDraft("Half"));
    await end(chat);
    assert.deepEqual((await until(({ state }) => state !== "open")).drafts, []);
    assert.deepEqual([(await answering).reason, source.isClosed, appends], [reason, true, []]);
  });
}

test("a private reply reaches only the agent, and ends with the person whom it is about", async () => {
  // Nobody gets a draft about a person who is not stored.
  await meet("v/ben");
  const { chat, until, bot, source } = await meet("v/private");
  const seen: string[] = [];
  chat.on("view", (view) => seen.push(...onScreen(view)));
  const question = await chat.send("Where is Ben?");
  const atDesk = watch(await agent.conversation({ purpose, id: chat.id }));
  const answering = bot.streamAnswer(source, { private: true, parentId: question.id, about: ["v/ben"] });
  source.write("At home");
  const [draft] = (await atDesk(hasDraft("At home"))).drafts;
  assert.deepEqual([draft?.private, draft?.parentId], [true, question.id]);
  source.end();
  await answering;
  const stored = (await bot.history())[1];
  assert.deepEqual([stored?.text, stored?.private, stored?.parentId], ["At home", true, question.id]);
  await bot.send("I cannot say");
  await until(({ messages }) => messages.length === 2);
  assert.ok(!seen.includes("At home"));
  await erase("v/ben");
  assert.deepEqual(texts(await bot.history()), ["Where is Ben?", "", "I cannot say"]);
});

test("a view ignores an overtaken draft, and drops one at its author's message and its client's end", async () => {
  const { chat, bot } = await meet("v/order");
  const client = await connectPage(tokenOf("v/order"));
  const until = watch(await client.conversation({ purpose, id: chat.id }));
  await until(({ state }) => state === "open");
  const draft = (requestId: string, number: bigint, text: string) => {
    const message = { conversationId: chat.id, purpose, author, requestId, parts: [sdk.text(text)] };
    return platform.chat.sendDraft({ message, number });
  };
  await draft("1", 2n, "newer");
  await until(hasDraft("newer"));
  await draft("1", 1n, "older");
  await draft("2", 1n, "other");
  assert.deepEqual(onScreen(await until(({ drafts }) => drafts.length === 2)), ["newer", "other"]);
  await bot.send("Done");
  assert.deepEqual(onScreen(await until(({ messages }) => messages.length === 1)), ["Done"]);
  await draft("3", 1n, "more");
  await until(hasDraft("more"));
  client.close();
  assert.deepEqual(onScreen(await until(() => true)), ["Done"]);
});

test("only a view asks for drafts and read markers, also if it joins a running subscription", async () => {
  const { chat, bot, source } = await meet("v/asks");
  await bot.send("Hi");
  const asked: boolean[][] = [];
  const client = await connectPage(tokenOf("v/asks"), async (method, pass, init) => {
    if (method !== "TailConversations") return pass();
    const { subscribe } = await requestOf(sdk.TailConversationsRequestSchema, init);
    asked.push(...subscribe.map(({ tail }) => [tail!.drafts, tail!.readMarkers]));
    return pass();
  });
  const reader = await client.conversation({ purpose, id: chat.id });
  const both = take(reader, "message", 2);
  await take(reader, "message", 1);
  assert.deepEqual(asked, [[false, false]]);
  const answering = bot.streamAnswer(source);
  source.write("Hello");
  await watch(reader)(hasDraft("Hello"));
  source.end();
  await answering;
  assert.deepEqual([texts(await both), asked.at(-1)], [["Hi", "Hello"], [true, true]]);
});

test("an answer without text, with other chunks, without end or by a person is refused", async () => {
  const { chat, bot, appends } = await meet("v/refused");
  function* endless() {
    for (;;) yield "word ".repeat(1_000);
  }
  assert.equal((await failure(bot.streamAnswer(["", ""]))).reason, "EMPTY_ANSWER");
  for (const chunks of [[{ delta: "x" }], undefined, endless()]) {
    assert.equal((await failure(bot.streamAnswer(chunks as sdk.Chunks))).field, "chunks");
  }
  assert.equal((await failure(bot.streamAnswer(["x"], { isPrivate: true } as object))).field, "isPrivate");
  assert.equal((await failure(chat.streamAnswer(["x"]))).field, "author");
  assert.deepEqual(appends, []);
});

for (const [name, chunk] of [["before its first chunk", ""], ["after a draft", "At home"]] as const) {
  test(`an answer is not stored if a person whom it is about is erased ${name}`, async () => {
    const other = `v/other ${name}`;
    await asVisitor(other);
    let accept = () => {};
    const accepted = new Promise<void>((resolve) => (accept = resolve));
    const { until, bot, appends, source } = await meet(`v/asks ${name}`, async (method, pass) => {
      const response = await pass();
      if (method === "SendDraft") accept();
      return response;
    });
    const answering = failure(bot.streamAnswer(source, { about: [other] }));
    source.write(chunk);
    await (chunk ? until(hasDraft(chunk)) : accepted);
    await erase(other);
    // Without more text, only the draft before the append can notice the erasure.
    if (chunk) source.end();
    else source.write("At home");
    const { reason, outcome } = await answering;
    assert.deepEqual([reason, outcome, appends, source.isClosed], ["ABOUT_UNKNOWN", "no_effect", [], !chunk]);
    assert.deepEqual(onScreen(await until(hasNoDraft)), []);
  });
}

test("an answer about a new person is stored, and so is one whose last draft is lost", async () => {
  let isDown = false;
  const { chat, until, client, bot, source } = await meet("v/mentions", (method, pass) =>
    method === "SendDraft" && isDown ? Promise.reject(new TypeError("offline")) : pass(),
  );
  const about = ["v/new"];
  await client.chat.streamAnswer({ conversationId: chat.id, purpose, author, about }, ["First"]);
  const answering = bot.streamAnswer(source, { about });
  source.write("Second");
  await until(hasDraft("Second"));
  isDown = true;
  source.end();
  await answering;
  assert.deepEqual(texts(await chat.history()), ["First", "Second"]);
});
