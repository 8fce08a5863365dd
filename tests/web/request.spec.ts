// A DPO answers a request in the console. EUNOE_GUIDE_IMAGES=1 also draws docs/images/console-*.png.
import { join } from "node:path";

import type { Locator, Page } from "@playwright/test";

import { unpack } from "./support/archive.js";
import { card, cardRows, find, follow, formToken, HTML, inspect, link, openCase } from "./support/console.js";
import { closeCase, confirmIdentity, ERASURE, recordRequest } from "./support/console.js";
import { downloadAnswer, openPerson, post, SECRET } from "./support/console.js";
import { expect } from "./support/fixtures.js";
import { test } from "./support/office.js";
import { button, download } from "./support/people.js";
import { ROOT } from "./support/stack.js";

const CLICKS_MAX = 12;

/** Draws the whole page, or only the cards from the first title to the second. */
async function illustrate(page: Page, name: string, titles?: [string, string]) {
  if (!process.env.EUNOE_GUIDE_IMAGES) return;
  const original = page.viewportSize()!;
  await page.setViewportSize({ width: 1200, height: 560 });
  await page.mouse.move(0, 0);
  await page.evaluate(() => scrollTo(0, 0));
  const [top, end] = await Promise.all((titles ?? []).map((title) => card(page, title).boundingBox()));
  const clip =
    top && end ? { x: top.x - 8, y: top.y - 8, width: top.width + 16, height: end.y + end.height - top.y + 16 } : undefined;
  const image = await page.screenshot({ path: join(ROOT, `docs/images/console-${name}.png`), fullPage: true, clip });
  expect.soft(image.length, name).toBeLessThan(150_000);
  await page.setViewportSize(original);
}

async function checkPerson(page: Page) {
  await expect(card(page, "What is stored")).toContainText(/Conversations1.*Attributesemail/);
  await expect(cardRows(page, "Consents and objections")).toContainText(["marketingConsented"]);
  await expect(cardRows(page, "Recipients that may have their data")).toContainText(["newsletter"]);
  await inspect(page, "request-person");
}

async function checkClosed(page: Page, actor: string) {
  await expect(card(page, "Request")).toContainText("Fulfilled");
  await expect(card(page, "Erasure").getByText("Verified", { exact: true })).toBeVisible();
  await expect(cardRows(page, "History")).toContainText(
    ["Opened", "Identity confirmed", "Exported", "Erasure requested", "Closed"].map(
      (step) => new RegExp(`${step}.*${actor}Role dpo$`),
    ),
  );
  await expect(card(page, "Erasure")).toContainText("class test, which guarantees no destruction");
}

/** Shows the English confirmation on `letter`, and downloads the translations from the case on `page`. */
async function checkConfirmation(page: Page, letter: Page, english: string) {
  await letter.setContent(english);
  await expect(letter.locator("body")).toContainText(/confirmed your identity.*made a copy.*Your data is erased/s);
  await expect(letter.locator("code")).toHaveText(
    /^eunoe verify receipt \w+\.eunoe-receipt --ticket \w+\.eunoe-ticket --policy POLICY$/,
  );
  await inspect(letter, "request-confirmation");
  for (const language of ["de", "fr"]) {
    expect((await downloadAnswer(page, language)).letter).toMatch(new RegExp(`<html lang="${language}".*(Sprachmodell|modèle de langage)`, "s"));
  }
}

/** Compares the archive with the files of the case on `page`, and returns those. */
async function checkAnswer(page: Page, answer: Record<string, string>) {
  const receipt = await download(link(page, "Download the receipt"));
  const ticket = await download(link(page, "Download the ticket"));
  expect(answer).toEqual({
    [receipt.name]: expect.any(String),
    [`${receipt.name}.annex`]: expect.stringContaining("newsletter"),
    [ticket.name]: ticket.buffer.toString(),
    "confirmation-en.html": expect.stringMatching(/DSR-2027-14.*customer\/1042.*eunoe-receipt.*annex.*eunoe-ticket/s),
  });
  await expect(card(page, "Request")).toContainText("File numberDSR-2027-14");
  return { receipt, ticket };
}

