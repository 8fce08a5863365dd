// A DPO decides about the erasures that the brake holds.
import type { Page } from "@playwright/test";

import { card, cardRows, follow, inspect, link, stopReloading } from "./support/console.js";
import { expect } from "./support/fixtures.js";
import { test } from "./support/office.js";
import { button } from "./support/people.js";

const NOTICE = "The brake holds erasures";
const PEOPLE = ["anna", "ben", "cleo"];

async function count(page: Page, decision: string, requester: string) {
  await page.getByLabel("Decision").selectOption(decision);
  await page.getByLabel("Requested by").selectOption(requester);
  await follow(button(page, "Count them"));
}

test("a DPO cancels the platform's braked erasures, and releases the next ones", async ({ office, signIn }) => {
  const shop = await office.tenant("braked");
  for (const person of PEOPLE) await shop.addPerson(person);
  await shop.eunoe("cluster set-erasure-brake --per-hour 0 --for-tenant", shop.name);
  const served = () => Promise.all(PEOPLE.map((person) => shop.serves(person)));
  const erase = async (people: string[]) => {
    for (const person of people) await shop.eunoe("subject erase --role platform --urgent", person);
  };
  await erase(PEOPLE);
  expect(await served()).toEqual([false, false, false]);
  const page = await signIn(shop.account("dpo", "Dana"));
  const main = page.locator("main");
  const erasures = cardRows(page, "Erasures, newest first");
  const openErasures = () => follow(link(page.getByRole("navigation"), "Erasures"));

  await test.step("the overview has a task", async () => {
    await stopReloading(page);
    await expect(cardRows(page, "Most urgent first")).toContainText([/71 hours left.*the brake holds: 3/]);
    await inspect(page, "brake-overview");
    await follow(link(page, "Release or cancel"));
    await expect(card(page, "The brake")).toContainText(/Budget0 an hour.*Waiting3/);
    await inspect(page, "brake-page");
  });

  await test.step("another requester has none", async () => {
    await count(page, "cancel", "dpo");
    await expect(main).toContainText("Selected erasures: 0.");
    await expect(button(page, "Cancel the erasures")).toHaveCount(0);
    await follow(link(page, "Back"));
  });

  await test.step("a cancellation brings the people back", async () => {
    await count(page, "cancel", "platform");
    await expect(main).toContainText("Selected erasures: 3.");
    await inspect(page, "brake-count");
    expect(await served()).toEqual([false, false, false]);
    await follow(button(page, "Cancel the erasures"));
    await expect(main).toContainText("Cancelled: 3.");
    await inspect(page, "brake-cancelled");
    await expect.poll(served).toEqual([true, true, true]);
    await openErasures();
    await expect(card(page, NOTICE)).toHaveCount(0);
  });

  await test.step("the list of erasures has a notice", async () => {
    await erase(PEOPLE.slice(0, 2));
    await openErasures();
    await stopReloading(page);
    await expect(card(page, NOTICE)).toContainText("Erasures beyond the budget: 2.");
    await expect(erasures.filter({ hasText: "Held by the brake" })).toHaveCount(2);
    await inspect(page, "brake-erasures");
  });

  await test.step("a release destroys the keys", async () => {
    await follow(link(page, "Release or cancel them"));
    await count(page, "release", "platform");
    await expect(main).toContainText(/Selected erasures: 2\..*cannot be undone/);
    await follow(button(page, "Release the erasures"));
    await expect(main).toContainText("Released: 2.");
    await expect(async () => {
      await openErasures();
      await expect(erasures.filter({ hasText: "Grade:" })).toHaveCount(2, { timeout: 1_000 });
    }).toPass({ timeout: 120_000 });
    await expect(card(page, NOTICE)).toHaveCount(0);
    expect(await served()).toEqual([false, false, true]);
  });
});
