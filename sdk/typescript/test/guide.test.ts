// The guide's loops over `changes`, against a real node.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runInThisContext } from "node:vm";

import { timestampFromMs } from "@bufbuild/protobuf/wkt";

import * as sdk from "../src/node.js";
import { connect, platform, purpose, texts } from "./shop.js";

const page = await readFile("../../docs/guide/typescript.md", "utf8");

/** Runs the sample that contains `marker` until `isDone`. */
async function run(marker: string, names: object, isDone: () => boolean | Promise<boolean>) {
  const code = page.split(/^```.*\n/m).find((it, at) => at % 2 === 1 && it.includes(marker));
  const client = await connect();
  const scope = { bot: sdk.bot, EunoeError: sdk.EunoeError, filePositions: () => new Map(), client, purpose, ...names };
  const source = `async ({ ${Object.keys(scope).join()} }) => {${code!}}`;
  const running = (runInThisContext(source) as (it: object) => Promise<void>)(scope);
  try {
    for (let tries = 0; !(await isDone()); tries++) {
      assert.ok(tries < 1_200, "the sample has not got that far");
      await Promise.race([running, sleep(50)]);
    }
  } finally {
    client.close();
  }
}

test("the copy starts with the existing messages", async () => {
  const [author, time] = [sdk.visitor("v/old"), timestampFromMs(Date.now() - 3_600_000)];
  const creation = { profile: sdk.Profile.SUPPORT, participants: [author], purposes: [purpose], createTime: time };
  const { id } = await platform.chat.create(creation);
  await platform.chat.append({ conversationId: id, author, purpose, time, parts: [sdk.text("old")] });
  const copied: unknown[] = [];
  const copy = { put: (chat: string, seq: number, { text }: sdk.PlainMessage) => copied.push([chat, seq, text]) };
  await run("copy.put", { copy }, () => copied.length > 0);
  assert.deepEqual(copied, [[id, 1, "old"]]);
});

test("the bot answers only visitors, and outlasts a closed chat and a repeated question", async () => {
  const open = (subject: string) => platform.conversation({ purpose, current: true, author: sdk.visitor(subject) });
  const [anna, ben] = [await open("v/anna"), await open("v/ben")];
  const start = new Map<string, string>();
  await run("model(", { filePositions: () => start }, () => start.size > 0);
  await ben.send("Bye");
  await ben.closeConversation();
  const desk = await platform.conversation({ purpose, id: anna.id, author: sdk.agent("agent/1") });
  await desk.send({ text: "secret", private: true });
  await desk.send("Hello");
  for (const [question, answer] of [["Tea?", "One"], ["Milk?", "Two"]] as const) {
    const asked = new Set<string>();
    const model = (text: string) => {
      asked.add(text);
      return [answer];
    };
    await anna.send(question);
    // As after a crash, the second run gets the first one's questions again.
    const names = { model, filePositions: () => new Map(start) };
    await run("model(", names, async () => asked.has("Bye") && (await anna.history()).at(-1)?.text === answer);
    assert.deepEqual(asked, new Set(["Bye", "Tea?", question]));
  }
  assert.deepEqual(texts(await anna.history()), ["Hello", "Tea?", "One", "Milk?", "Two"]);
});