test("a DPO gets from an address to a closed case with a verified receipt in 12 clicks and 4 choices", async ({ office, browse }) => {
  const shop = await office.tenant("tea-shop");
  await shop.addPerson("customer/1042", "anna@example.org");
  await shop.consentToMarketing("customer/1042");
  await shop.addPerson("customer/7", "ben@example.org");
  const dana = shop.account("dpo", "Dana");
  let clicks = 0;
  const counted = (target: Locator) => (clicks++, target);

  const page = await browse(office.url);
  expect(page.url()).toMatch(/^https:/);
  await inspect(page, "request-sign-in");
  await follow(counted(link(page, "Sign in")));
  await page.getByLabel("Account").fill(dana.sub);
  await follow(counted(button(page, "Continue")));
  await expect(page.locator(".caller")).toHaveText("Tenanttea-shopCredentialDana");
  await inspect(page, "request-overview");

  await page.getByRole("searchbox").fill("anna@example.org");
  await follow(counted(button(page, "Find")));
  await expect(cardRows(page, "People with this reference or attribute")).toHaveText([/1042The attribute email/]);
  await inspect(page, "request-found");
  await illustrate(page, "find");
  await follow(counted(button(page, "Open")));
  await checkPerson(page);

  await page.getByLabel("Your file number").fill("DSR-2027-14");
  await page.getByLabel("The person asks for").selectOption(ERASURE);
  await follow(counted(button(page, "Record the request")));
  await expect(button(page, "Download the export").or(link(page, "Erase…"))).toHaveCount(0);
  await inspect(page, "request-recorded");
  await page.getByLabel("How do you know?").selectOption("They replied from their address");
  await follow(counted(button(page, "Confirm the identity")));
  await inspect(page, "request-confirmed");
  const copy = unpack((await download(counted(button(page, "Download the export")))).buffer);
  expect(copy["index.html"]).toContain(SECRET);
  expect(copy["data.jsonl"]).toContain("anna@example.org");
  expect(Object.values(copy).join()).not.toContain("ben@example.org");

  await follow(counted(link(page, "Erase…")));
  await expect(page.locator("main")).toContainText(/customer\/1042.*1 conversation.*newsletter.*cannot be undone/);
  await inspect(page, "request-erase");
  await illustrate(page, "erase");
  expect(await shop.serves("customer/1042")).toBe(true);
  await page.getByLabel("Destroy the keys").selectOption("Now");
  await follow(counted(button(page, "Erase this person")));
  // The page reloads itself until there is a receipt.
  await expect(card(page, "Erasure")).toContainText(/Verified The receipt is valid.*its ticket opens it/);
  await inspect(page, "request-erased");
  await page.getByLabel("Outcome").selectOption("Fulfilled");
  await follow(counted(button(page, "Close the case")));
  const answer = unpack((await download(counted(button(page, "Download the answer")))).buffer);
  expect(clicks).toBeLessThanOrEqual(CLICKS_MAX);

  await checkClosed(page, dana.sub);
  expect(await page.content()).not.toMatch(/customer\/1042|anna@/);
  await inspect(page, "request-closed");
  await illustrate(page, "case", ["Answer", "Erasure"]);
  const { receipt, ticket } = await checkAnswer(page, answer);
  for (const buffer of [receipt.buffer, Buffer.from(answer[receipt.name])]) {
    expect(await office.verify({ ...receipt, buffer }, ticket)).toContain('"customer/1042"');
  }
  expect([await shop.serves("customer/1042"), await shop.serves("customer/7")]).toEqual([false, true]);

  await checkConfirmation(page, await browse("about:blank"), answer["confirmation-en.html"]);
  await find(page, "anna@example.org");
  await expect(page.getByText("No person was found.")).toBeVisible();
});

