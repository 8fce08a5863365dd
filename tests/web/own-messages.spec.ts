// What a person sees of their own messages, and how a visitor changes one.
import type { Page } from "@playwright/test";

import { audit, expect, test } from "./support/fixtures.js";
import { bubbles, button, confirmation, meet, openWidget, send } from "./support/people.js";

const readMessages = (page: Page) =>
  page.locator(".message", { has: page.getByText("Read", { exact: true }) }).locator(".bubble");

test("each side sees what the other has read, and one tab clears another's badge", async ({ stack, open }) => {
  const shop = await open(stack.shopUrl);
  const desk = await open(stack.deskUrl("Alex"));
  await meet(shop, desk, "Ulla");
  await send(shop, "Hello");
  await expect(readMessages(shop)).toHaveText(["Hello"]);
  await send(desk, "First");
  await expect(readMessages(desk)).toHaveText(["First"]);
  await button(shop, "Close chat").click();
  await send(desk, "Second");
  await expect(shop).toHaveTitle("(1) Example Tea Shop");
  await expect(readMessages(desk)).toHaveText(["First"]);

  const otherTab = await shop.context().newPage();
  await otherTab.goto(stack.shopUrl);
  await openWidget(otherTab);
  await expect(readMessages(desk)).toHaveText(["Second"]);
  await expect(shop).toHaveTitle("Example Tea Shop");
});

test("a visitor edits and deletes their own message", async ({ stack, open }) => {
  const shop = await open(stack.shopUrl);
  const desk = await open(stack.deskUrl("Alex"));
  await meet(shop, desk, "Vera");
  await send(shop, "I live in Elm Street");
  await send(desk, "Noted");
  await expect(bubbles(shop)).toHaveCount(2);
  await button(shop, "Edit").click();
  await shop.getByLabel("New text").fill("I live in Oak Street");
  await audit(shop, "widget-edit");
  await button(confirmation(shop), "Save").click();
  for (const page of [shop, desk]) {
    await expect(bubbles(page)).toHaveText(["I live in Oak Street", "Noted"]);
    await expect(page.getByText("Edited", { exact: true })).toBeVisible();
  }
  await button(shop, "Delete").click();
  await button(confirmation(shop), "Delete").click();
  for (const page of [shop, desk]) {
    await expect(bubbles(page)).toHaveText(["This message was removed.", "Noted"]);
    await expect(page.locator("body")).not.toContainText("Street");
    await expect(button(page, "Delete")).toHaveCount(0);
  }
});
