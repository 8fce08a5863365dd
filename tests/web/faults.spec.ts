// The React hook and the example's bot against three nodes, while parts of the system fail.
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import * as sdk from "@eunoe/client";
import { expect, type Page, test } from "@playwright/test";
import { build } from "esbuild";

import { MinimalStack, ROOT } from "./minimal-stack.js";

const [tenant, purpose] = ["shop", "support"];
const stack = new MinimalStack();
let platform: sdk.Client;

test.beforeAll(async () => {
  await stack.start();
  platform = await sdk.connect({ ...(await sdk.readContext({ path: stack.context })), tenant });
});
test.afterAll(async () => {
  platform?.close();
  await stack.stop();
});

/** Opens the React page. Its tokens expire soon, and while `isFaulty`, most requests for one fail. */
async function openReactPage(page: Page, endpoint: { isFaulty: boolean; failures: number }) {
  const entryPoints = [join(import.meta.dirname, "support/react-page.ts")];
  const { outputFiles } = await build({ entryPoints, bundle: true, format: "esm", write: false });
  const sign = sdk.devTokenSigner({ tenant, path: stack.context });
  await page.route("**/eunoe.js", (route) => route.abort());
  await page.route("**/token", (route) => {
    const fault = endpoint.isFaulty ? randomInt(4) : 0;
    endpoint.failures += Math.sign(fault);
    if (fault === 1) return route.abort();
    if (fault > 1) return route.fulfill({ status: 502, body: fault === 2 ? "<h1>502 Bad Gateway</h1>" : "Error" });
    return route.fulfill({ body: sign({ role: "subject", subject: "visitor/react", ttlSeconds: 3 }) });
  });
  await page.goto(stack.url);
  await page.setContent("");
  await page.addScriptTag({ content: outputFiles[0].text, type: "module" });
  await expect(page.getByRole("status")).toHaveText("open connected 0");
}

test("a React page ends with exactly the stored messages, after lost nodes, network and tokens", async ({ page, context }) => {
  const endpoint = { isFaulty: false, failures: 0 };
  await openReactPage(page, endpoint);
  const [status, retry] = [page.getByRole("status"), page.getByRole("button", { name: "Retry" })];
  const id = (await page.getByRole("main").getAttribute("data-id"))!;
  const desk = await platform.conversation({ purpose, id, author: sdk.agent("agent/alex") });
  const written: string[] = [];
  const exchange = async () => {
    for (let n = 0; n < 4; n++) {
      written.push(`question ${written.length}`);
      await page.getByRole("textbox").fill(written.at(-1)!);
      await page.getByRole("textbox").press("Enter");
      await Promise.all([desk.send(`answer ${written.length}`), sleep(randomInt(500))]);
    }
  };
  endpoint.isFaulty = true;
  for (const node of [1, 2, 3]) {
    await Promise.all([exchange(), sleep(randomInt(800)).then(() => stack.kill(node))]);
    await context.setOffline(true);
    await exchange();
    await expect(retry).toBeVisible();
    await expect(status).toContainText("offline");
    await context.setOffline(false);
    await Promise.all([exchange(), stack.restart(node)]);
  }
  await expect.poll(() => endpoint.failures).toBeGreaterThan(0);
  endpoint.isFaulty = false;
  await expect(async () => {
    if (await retry.isVisible()) await retry.click({ timeout: 1_000 });
    await expect(status).toHaveText("open connected 0");
  }).toPass();
  const stored = (await desk.history()).map(({ text }) => text);
  expect(stored.filter((it) => it.startsWith("question"))).toEqual(written);
  expect(stored).toHaveLength(2 * written.length);
  await expect(page.getByRole("listitem")).toHaveText(stored);

  await desk.closeConversation();
  await expect(status).toContainText("closed");
  await page.getByRole("button", { name: "Reopen" }).click();
  await expect(status).toHaveText("open connected 0");
  await expect(page.getByRole("listitem")).toHaveCount(0);
});

test("the bot has at most 30 lines, and answers each question once although it is killed repeatedly", async () => {
  const source = await readFile(join(ROOT, "examples/live-chat/src/server/bot.ts"), "utf8");
  expect(source.trim().split("\n").length).toBeLessThanOrEqual(30);
  const words = [join(ROOT, "examples/live-chat/dist/bot.js"), join(stack.dir, "positions")];
  const env = { ...stack.env, EUNOE_TENANT: tenant, BOT_WORD_MS: "0" };
  const start = () => spawn(process.execPath, words, { env, stdio: "inherit" });
  const chats = await Promise.all(
    [0, 1, 2, 3, 4].map((n) => platform.conversation({ purpose, current: true, author: sdk.visitor(`visitor/${n}`) })),
  );
  let [bot, answers, questions, isAsking] = [start(), 0, 0, true];
  for (const chat of chats) chat.on("message", ({ author }) => (answers += Number(author.kind === "bot")));
  const asking = chats.map(async (chat) => {
    for (; isAsking; await sleep(200)) await chat.send("Opening hours?").then(() => questions++);
  });
  try {
    for (let kills = 0; kills < 12; kills++) {
      await expect.poll(() => answers, { intervals: [20] }).toBeGreaterThan(answers + randomInt(5, 20));
      expect(bot.kill("SIGKILL")).toBe(true);
      await once(bot, "exit");
      bot = start();
    }
    isAsking = false;
    await Promise.all(asking);
    await expect.poll(() => answers, { timeout: 150_000 }).toBeGreaterThanOrEqual(questions);
  } finally {
    isAsking = false;
    bot.kill("SIGKILL");
  }
  for (const chat of chats) {
    const history = await chat.history();
    const asked = history.filter(({ author }) => author.kind === "visitor");
    expect(history).toHaveLength(2 * asked.length);
    // With equal numbers, each question has exactly one answer if each one's request id is stored.
    const parts = [sdk.text(history.at(-1)!.text)];
    const answer = { conversationId: chat.id, purpose, author: sdk.bot("bot/hours"), parts };
    const acks = await Promise.all(asked.map(({ id }) => platform.chat.append({ ...answer, requestId: `hours/${id}` })));
    expect(acks.filter(({ replayed }) => !replayed)).toEqual([]);
  }
});
