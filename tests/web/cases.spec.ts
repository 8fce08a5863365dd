// A DPO finishes each kind of case without a shell, and sees who did what. request.spec.ts has the erasure.
import type { Page } from "@playwright/test";

import { card, cardRows, closeCase, confirmIdentity, downloadAnswer, follow, formToken } from "./support/console.js";
import { inspect, link, openCase, openPerson, post, recordRequest, SECRET } from "./support/console.js";
import { expect } from "./support/fixtures.js";
import { test } from "./support/office.js";
import { button } from "./support/people.js";

const nextStep = (page: Page) => page.locator("section.next h2");
const caseId = (page: Page) => new URL(page.url()).searchParams.get("id")!;

/** Closes the case on the screen, whose next step that must be, and returns its letter. */
async function finish(page: Page, outcome = "Fulfilled", explanation?: string) {
  await expect(nextStep(page)).toHaveText("Close the case");
  await closeCase(page, outcome, explanation);
  await expect(nextStep(page)).toHaveText("Answer");
  await expect(card(page, "Request")).toContainText(outcome);
  return (await downloadAnswer(page)).letter;
}

test("a DPO corrects an attribute, and the platform a message", async ({ office, signIn }) => {
  const shop = await office.tenant("rectified");
  await shop.addPerson("anna", "anna@exmaple.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openCase(page, "anna", "Rectification");
  await expect(page.locator("h1")).toHaveText("Request for rectification");
  await expect(nextStep(page)).toHaveText("Correct the data");
  expect(await page.content()).not.toContain("exmaple");
  await inspect(page, "cases-rectification");

  await page.getByLabel("Attribute", { exact: false }).first().selectOption("email");
  await page.getByLabel("Correct value").fill("anna@example.org");
  await follow(button(page, "Correct the attribute"));
  expect(await shop.eunoe("subject get anna --purpose support")).toContain("anna@example.org");

  const handedOver = await page.getByLabel("Text for the platform").inputValue();
  expect(handedOver).not.toContain("anna");
  const [shown, correction] = [...handedOver.matchAll(/eunoe (.*)/g)].map((match) => match[1]);
  expect(await shop.eunoe(shown)).toContain("anna");
  await shop.eunoe(correction.replace("--id CONVERSATION", "--ref chat-anna").replace("NUMBER", "1"));
  await page.reload();
  await expect(cardRows(page, "History").filter({ hasText: /Rectified/ })).toHaveText([/Role dpo$/, /Role platform$/]);
  expect(await finish(page)).toContain("We corrected your data");
});

for (const [name, kind] of Object.entries({ access: "A copy of their data", portable: "Their data for another company" })) {
  test(`a request for ${kind.toLowerCase()} ends with the export`, async ({ office, signIn }) => {
    const shop = await office.tenant(name);
    await shop.addPerson("anna", "anna@example.org");
    const page = await signIn(shop.account("dpo", "Dana"));
    await openCase(page, "anna", kind);
    await expect(nextStep(page)).toHaveText("Answer");
    await inspect(page, `cases-${name}`);
    const copy = (await downloadAnswer(page, "de")).files["index.html"];
    expect(copy).toContain(SECRET);
    expect(copy).not.toMatch(/dpo<|default<|agent \d/);
    await follow(link(page, "go on to close the case"));
    expect(await finish(page)).toContain("We made a copy");
  });
}

test("a restriction is the next step of its case", async ({ office, signIn }) => {
  const shop = await office.tenant("restriction");
  await shop.addPerson("anna");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openCase(page, "anna", "Restriction");
  await expect(nextStep(page)).toHaveText("Restrict the processing");
  await page.getByLabel("Ground").selectOption("The processing is unlawful");
  await inspect(page, "cases-restriction");
  await follow(button(page, "Restrict"));
  expect(await finish(page)).toContain("We restricted the use");
  expect(await shop.serves("anna")).toBe(false);
});

test("an objection and a review are recorded and decided", async ({ office, signIn }) => {
  const shop = await office.tenant("decided");
  await shop.addPerson("anna");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openPerson(page, "anna");
  await page.getByText("They object to a purpose").click();
  await page.getByRole("combobox", { name: "Purpose" }).selectOption("security");
  await inspect(page, "cases-objection-form");
  await follow(button(page, "Record the objection"));
  await expect(page.locator("h1")).toHaveText("Objection");
  await confirmIdentity(page);
  await inspect(page, "cases-objection");
  expect(await finish(page)).toContain("We accepted your objection");
  expect(await shop.eunoe("--output json subject show anna")).toContain("OBJECTION_UPHELD");

  await openPerson(page, "anna");
  await page.getByText("They ask for a human review").click();
  await follow(button(page, "Record the request for a review"));
  await confirmIdentity(page);
  await inspect(page, "cases-review");
  expect(await finish(page, "Fulfilled", "The decision stands.")).toMatch(/decision stands.*A person reviewed/s);
});

test("nothing is preselected, and undone work needs an explanation", async ({ office, signIn }) => {
  const shop = await office.tenant("undone");
  await shop.addPerson("anna", "anna@example.org");
  const page = await signIn(shop.account("dpo", "Dana"));
  for (const kind of ["Rectification", "Restriction", "A copy of their data", "Erasure, with or without a copy"]) {
    await openPerson(page, "anna");
    await expect(page.getByLabel("The person asks for")).toHaveValue("");
    await recordRequest(page, kind);
    await expect(page.getByLabel("How do you know?")).toHaveValue("");
    await confirmIdentity(page);
    await expect(page.getByLabel("Outcome")).toHaveValue("");
    const fields = { id: caseId(page), csrf: await formToken(page) };
    const closed = await post(page, "close", { ...fields, outcome: "1", ground: " " });
    expect([closed.status, closed.text]).toEqual([400, expect.stringContaining("give an explanation")]);
    for (const action of ["close", "erase", "restrict", "rectify"]) {
      expect((await post(page, action, { ...fields, name: "email" })).status, action).toBe(400);
    }
    await closeCase(page, "Fulfilled", "Done in another system.");
    await expect(card(page, "Request")).toContainText("FulfilledDone in another system.");
  }
  expect(await shop.serves("anna")).toBe(true);
  expect(await shop.eunoe("subject get anna --purpose support")).toContain("anna@example.org");
});

test("a person's page shows who read and exported, and leads to the audit events", async ({ office, signIn }) => {
  const shop = await office.tenant("audited");
  for (const name of ["anna", "ben"]) await shop.addPerson(name);
  await shop.serves("anna");
  const dana = shop.account("dpo", "Dana");
  const page = await signIn(dana);
  for (const name of ["ben", "anna"]) {
    await openCase(page, name, "A copy of their data");
    await downloadAnswer(page);
  }
  const id = caseId(page);
  await follow(button(page, "Show everything about the person"));
  const readers = cardRows(page, "Who read or exported their data");
  await expect(readers.filter({ hasText: "Exported the data" })).toContainText([`${dana.sub}Role dpo`]);
  await expect(readers.filter({ hasText: "Read a conversation" })).toContainText(["Role platform"]);
  await inspect(page, "cases-readers");

  await follow(button(page, "Show the audit events about this person"));
  const events = cardRows(page, "Events, oldest first");
  // Each node stores its events in its own time, so one that has appeared says nothing about an earlier one.
  const showUntil = (texts: RegExp[]) =>
    expect(async () => {
      await follow(button(page, "Show the events"));
      await expect(events).toHaveText(texts, { timeout: 1_000 });
    }).toPass({ timeout: 60_000 });
  const exported = new RegExp(`ExportSubjectdpoAccount ${dana.sub}.*Succeeded`);
  await page.getByLabel("Action").fill("ExportSubject");
  await page.getByLabel("By the account").fill(dana.sub);
  await showUntil([exported]);
  expect(page.url()).toBe(`${office.url}events`);
  await inspect(page, "cases-events");

  await page.getByLabel("About the person").fill("");
  await showUntil([exported, exported]);
  await page.getByLabel("Action").fill("ConfirmIdentity");
  await showUntil([/ConfirmIdentity/, /ConfirmIdentity/]);
  await follow(link(page, id));
  await expect(page.locator("h1")).toHaveText("Request for access");
});

test("the audit events continue on the next page without a gap or a repetition", async ({ office, signIn }) => {
  const shop = await office.tenant("paged");
  await shop.addPerson("anna");
  const page = await signIn(shop.account("dpo", "Dana"));
  await openCase(page, "anna");
  const fields = { id: caseId(page), csrf: await formToken(page) };
  for (let number = 0; number < 53; number++) await post(page, "file-number", { ...fields, file: `DSR-${number}` });
  await follow(link(page, "Audit events"));
  const events = cardRows(page, "Events, oldest first");
  await page.getByLabel("Action").fill("SetFileNumber");
  await expect(async () => {
    await follow(button(page, "Show the events"));
    await expect(events).toHaveCount(50, { timeout: 1_000 });
    await expect(button(page, "Later events")).toBeVisible({ timeout: 1_000 });
    await follow(button(page, "Later events"));
    await expect(events).toHaveCount(3, { timeout: 1_000 });
  }).toPass({ timeout: 60_000 });
  await expect(button(page, "Later events")).toHaveCount(0);
});
