// A bot's answer while it is being written, on both pages of the example.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { Page } from "@playwright/test";

import { startAnswer } from "./support/answer.js";
import { audit, expect, test } from "./support/fixtures.js";
import { bubbles, meet, openWidget, send, submit } from "./support/people.js";
import { ROOT, TENANT } from "./support/stack.js";

const QUESTION = "What are your opening hours?";

const drafts = (page: Page) => page.locator(".draft .bubble");

/** Returns a function that lists each number of bubbles that the page has shown since. */
async function countBubbles(page: Page) {
  const counts = await page.evaluateHandle(() => {
    const seen = new Set<number>();
    const note = () => seen.add(document.querySelectorAll(".bubble").length);
    new MutationObserver(note).observe(document.body, { childList: true, subtree: true });
    return note();
  });
  return () => counts.evaluate((seen) => [...seen]);
}

test("an answer outlasts a reload and the loss of the page's node, and is shown once", async ({ stack, open }) => {
  const shop = await open(stack.shopUrl);
  const desk = await open(stack.deskUrl("Alex"));
  const chatId = await meet(shop, desk, "Selma");
  await send(shop, QUESTION);
  const answer = await startAnswer(stack, chatId);
  let text = "";
  const write = async (chunk: string) => {
    answer.write(chunk);
    text += chunk;
    for (const page of [shop, desk]) await expect(drafts(page)).toHaveText([text]);
  };
  await write("<b>We</b> are open");
  await expect(shop.getByRole("status").filter({ hasText: "Bot is typing" })).toBeVisible();
  expect(await shop.getByRole("log").ariaSnapshot()).not.toContain("are open");
  await audit(shop, "widget-draft");
  await audit(desk, "desk-draft");

  // The model is silent, so only a repeated draft can bring the text back.
  await shop.reload();
  await openWidget(shop);
  await expect(drafts(shop)).toHaveText([text]);

  // One of the nodes serves the page's tail, and one leads the conversation.
  for (const node of [1, 2, 3]) {
    process.kill((await stack.pids())[node], "SIGKILL");
    await write(` without node ${"abc"[node - 1]},`);
    if (node < 3) await stack.restartNode(node);
  }
  const counts = await Promise.all([shop, desk].map(countBubbles));
  answer.write(" every day.");
  await answer.finish();

  const stored = (await stack.eunoe<{ text: string }>("read", "--id", chatId)).map((it) => it.text);
  expect(stored).toEqual([QUESTION, `${text} every day.`]);
  for (const page of [shop, desk]) {
    await expect(drafts(page)).toHaveCount(0);
    await expect(bubbles(page)).toHaveText(stored);
    await expect(page.getByText("is typing")).toHaveCount(0);
  }
  for (const count of counts) expect(await count()).toEqual([2]);
  expect(await shop.getByRole("log").ariaSnapshot()).toContain("every day.");
  await stack.restartNode(3);
});

test("the example's bot is killed in the middle of its answer, and stores it once", async ({ stack, open }) => {
  const positions = join(stack.directory, "positions");
  const start = (BOT_WORD_MS: string) =>
    spawn(process.execPath, [join(ROOT, "examples/live-chat/dist/bot.js"), positions], {
      env: { ...process.env, EUNOE_CONTEXT: stack.context, EUNOE_TENANT: TENANT, BOT_WORD_MS },
      stdio: "inherit",
    });
  let bot = start("3600000");
  try {
    await expect.poll(() => existsSync(join(positions, "stream"))).toBe(true);
    const shop = await open(stack.shopUrl);
    await meet(shop, await open(stack.deskUrl("Alex")), "Timo");
    await submit(shop, QUESTION);
    await expect(drafts(shop)).toHaveText(["We"]);
    bot.kill("SIGKILL");
    await once(bot, "exit");
    bot = start("20");
    await expect(bubbles(shop)).toHaveText([QUESTION, "We are open from 9:00 to 18:00, Monday to Saturday."]);
    await expect(drafts(shop)).toHaveCount(0);
  } finally {
    bot.kill("SIGKILL");
  }
});
