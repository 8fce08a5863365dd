// A DPO's other work in the console: holds, cancellations, restrictions, breaches and deadlines.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { Page } from "@playwright/test";

import { unpack } from "./support/archive.js";
import { card, downloadAnswer, cardRows, follow, HTML, inDays, inspect, link, openCase, openPerson } from "./support/console.js";
import { closeCase, confirmErasure } from "./support/console.js";
import { stopReloading } from "./support/console.js";
import { expect } from "./support/fixtures.js";
import { test } from "./support/office.js";
import { button, download } from "./support/people.js";
import { ROOT } from "./support/stack.js";

const HOLDS = "Holds, earliest review first";

const hoursAgo = (hours: number) => new Date(Date.now() - hours * 3_600_000).toISOString().slice(0, 16);

async function placeHold(page: Page, summary: string) {
  await page.getByText(summary).click();
  await page.getByLabel("Ground (Art. 17(3))").selectOption({ index: 1 });
  await page.getByLabel("Review on").fill(inDays(90));
  await page.getByLabel("Note on the hold").fill(HTML);
}

async function erase(page: Page, wait = "Now") {
  await follow(link(page, "Erase…"));
  await confirmErasure(page, wait);
}

test("a case offers the tickets of the person's linked visitors", async ({ office, signIn }) => {
  const shop = await office.tenant("linked");
  const sample = await readFile(join(ROOT, "data/sample-policy.toml"), "utf8");
  await writeFile(office.file("linking.toml"), sample.replace('basis = "contract"', "$&\nlinking = true"));
  await shop.eunoe("policy apply --role dpo", office.file("linking.toml"));
  await shop.addPerson("anna", "anna@example.org");
  await shop.addPerson("visitor-17");
  await shop.eunoe("subject link", "visitor-17", "anna");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openCase(page, "anna@example.org");
  await erase(page, "In a week; I can cancel until then");
  const ticket = await download(link(page, "Download the ticket"));
  const linked = unpack((await download(link(page, "Download the visitors' tickets"))).buffer);
  expect(linked).toEqual({ [`${ticket.name}.1`]: expect.stringContaining(`"reference":"${btoa("visitor-17")}"`) });
  await inspect(page, "duties-linked-tickets");
});

