// Each feature of the widget and the desk, with an audit of every state and dialog.
import { randomBytes } from "node:crypto";

import { PHONE } from "./support/audit.js";
import { audit, expect, test } from "./support/fixtures.js";
import { addNote, attach, bubbles, button, confirmation, download, inboxEntry } from "./support/people.js";
import { meet, openWidget, search, send, startChat, submit } from "./support/people.js";

test("no chat starts and the browser stores nothing until the visitor ticks the box", async ({
  stack,
  open,
}) => {
  const shop = await open(stack.shopUrl);
  await audit(shop, "shop");
  await openWidget(shop);
  await expect(shop.getByText("We store your messages")).toBeVisible();
  await expect(shop.getByText("Germany, France, Netherlands")).toBeVisible();
  await expect(shop.getByLabel("I agree")).not.toBeChecked();
  await audit(shop, "widget-notice");

  await button(shop, "Start chat").click();
  await expect(shop.getByLabel("I agree")).toBeFocused();
  expect(await shop.context().storageState()).toEqual({ cookies: [], origins: [] });

  await startChat(shop, "Ada");
  await audit(shop, "widget-empty");
  await send(shop, "Is anyone there?");
  await shop.reload();
  await openWidget(shop);
  await expect(bubbles(shop)).toHaveText(["Is anyone there?"]);
});

test("both sides see typing, unread messages and attachments", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  await openWidget(shop);
  await startChat(shop, "Bruno");
  await send(shop, "My parcel arrived damaged.");
  await expect(inboxEntry(desk, "Bruno")).toContainText("My parcel arrived damaged. 1 unread");
  await audit(desk, "desk-inbox");
  await inboxEntry(desk, "Bruno").click();
  await expect(inboxEntry(desk, "Bruno")).not.toContainText("unread");

  for (const [typist, reader, name] of [[shop, desk, "Bruno"] as const, [desk, shop, "Alex"] as const]) {
    // Typing notices are best-effort.
    await expect(async () => {
      await typist.getByRole("textbox", { name: "Message" }).press("x");
      await expect(reader.getByText(`${name} is typing`)).toBeVisible({ timeout: 2_000 });
    }).toPass({ timeout: 60_000 });
  }

  await attach(shop, "video.mp4", Buffer.alloc(5_000_001));
  await expect(shop.getByRole("alert")).toHaveText("This file is larger than 5 MB.");
  await audit(shop, "widget-large-file");
  const photo = randomBytes(5_000_000);
  await attach(shop, "Päckchen.jpg", photo, "image/jpeg");
  await send(shop, "Here is a photo.");
  const saved = await download(desk.getByRole("button", { name: "Download Päckchen.jpg" }));
  expect(saved.buffer.equals(photo)).toBe(true);

  await attach(desk, "return-label.pdf", Buffer.from("label"));
  await submit(desk, "");
  const label = await download(shop.getByRole("button", { name: "Download return-label.pdf" }));
  expect(label).toEqual({ name: "return-label.pdf", buffer: Buffer.from("label") });
  await audit(shop, "widget-chat");
});

test("an agent writes a note, finds it, and hands the chat over", async ({ stack, open }) => {
  const [shop, alex, sam] = await Promise.all(
    [stack.shopUrl, stack.deskUrl("Alex"), stack.deskUrl("Sam")].map(open),
  );
  await expect(sam.getByText("No chats are assigned to you")).toBeVisible();
  await audit(sam, "desk-empty");
  await meet(shop, alex, "Chiara");
  await send(shop, "When do I get my refund?");
  await addNote(alex, "Second refund this year");
  await send(alex, "My colleague will check that.");
  await expect(bubbles(shop)).toHaveText(["When do I get my refund?", "My colleague will check that."]);
  await alex.getByLabel("Private note").check();
  await audit(alex, "desk-chat");

  await button(alex, "Hand over").click();
  await audit(alex, "desk-hand-over");
  await button(confirmation(alex), "Hand over").click();
  await expect(alex.locator("body")).not.toContainText("Chiara");
  await search(alex, "refund");
  await expect(alex.getByText("No message has all these words")).toBeVisible();
  await audit(alex, "desk-no-results");

  await expect(inboxEntry(sam, "Chiara")).toBeVisible();
  const hits = await search(sam, "REFUND");
  await expect(hits).toContainText(["Note: Second refund this year", "When do I get my refund?"]);
  await audit(sam, "desk-results");
  await hits.first().click();
  await button(sam, "End the search").click();
  await expect(inboxEntry(sam, "Chiara")).toHaveAttribute("aria-current", "true");
  await expect(bubbles(sam)).toHaveCount(3);
  await send(sam, "It was sent today.");
  await expect(shop.getByRole("log")).toContainText(
    /Alex handed the chat over to Sam.*Sam.*It was sent today/,
  );
});