test("an unknown address never ends in an erasure", async ({ office, signIn }) => {
  const shop = await office.tenant("unknown");
  await shop.addPerson("anna", "anna@example.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  await find(page, "ana@example.org");
  await expect(page.getByText("No person was found.")).toBeVisible();
  await inspect(page, "request-unknown");
  await recordRequest(page);
  await confirmIdentity(page);
  await expect(page.getByText("Nothing is stored under this reference.")).toBeVisible();
  await expect(link(page, "Erase…")).toHaveCount(0);
  await inspect(page, "request-unknown-case");

  const id = new URL(page.url()).searchParams.get("id")!;
  expect((await page.request.get(`${office.url}erase?id=${id}`)).status()).toBe(409);
  expect((await post(page, "erase", { id, wait: "0", csrf: await formToken(page) })).status).toBe(409);
  await closeCase(page);
  await expect(page.locator("main")).not.toContainText(/erased|Erasure requested|Verified/i);
  const { letter: confirmation, files } = await downloadAnswer(page);
  expect(files).toEqual({});
  expect(confirmation).toMatch(/reference <bdi>ana@example.org.*details: <bdi>email.*text of the messages/s);
  expect(confirmation).not.toContain("under another reference");
  expect(confirmation).toContain("stores no conversations and no details");
  expect(confirmation).not.toMatch(/erased|unreadable/i);
  await follow(link(page, "Erasures"));
  await expect(page.getByText("Nothing has been erased yet.")).toBeVisible();
  expect(await shop.serves("anna")).toBe(true);
});

test("a letter does not deny data that a search finds under another reference", async ({ office, signIn }) => {
  const shop = await office.tenant("elsewhere");
  await shop.addPerson("customer/1", "anna@example.org");
  const opened = await shop.eunoe("--output json case open --kind access", "anna@example.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  await page.goto(`${office.url}case?id=${(JSON.parse(opened) as { case: string }).case}`);
  await closeCase(page);
  const { letter } = await downloadAnswer(page);
  expect(letter).toContain("stored under another reference, which this answer does not cover");
  expect(letter).not.toContain("customer/1");
});

test("the search in messages shows counts and dates, but no content", async ({ office, signIn }) => {
  const shop = await office.tenant("mentions");
  await shop.addPerson("visitor/1", undefined, "Write to carla@example.org please");
  await shop.addPerson("visitor/2", undefined, "Write to scarla@example.org please");
  const page = await signIn(shop.account("dpo", "Dana"));
  await find(page, "carla@example.org");
  await expect(cardRows(page, "People whose messages contain it")).toHaveText([
    /^visitor\/11 message that they wroteFrom .* to .*Open$/,
  ]);
  expect(await page.content()).not.toContain("Write to");
  await inspect(page, "request-mentions");
});

test("names and notes stay text through a case that is extended and refused", async ({ office, signIn, browse }) => {
  const shop = await office.tenant("markup");
  await shop.addPerson(HTML, "mallory@example.org");
  const page = await signIn(shop.account("dpo", HTML));
  await expect(page.locator(".caller")).toContainText(HTML);
  await find(page, `">${HTML}`);
  await expect(page.getByRole("searchbox")).toHaveValue(`">${HTML}`);
  await openPerson(page, "mallory@example.org");
  await expect(card(page, "What is stored")).toContainText(HTML);
  await page.getByLabel("Note, which is erased").fill(`</textarea>${HTML}`);
  await recordRequest(page);
  await page.getByText("Extend the deadline").click();
  await page.getByLabel("Reason, which").fill(HTML);
  await follow(button(page, "Extend by two months"));
  await closeCase(page, "Refused", HTML);
  for (const text of [`Refused${HTML}`, `Extended. ${HTML}`, `Note</textarea>${HTML}`]) {
    await expect(card(page, "Request")).toContainText(text);
  }
  await expect(cardRows(page, "History").last()).toContainText(HTML);
  await inspect(page, "request-markup");

  const letter = await browse("about:blank");
  await letter.setContent((await downloadAnswer(page)).letter);
  await expect(letter.locator("body")).toContainText(HTML);
  await expect(letter.locator("img")).toHaveCount(0);
  await openCase(page, "mallory@example.org");
  await follow(link(page, "Erase…"));
  await expect(page.locator("main")).toContainText(`You are about to erase ${HTML}.`);
  await expect(page.locator("main img")).toHaveCount(0);
});
