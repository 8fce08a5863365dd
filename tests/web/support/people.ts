// What visitors and agents do on the example's pages.
import { readFile } from "node:fs/promises";

import { expect, type Locator, type Page } from "@playwright/test";

export function button(scope: Page | Locator, name: string) {
  return scope.getByRole("button", { name, exact: true });
}

/** The texts of the messages on the screen. */
export function bubbles(page: Page) {
  return page.getByRole("log").locator(".bubble");
}

export function inboxEntry(desk: Page, name: string) {
  return desk.getByRole("list", { name: "Chats" }).getByRole("button", { name });
}

export async function openWidget(shop: Page) {
  await button(shop, "Chat with us").click();
}

/** Consents in the open widget, and returns the conversation's id. */
export async function startChat(shop: Page, name: string) {
  await shop.getByLabel("Your name").fill(name);
  await shop.getByLabel("I agree").check();
  const opened = shop.waitForRequest("**/GetConversation");
  await button(shop, "Start chat").click();
  await expect(shop.getByRole("textbox", { name: "Message" })).toBeVisible();
  return /[0-9a-f]{32}/.exec((await opened).postData()!)![0];
}

/** Opens the widget, starts a chat, and selects it on the desk. */
export async function meet(shop: Page, desk: Page, name: string) {
  await openWidget(shop);
  const chatId = await startChat(shop, name);
  await inboxEntry(desk, name).click();
  await expect(desk.getByRole("textbox", { name: "Message" })).toBeVisible();
  return chatId;
}

/** Submits a message, without waiting for it to be stored. */
export async function submit(page: Page, text: string) {
  const box = page.getByRole("textbox", { name: /^(Message|Note)$/ });
  await box.fill(text);
  await box.press("Enter");
}

export async function send(page: Page, text: string) {
  await submit(page, text);
  await expect(bubbles(page).last()).toContainText(text);
}

export async function addNote(desk: Page, text: string) {
  await desk.getByLabel("Private note").check();
  await send(desk, text);
  await desk.getByLabel("Private note").uncheck();
}

export async function attach(page: Page, name: string, buffer: Buffer, mimeType = "application/pdf") {
  const chooser = page.waitForEvent("filechooser");
  await button(page, "Attach a file").click();
  await (await chooser).setFiles({ name, mimeType, buffer });
}

export async function search(desk: Page, query: string) {
  await desk.getByRole("searchbox").fill(query);
  await button(desk, "Search").click();
  return desk.getByRole("list", { name: "Search results" }).getByRole("listitem");
}

/** Presses a button, and returns the file that the browser saves. */
export async function download(trigger: Locator) {
  const started = trigger.page().waitForEvent("download");
  await trigger.click();
  const file = await started;
  return { name: file.suggestedFilename(), buffer: await readFile(await file.path()) };
}

export function confirmation(page: Page) {
  return page.getByRole("dialog", { name: /\?$/ });
}