test("withdrawing consent removes the chat, and a new consent brings nothing back", async ({
  stack,
  open,
}) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  await meet(shop, desk, "Dorota");
  await send(shop, "Do you sell matcha?");
  await expect(bubbles(desk)).toHaveText(["Do you sell matcha?"]);
  await button(shop, "Privacy").click();
  await shop.getByText("Privacy notice").click();
  await audit(shop, "widget-privacy");
  await button(shop, "Withdraw consent").click();
  await audit(shop, "widget-withdraw");
  await button(confirmation(shop), "Withdraw").click();
  await expect(shop.getByText("You withdrew your consent")).toBeVisible();
  await audit(shop, "widget-withdrawn");
  await expect(desk.locator("body")).not.toContainText(/matcha|Dorota/);

  await button(shop, "Back to chat").click();
  await expect(shop.getByLabel("I agree")).not.toBeChecked();
  await startChat(shop, "Dorota");
  await send(shop, "Hello again");
  await expect(bubbles(shop)).toHaveText(["Hello again"]);
});

test("the widget reconnects, and stores a message once although its response was lost", async ({
  stack,
  open,
}) => {
  const shop = await open(stack.shopUrl);
  await shop.context().setOffline(true);
  await openWidget(shop);
  await expect(shop.getByText("No connection")).toBeVisible();
  await audit(shop, "widget-offline");
  await shop.context().setOffline(false);
  await startChat(shop, "Emil");
  // The SDK retries, so every response is lost until it gives up.
  await shop.route("**/AppendMessage", (route) => route.fetch().then(() => route.abort()));
  await send(shop, "Found by its request id");
  await expect(shop.getByText("Sending")).toHaveCount(0);
  await shop.route("**/GetMessage", (route) => route.abort());
  await submit(shop, "Only once, please");
  await expect(shop.getByRole("alert")).toContainText("may not have been sent");
  await audit(shop, "widget-unsent");
  await expect(bubbles(shop)).toHaveText(["Found by its request id"]);
  await shop.unroute("**/AppendMessage");
  await button(shop, "Send again").click();
  await send(shop, "Thank you");
  await expect(bubbles(shop)).toHaveText(["Found by its request id", "Only once, please", "Thank you"]);
});

test("a message that the closing overtakes is shown as unsent", async ({ stack, open }) => {
  const shop = await open(stack.shopUrl);
  const chatId = await meet(shop, await open(stack.deskUrl("Alex")), "Edda");
  await shop.route("**/AppendMessage", async (route) => {
    await stack.eunoe("conversation", "close", "--id", chatId);
    await route.continue();
  });
  await submit(shop, "One more thing");
  await expect(shop.getByText("This chat has ended")).toBeVisible();
  await expect(shop.getByRole("alert")).toContainText("One more thing");
  await button(shop, "Discard").click();
  await expect(shop.getByRole("alert")).toHaveCount(0);
});

test("a redaction and the end of a chat reach both screens", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Fatima");
  await send(shop, "My password is earlgrey");
  await expect(bubbles(desk)).toHaveCount(1);
  await stack.eunoe("redact", "--id", chatId, "--seq", "1", "--reason", "sensitive");
  await stack.eunoe("conversation", "close", "--id", chatId);
  await expect(shop.getByText("This chat has ended")).toBeVisible();
  await expect(desk.getByText("This chat is closed")).toBeVisible();
  for (const page of [shop, desk]) {
    await expect(bubbles(page)).toHaveText(["This message was removed."]);
    await expect(page.locator("body")).not.toContainText("earlgrey");
  }
  await audit(shop, "widget-closed");
  await audit(desk, "desk-closed");
  await button(shop, "Start a new chat").click();
  expect(await startChat(shop, "Fatima")).not.toBe(chatId);
});

test("a visitor rates the last answer of a closed chat, and takes that back", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Rosa");
  await send(desk, "It ships today");
  await expect(bubbles(shop)).toHaveText(["It ships today"]);
  await stack.eunoe("conversation", "close", "--id", chatId);
  const choice = shop.getByRole("button", { name: "Not helpful" });
  await choice.click();
  await expect(choice).toHaveAttribute("aria-pressed", "true");
  await audit(shop, "widget-rated");
  await expect(desk.getByText("Rated: Not helpful")).toBeVisible({ timeout: 30_000 });
  await choice.click();
  await expect(choice).toHaveAttribute("aria-pressed", "false");
  await expect(bubbles(shop)).toHaveText(["It ships today"]);
});

