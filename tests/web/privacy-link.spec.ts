// The way from the example's widget to the visitor's privacy page.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";

import type { Page } from "@playwright/test";

import { unpack } from "./support/archive.js";
import { follow, link } from "./support/console.js";
import { audit, expect, test } from "./support/fixtures.js";
import { button, download, openWidget, send, startChat } from "./support/people.js";
import { ROOT } from "./support/stack.js";

const OPEN = "Open my privacy page";

async function chatAndOpenPrivacy(shop: Page, name: string) {
  await openWidget(shop);
  await startChat(shop, name);
  await send(shop, `A question from ${name}`);
  await button(shop, "Privacy").click();
}

test("the widget opens the visitor's own privacy page, without the console's key", async ({ stack, open }) => {
  const { origin, pathname: key } = new URL(stack.consoleUrl);
  const shop = await open(stack.shopUrl);
  const grant = shop.waitForResponse("**/api/session");
  await chatAndOpenPrivacy(shop, "Priya");
  expect(await (await grant).text()).not.toContain(key.replaceAll("/", ""));
  await audit(shop, "widget-privacy-link");
  const opened = shop.context().waitForEvent("page");
  await button(shop, OPEN).click();
  const page = await opened;
  await page.waitForURL(`${origin}/privacy/*/`);
  await expect(page.locator("h1")).toHaveText("Your privacy");
  expect(await page.evaluate(() => window.opener === null)).toBe(true);
  const copy = unpack((await download(button(page, "Download my data"))).buffer);
  expect(copy["index.html"]).toContain("A question from Priya");

  await follow(link(page, "Erase my data…"));
  await follow(button(page, "Erase my data now"));
  await expect(page.getByText("has verified the receipt, and that it is about your data")).toBeVisible();
  await shop.reload();
  await openWidget(shop);
  await expect(button(shop, "Start chat")).toBeVisible();
});

test("without the console's address, the widget offers no privacy page", async ({ stack, browser }) => {
  const env = { ...process.env, EUNOE_CONTEXT: stack.context, CONSOLE_ORIGIN: "", SHOP_PORT: "0", DESK_PORT: "0" };
  const program = join(ROOT, "examples/live-chat/dist/server.js");
  const server = spawn(process.execPath, [program], { env, stdio: ["ignore", "pipe", "inherit"] });
  const shop = await browser.newPage();
  try {
    const first = await createInterface(server.stdout)[Symbol.asyncIterator]().next();
    await shop.goto(String(first.value).replace(/^Shop +/, ""));
    await chatAndOpenPrivacy(shop, "Quentin");
    await expect(button(shop, "Download my data")).toBeVisible();
    await expect(button(shop, OPEN)).toHaveCount(0);
  } finally {
    server.kill();
    await shop.close();
  }
});