test("a hold defers an erasure, which starts when the hold is released", async ({ office, signIn }) => {
  const shop = await office.tenant("held");
  await shop.addPerson("anna", "anna@example.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openPerson(page, "anna@example.org");
  await placeHold(page, "Place a hold on this person");
  await inspect(page, "duties-hold-form");
  await follow(button(page, "Place the hold"));
  await expect(cardRows(page, HOLDS)).toContainText([`In effectLegal claims${HTML}anna`]);

  const caseUrl = await openCase(page, "anna@example.org");
  await follow(link(page, "Erase…"));
  await expect(page.getByText("A legal hold keeps some of this data.")).toBeVisible();
  await inspect(page, "duties-erase-held");
  await confirmErasure(page);
  await expect(card(page, "Erasure")).toContainText("starts when no legal hold or restore defers it");
  await inspect(page, "duties-deferred-case");
  await follow(link(page, "See the deferred erasures"));
  await expect(cardRows(page, "Deferred erasures")).toContainText([/anna.*Waits for a hold/]);
  await inspect(page, "duties-holds");

  await follow(link(page, "Release…"));
  await expect(page.locator("main")).toContainText(/cannot be undone.*wait only for this hold:anna/);
  await inspect(page, "duties-release");
  await follow(button(page, "Release the hold"));
  await expect(page.getByText("No hold is in effect.")).toBeVisible();
  // A deferred erasure is not urgent, so it may wait for a whole period of the keys.
  await expect(async () => {
    await page.goto(caseUrl);
    await expect(card(page, "Erasure")).toContainText(/No longer servedDone/, { timeout: 1_000 });
  }).toPass({ timeout: 120_000 });
  expect(await shop.serves("anna")).toBe(false);
});

test("a waiting erasure and a deferred one can be cancelled", async ({ office, signIn }) => {
  const shop = await office.tenant("cancelled");
  await shop.addPerson("anna", "anna@example.org");
  await shop.addPerson("ben", "ben@example.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  const caseUrl = await openCase(page, "anna@example.org");
  await erase(page, "In a day; I can cancel until then");
  await stopReloading(page);
  await expect(card(page, "Erasure")).toContainText(/IrreversiblePending.*No key is destroyed before/);
  expect(await shop.serves("anna")).toBe(false);
  await inspect(page, "duties-waiting");
  await follow(link(page, "Cancel the erasure…"));
  await inspect(page, "duties-cancel");
  await follow(button(page, "Cancel the erasure"));
  await expect.poll(() => shop.serves("anna")).toBe(true);
  await page.reload();
  await expect(card(page, "Erasure")).toContainText(/Status(Being c|C)ancelled/);
  await page.goto(caseUrl);
  await closeCase(page, "Withdrawn by the person", "They have changed their mind.");
  const confirmation = (await downloadAnswer(page)).letter;
  expect(confirmation).toContain("requested and then cancelled");
  expect(confirmation).not.toContain("Your data is erased");

  await follow(link(page, "Legal holds"));
  await placeHold(page, "Place a hold on one conversation");
  await page.getByLabel("The conversation's reference").fill("chat-ben");
  await follow(button(page, "Place the hold"));
  await expect(cardRows(page, HOLDS)).toContainText(["One conversation"]);
  const deferredUrl = await openCase(page, "ben@example.org");
  await erase(page, "In a day; I can cancel until then");
  await follow(link(page, "See the deferred erasures"));
  await follow(link(page, "Cancel…"));
  await follow(button(page, "Cancel the erasure"));
  await expect(page.getByText("No erasure is deferred.")).toBeVisible();
  await page.goto(deferredUrl);
  await expect(card(page, "Erasure")).toContainText("The deferred erasure was cancelled.");
});

test("a restriction stops reads until it is lifted", async ({ office, signIn }) => {
  const shop = await office.tenant("restricted");
  await shop.addPerson("anna", "anna@example.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openCase(page, "anna@example.org");
  await page.getByText("Restrict the processing").click();
  await inspect(page, "duties-restrict");
  await page.getByLabel("Ground").selectOption("They contest its accuracy");
  await follow(button(page, "Restrict"));
  await expect(cardRows(page, "History").last()).toContainText("Restricted");
  expect(await shop.serves("anna")).toBe(false);

  await follow(button(page, "Show everything about the person"));
  await expect(card(page, "What is stored")).toContainText("ProcessingRestricted");
  await inspect(page, "duties-restricted");
  await page.getByLabel("I have informed the person").check();
  await follow(button(page, "Lift the restriction"));
  await expect(card(page, "What is stored")).toContainText("Not restricted");
  expect(await shop.serves("anna")).toBe(true);
});

test("a breach goes from its recording to the report and the notification", async ({ office, signIn }) => {
  const shop = await office.tenant("breached");
  await shop.addPerson("anna");
  expect(await shop.serves("anna")).toBe(true);
  const page = await signIn(shop.account("dpo", "Dana"));
  await follow(link(page, "Breaches"));
  await page.getByText("Record a breach").click();
  await page.getByLabel("What was compromised").selectOption("The credentials of a role");
  await page.getByLabel("Its reference").fill("platform");
  await page.getByLabel("Since (UTC)", { exact: true }).fill(hoursAgo(5));
  await page.getByLabel("Known since").fill(hoursAgo(2));
  await page.getByLabel("What happened").fill(`</textarea>${HTML}`);
  await inspect(page, "duties-breach-form");
  await follow(button(page, "Record the breach"));
  await expect(cardRows(page, "State")).toContainText([/To be notifiedNot assessed/]);
  await expect(page.getByLabel("What happened")).toHaveValue(`</textarea>${HTML}`);
  await inspect(page, "duties-breach");

  await follow(link(page, "List the people affected"));
  await expect(cardRows(page, "People affected")).toContainText(["anna"]);
  await inspect(page, "duties-affected");
  await follow(link(page, "Back"));
  await page.getByLabel("Likely consequences").fill("An attacker may have read chats.");
  await page.getByLabel("Measures").fill("The certificate is revoked.");
  await page.getByLabel("Risk to people").selectOption("Likely: notify the authority");
  await page.getByLabel("Reasons for this assessment").fill("The chats name orders.");
  await page.getByLabel("Authority notified").fill(hoursAgo(1));
  await follow(button(page, "Save"));
  await expect(cardRows(page, "State")).toContainText([/Notified.*Likely/]);
  await inspect(page, "duties-breach-notified");
  const report = (await download(link(page, "Download the report"))).buffer.toString();
  expect(report).toMatch(/An attacker may have read chats.*The certificate is revoked/s);
  expect(report).not.toContain(HTML);
  await follow(link(page, "Overview"));
  await expect(page.getByText("No deadline is running.")).toBeVisible();
});

test("the overview leads with what is most urgent, and links to it", async ({ office, signIn }) => {
  const shop = await office.tenant("urgent");
  for (const name of ["anna", "ben"]) await shop.addPerson(name);
  await shop.eunoe("case open anna --kind erasure");
  await shop.eunoe("case open ben --kind access --received", inDays(-40));
  await shop.eunoe("hold place --ground legal-claims --subject ben --review", inDays(10));
  await shop.eunoe("breach open --recipient newsletter --since 2020-01-01 --description", HTML);
  const page = await signIn(shop.account("dpo", "Dana"));
  await expect(page.locator("main h2").first()).toHaveText("Most urgent first");
  const tasks = cardRows(page, "Most urgent first");
  await expect(tasks).toHaveText([
    /^\d+ days overdue.*Access requestben/,
    /^71 hours left.*Breach to report to the authority<img/,
    /^(9|10) days left.*Legal hold to reviewben/,
    /^\d\d days left.*Erasure requestanna/,
  ]);
  await inspect(page, "duties-overview");
  for (const [index, title] of ["Request for access", "Breach", "Legal holds", "Request for erasure"].entries()) {
    await follow(tasks.nth(index).getByRole("link"));
    await expect(page.locator("h1")).toHaveText(title);
    await page.goBack();
  }
});