test("an agent closes a chat, and the visitor starts a new one", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Lena");
  await send(shop, "That is all");
  await button(desk, "Close chat").click();
  await audit(desk, "desk-close");
  await button(confirmation(desk), "Close chat").click();
  await expect(desk.getByText("This chat is closed")).toBeVisible();
  await expect(inboxEntry(desk, "Lena")).toContainText("Closed");
  await button(shop, "Start a new chat").click();
  expect(await startChat(shop, "Lena")).not.toBe(chatId);
  await send(shop, "One more thing");
  await expect(bubbles(shop)).toHaveText(["One more thing"]);
  await expect(inboxEntry(desk, "Lena")).toContainText(["One more thing", "That is all"]);
});

test("the closed widget and the page's title count the unread replies", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  await meet(shop, desk, "Milan");
  await send(desk, "Seen");
  await expect(bubbles(shop)).toHaveText(["Seen"]);
  await button(shop, "Close chat").click();
  await addNote(desk, "Not a reply");
  await send(desk, "First");
  await send(desk, "Second");
  await expect(shop.locator(".bubble")).toHaveCount(3);
  await expect(shop).toHaveTitle("(2) Example Tea Shop");
  await audit(shop, "shop-unread");
  await button(shop, "Chat with us 2 unread").click();
  await expect(shop).toHaveTitle("Example Tea Shop");
  await button(shop, "Close chat").click();
  await expect(button(shop, "Chat with us")).toBeVisible();
});

test("a card number is masked on both screens", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  await meet(shop, desk, "Nora");
  await submit(shop, "My card is 4111 1111 1111 1111");
  for (const page of [shop, desk]) {
    await expect(bubbles(page)).toContainText(["My card is"]);
    await expect(page.locator("body")).not.toContainText("4111 1111");
  }
});

test("a restricted visitor's chat leaves the desk, and they can still download it", async ({
  stack,
  open,
}) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Goran");
  await send(shop, "That address is wrong");
  await expect(bubbles(desk)).toHaveCount(1);
  const [chat] = await stack.eunoe<{ participants: { subject: string }[] }>(
    "conversation",
    "show",
    "--id",
    chatId,
  );
  await stack.eunoe("subject", "restrict", chat.participants[0].subject);
  await expect(desk.locator("body")).not.toContainText(/address is wrong|Goran/);

  await shop.reload();
  await openWidget(shop);
  await button(shop, "Privacy").click();
  const data = await download(button(shop, "Download my data"));
  expect(data.buffer.toString()).toContain("That address is wrong");
});

test("a visitor on a phone needs only a keyboard", async ({ stack, open }) => {
  const shop = await open(stack.shopUrl);
  await shop.setViewportSize(PHONE);
  const press = async (...keys: string[]) => {
    for (const key of keys) await shop.keyboard.press(key);
  };
  await press("Tab", "Enter");
  await expect(shop.getByRole("heading", { name: "Before we start" })).toBeFocused();
  await press("Tab", "Tab", "Space", "Tab", "Enter");
  await expect(shop.getByRole("textbox", { name: "Message" })).toBeFocused();
  await press("H", "Shift+Enter", "i", "Enter");
  await expect(bubbles(shop)).toHaveText([/^H\ni$/]);

  await press("Shift+Tab", "Shift+Tab", "Shift+Tab");
  await expect(button(shop, "Edit")).toBeFocused();
  await press("Shift+Tab", "Shift+Tab", "Shift+Tab", "Enter");
  await expect(shop.getByRole("heading", { name: "Your privacy" })).toBeFocused();
  await press("Tab", "Tab", "Tab", "Enter");
  await expect(button(confirmation(shop), "Cancel")).toBeFocused();
  await press("Escape");
  await expect(button(shop, "Erase my data")).toBeFocused();
  await press("Escape");
  await expect(button(shop, "Chat with us")).toBeFocused();
});

test("the desk shows nothing without an agent's key", async ({ stack, open }) => {
  const desk = await open(stack.deskUrl("Alex").replace(/#.*/, ""));
  await expect(desk.getByText("You are not signed in")).toBeVisible();
  await audit(desk, "desk-signed-out");
  await desk.goto(stack.deskUrl("Alex"));
  await expect(desk.getByText("Signed in as Alex")).toBeVisible();
  expect(desk.url()).not.toContain("#");
});
