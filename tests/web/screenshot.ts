// Draws docs/images/live-chat.png in the machine's system font:
//   scripts/web/test.sh --config tests/web/screenshot.config.ts
import { join } from "node:path";

import type { Page } from "@playwright/test";

import { startAnswer } from "./support/answer.js";
import { expect, test } from "./support/fixtures.js";
import { addNote, attach, bubbles, inboxEntry, meet, openWidget, send, startChat } from "./support/people.js";
import { ROOT } from "./support/stack.js";

const HEIGHT = 740;

async function picture(page: Page, width: number, caption: string) {
  await page.setViewportSize({ width, height: HEIGHT });
  await page.mouse.move(0, 0);
  await page.evaluate(() => (document.activeElement as HTMLElement).blur());
  const png = (await page.screenshot()).toString("base64");
  const image = `<img width="${width}" src="data:image/png;base64,${png}">`;
  return `<figure><figcaption>${caption}</figcaption>${image}</figure>`;
}

test("draw the widget next to the desk", async ({ stack, open, page }) => {
  const others = { Mateo: "Do you deliver to Portugal?", Ingrid: "Can I change my address?" };
  for (const [name, question] of Object.entries(others)) {
    const other = await open(stack.shopUrl);
    await openWidget(other);
    await startChat(other, name);
    await send(other, question);
  }
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Anna");
  await send(shop, "Hello! My teapot arrived with a broken lid.");
  await addNote(desk, "Second broken lid this week. Ask the warehouse.");
  await attach(desk, "return-label.pdf", Buffer.alloc(48_000));
  await send(desk, "Sorry, Anna. A new one leaves today.");
  await expect(bubbles(shop)).toHaveCount(2);
  await send(shop, "Thanks! What are your opening hours?");
  // The example's bot would finish between the two pictures.
  const answer = await startAnswer(stack, chatId);
  answer.write("We are open from 9:00 to 18:00, Monday");
  for (const side of [shop, desk]) await expect(bubbles(side).last()).toContainText("We are open");
  await expect(inboxEntry(desk, "Anna")).toContainText(/hours\?\s*$/);

  const figures = [
    await picture(shop, 340, "The visitor’s widget"),
    await picture(desk, 800, "The agent’s desk"),
  ];
  await answer.finish();
  await page.setContent(`<!doctype html>
    <style>
      body { display: flex; gap: 24px; width: max-content; margin: 0; padding: 16px 24px 24px }
      html { background: #e7eaf0 }
      figure { margin: 0; color: #1b2430; font: 600 14px/20px system-ui }
      img { display: block; margin-top: 8px; border-radius: 12px; outline: 1px solid #c5ccd6 }
    </style>${figures.join("")}`);
  await page.locator("body").screenshot({ path: join(ROOT, "docs/images/live-chat.png") });
});
