// What a DPO does on the console's pages.
import { expect, type Locator, type Page } from "@playwright/test";

import { unpack } from "./archive.js";
import { audit } from "./audit.js";
import { button, download } from "./people.js";

/** A name or a note that would run a script if a page took it for markup. */
export const HTML = "<img src=x onerror=alert(1)>";
/** Part of every stored message. Only an export may contain it. */
export const SECRET = "my teapot is broken";

export function link(scope: Page | Locator, name: string) {
  return scope.getByRole("link", { name, exact: true });
}

export function card(page: Page, title: string) {
  return page.locator("section.card").filter({ has: page.getByRole("heading", { name: title, exact: true }) });
}

export function cardRows(page: Page, title: string) {
  return card(page, title).locator("tbody").getByRole("row");
}

/** Clicks a link or a button, and waits for the page that it leads to. */
export async function follow(target: Locator) {
  await Promise.all([target.page().waitForEvent("load"), target.click()]);
}

/** A reload would interrupt an audit. The choice lasts for this tab and path. */
export async function stopReloading(page: Page) {
  await expect(async () => {
    await page.waitForLoadState();
    for (const box of await page.locator("#refresh").all()) await box.uncheck({ timeout: 2_000 });
  }).toPass();
}

/** Audits a page, and checks that it shows no message and makes no element from a name. */
export async function inspect(page: Page, name: string) {
  expect(await page.content()).not.toContain(SECRET);
  await expect(page.locator("main img")).toHaveCount(0);
  await audit(page, name);
}

export async function find(page: Page, query: string) {
  await follow(link(page, "People"));
  await page.getByRole("searchbox").fill(query);
  await follow(button(page, "Find"));
}

export async function openPerson(page: Page, query: string) {
  await find(page, query);
  await follow(button(page, "Open"));
}

export const ERASURE = "Erasure, with or without a copy";

/** Records a request of the person on the screen. */
export async function recordRequest(page: Page, kind = ERASURE) {
  await page.getByLabel("The person asks for").selectOption(kind);
  await follow(button(page, "Record the request"));
}

export async function confirmIdentity(page: Page) {
  await page.getByLabel("How do you know?").selectOption("They replied from their address");
  await follow(button(page, "Confirm the identity"));
}

/** Erases the person on the page that states what this covers. */
export async function confirmErasure(page: Page, wait = "Now") {
  await page.getByLabel("Destroy the keys").selectOption(wait);
  await follow(button(page, "Erase this person"));
}

export async function closeCase(page: Page, outcome = "Fulfilled", explanation?: string) {
  await page.getByLabel("Outcome").selectOption(outcome);
  if (explanation !== undefined) await page.getByLabel("Explanation").fill(explanation);
  await follow(button(page, "Close the case"));
}

/** Records a request, confirms the identity, and returns the address of the case. */
export async function openCase(page: Page, query: string, kind = ERASURE) {
  await openPerson(page, query);
  await recordRequest(page, kind);
  await confirmIdentity(page);
  return page.url();
}

/** Creates a privacy link in the case on the screen. The form itself offers no lifetime below an hour. */
export async function createLink(page: Page, seconds?: number) {
  await page.getByText("Let the person act themselves").click();
  if (seconds !== undefined) {
    await page.getByLabel("Valid for").evaluate((select: HTMLSelectElement, value) => {
      select.selectedOptions[0].value = value;
    }, String(seconds));
  }
  await follow(button(page, "Create a link"));
  return page.getByRole("textbox").inputValue();
}

/** Downloads the answer of the case on the screen, and returns its letter and its other files by name. */
export async function downloadAnswer(page: Page, language = "en") {
  await card(page, "Answer").getByLabel("Language").selectOption(language);
  const { [`confirmation-${language}.html`]: letter, ...files } = unpack(
    (await download(button(page, "Download the answer"))).buffer,
  );
  return { letter, files };
}

/** The token against cross-site request forgery in the page's forms. */
export function formToken(page: Page) {
  return page.locator("[name=csrf]").first().inputValue();
}

/** Sends a form with the page's cookies to an address relative to the page's. */
export async function post(page: Page, path: string, form: Record<string, string>, headers = {}) {
  const response = await page.request.post(new URL(path, page.url()).href, { form, headers, maxRedirects: 0 });
  return { status: response.status(), text: await response.text() };
}

/** Returns the date that is some days from now, as the value of a field. */
export function inDays(days: number) {
  return new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10);
}
