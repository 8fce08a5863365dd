// One visitor from consent to a verified receipt, with a leader killed during the chat.
import { readFile } from "node:fs/promises";

import { connect, readContext } from "@eunoe/client";
import type { Page } from "@playwright/test";

import { audit, expect, test } from "./support/fixtures.js";
import { addNote, attach, bubbles, button, confirmation, download, meet } from "./support/people.js";
import { search, send, submit } from "./support/people.js";
import type { Stack } from "./support/stack.js";

type Saved = Awaited<ReturnType<typeof download>>;

const ROUNDS = 12;
const NOTE = "Offer a voucher";

/** Returns the node that leads the conversation's Raft group. */
async function findLeader(stack: Stack, chatId: string) {
  const operator = await connect({
    ...(await readContext({ path: stack.context, role: "operator" })),
    tenant: "",
  });
  const { ranges } = await operator.cluster.listShards({}).finally(() => operator.close());
  const shard = parseInt(chatId.slice(0, 2), 16);
  const { group } = ranges.find(({ first, last }) => first <= shard && shard <= last)!;
  const [{ groups }] = await stack.eunoe<{ groups: { id: number; leader: number }[] }>("cluster", "status");
  const { leader } = groups.find(({ id }) => id === group)!;
  return { id: leader, pid: (await stack.pids())[leader] };
}

async function chatThroughFailure(stack: Stack, chatId: string, shop: Page, desk: Page) {
  const leader = await findLeader(stack, chatId);
  const questions = Array.from({ length: ROUNDS }, (_, round) => `Oolong question ${round}`);
  const answers = Array.from({ length: ROUNDS }, (_, round) => `Oolong answer ${round}`);
  for (let round = 0; round < ROUNDS; round++) {
    // The kill comes when this round's question has just left the browser.
    if (round === ROUNDS / 3) {
      await expect(bubbles(shop)).toHaveCount(2 * round);
      void shop.waitForRequest("**/AppendMessage").then(() => process.kill(leader.pid, "SIGKILL"));
    }
    await Promise.all([submit(shop, questions[round]), submit(desk, answers[round])]);
  }
  for (const page of [shop, desk]) await expect(bubbles(page)).toHaveCount(2 * ROUNDS);

  const stored = (await stack.eunoe<{ text: string }>("read", "--id", chatId)).map(({ text }) => text);
  expect(stored.filter((text) => text.includes("question"))).toEqual(questions);
  expect(stored.filter((text) => text.includes("answer"))).toEqual(answers);
  await expect(async () => expect((await findLeader(stack, chatId)).id).not.toBe(leader.id)).toPass({
    timeout: 60_000,
  });
  await stack.restartNode(leader.id);
  for (const page of [shop, desk]) await expect(bubbles(page)).toHaveText(stored);
  return stored;
}

async function choose(page: Page, label: string, file: Saved) {
  await page.getByLabel(label).setInputFiles({ ...file, mimeType: "application/octet-stream" });
}

async function verifyInConsole(stack: Stack, page: Page, receipt: Saved, ticket: Saved) {
  await choose(page, "Receipt or residency report", receipt);
  await choose(page, "Verification policy", { name: "policy", buffer: await readFile(stack.policy) });
  await page.getByText("Further checks").click();
  await choose(page, "Ticket", ticket);
  await expect(page.getByRole("heading", { name: "Test receipt" })).toBeVisible();

  // The file stays well-formed, so only the proof can reveal the change.
  const changed = Buffer.from(receipt.buffer);
  const at = changed.indexOf('"key_commit":"') + 20;
  expect(at).toBeGreaterThan(20);
  changed[at] = changed[at] === 0x30 ? 0x31 : 0x30;
  await choose(page, "Receipt or residency report", { ...receipt, buffer: changed });
  await expect(page.getByRole("heading", { name: "Not valid" })).toBeVisible();
  await expect(page.getByRole("heading", { name: "Test receipt" })).toBeHidden();
}

test("a chat survives its leader, is downloaded and erased, and its receipt verifies", async ({
  stack,
  open,
}) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Greta");
  const texts = await test.step("chat while the leader is killed", () =>
    chatThroughFailure(stack, chatId, shop, desk));
  await attach(shop, "invoice.pdf", Buffer.from("Invoice 4711"));
  await send(shop, "Oolong invoice");
  await addNote(desk, NOTE);

  await test.step("download the data", async () => {
    await button(shop, "Privacy").click();
    const data = (await download(button(shop, "Download my data"))).buffer.toString();
    const items = JSON.parse(data) as { message?: { parts: { text?: string }[] } }[];
    const exported = items.flatMap(({ message }) => (message ? [message.parts[0].text] : []));
    expect(exported).toEqual([...texts, "Oolong invoice"]);
    expect(items).toContainEqual({
      decision: expect.objectContaining({ method: "CONSENT_METHOD_CHECKBOX" }),
    });
    expect(data).toContain(btoa("Invoice 4711"));
    expect(data).not.toContain(NOTE);
  });

  await test.step("erase it while the agent has it open", async () => {
    const otherTab = await open(stack.deskUrl("Alex"));
    await expect(await search(otherTab, "oolong")).toHaveCount(texts.length + 1);
    await button(shop, "Erase my data").click();
    await audit(shop, "widget-erase");
    await expect(bubbles(desk)).toHaveCount(texts.length + 2);
    // Without news of its progress, the widget must not claim more than the fence.
    await shop.route("**/WatchErasure", (route) => route.abort());
    await button(confirmation(shop), "Erase").click();
    await expect(desk.getByText("This chat is no longer available")).toBeVisible();
    await expect(otherTab.getByText("No message has all these words")).toBeVisible();
    for (const page of [shop, desk, otherTab]) {
      await expect.poll(() => page.content()).not.toMatch(/Oolong|Greta|invoice|voucher/);
    }
    await audit(desk, "desk-erased");
    await expect(shop.locator(".stages li")).toContainText(["Done", "Waiting", "Waiting"]);
    await audit(shop, "widget-erasing");
    await shop.unrouteAll();
  });

  // The receipt must outlive the page.
  await shop.reload();
  await button(shop, "Chat with us").click();
  const receipt = await download(button(shop, "Download receipt"));
  const ticket = await download(button(shop, "Download ticket"));
  await audit(shop, "widget-receipt");
  await button(shop, "Finish").click();
  await expect(shop.getByLabel("I agree")).not.toBeChecked();
  expect(await shop.context().storageState()).toEqual({ cookies: [], origins: [] });

  await verifyInConsole(stack, await open(`${stack.consoleUrl}verify`), receipt, ticket);
});
