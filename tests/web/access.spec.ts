// What a visitor cannot do: inject HTML, read what is not theirs, or act as another person.
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";

import { agent, byId, type Client, connect, newRequestId, readContext } from "@eunoe/client";
import { text, textOf, visitor } from "@eunoe/client";
import { connect as connectAsBrowser } from "@eunoe/client/browser";
import type { Page } from "@playwright/test";

import { audit, expect, test } from "./support/fixtures.js";
import { addNote, attach, bubbles, button, confirmation, download, inboxEntry, meet } from "./support/people.js";
import { openWidget, search, send, startChat } from "./support/people.js";
import { type Stack, TENANT } from "./support/stack.js";

const purpose = "support";

async function post(site: string, name: string, key: string, body: unknown, headers = {}) {
  const response = await fetch(new URL(`/api/${name}`, site), {
    method: "POST",
    headers: { authorization: `Bearer ${key}`, "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
  return { status: response.status, ...((await response.json()) as { token: string; subject: string }) };
}

async function keyOf(shop: Page) {
  return (await shop.evaluate(() => localStorage.getItem("live-chat-key")))!;
}

/** Clients with only a token: one that uses gRPC, and one that calls the nodes as the pages do. */
async function clientsFor(stack: Stack, token: string): Promise<Client[]> {
  const options = { ...(await readContext({ path: stack.context, token })), tenant: TENANT };
  return [await connect(options), connectAsBrowser({ tenant: TENANT, token, endpoints: await stack.nodeUrls() })];
}

function refused(call: Promise<unknown>, code: string, reason?: string) {
  return expect(call).rejects.toMatchObject({ code, fromNode: true, ...(reason && { reason }) });
}

test("HTML in a message, a name and a file name stays text", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const name = `<img src=x onerror="alert(1)"><marquee>Hanna`;
  const message = `<script>alert(2)</script><marquee>&amp; ${"markup".repeat(30)} </div>`;
  const file = `<img src=x onerror=alert(3)><marquee>.html`;
  await meet(shop, desk, name);
  await attach(shop, file, Buffer.from("<script>alert(4)</script>"), "text/html");
  await send(shop, message);
  await expect(inboxEntry(desk, name)).toContainText("<script>alert(2)</script>");
  await expect(desk.getByRole("heading", { name })).toBeVisible();
  await expect(await search(desk, "marquee")).toContainText([`${message} ${file}`]);
  for (const page of [shop, desk]) {
    await expect(bubbles(page).locator("p")).toHaveText([message]);
    const saved = await download(page.getByRole("log").getByRole("button", { name: file }));
    expect(saved.buffer.toString()).toBe("<script>alert(4)</script>");
    expect(page.context().pages()).toHaveLength(1);
    await expect(page.locator("body").locator("img, script, marquee")).toHaveCount(0);
  }
  await audit(shop, "widget-markup");
  await audit(desk, "desk-markup");
});

test("only http and https addresses become links", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  await meet(shop, desk, "Olga");
  const links = ["https://shop.example/a?b=1&c=2", "http://shop.example/b", "https://shop.example/c"];
  const others = "javascript:alert(1) data:text/html,x ftp://shop.example https://shop.example@other.example http://[x";
  const message = `See ${links[0]}, (${links[1]}). ${links[2]}"onclick="alert(2) ${others}`;
  await send(shop, message);
  for (const page of [shop, desk]) {
    await expect(bubbles(page)).toHaveText([message]);
    await expect(bubbles(page).locator("a")).toHaveText(links);
    for (const name of links) {
      await expect(page.getByRole("link", { name })).toHaveAttribute("href", name);
      await expect(page.getByRole("link", { name })).toHaveAttribute("rel", "noopener noreferrer");
    }
  }
  await audit(shop, "widget-links");
});

test("only a raster image has a preview, and an erasure removes it", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  await meet(shop, desk, "Piet");
  const svg = Buffer.from('<svg xmlns="http://www.w3.org/2000/svg" onload="alert(1)" width="9" height="9"/>');
  const png = await shop.screenshot({ clip: { x: 0, y: 0, width: 300, height: 200 } });
  const files = [
    ["drawing.svg", svg, "image/svg+xml"],
    ["disguised.png", svg, "image/png"],
    ["photo.png", png, "image/png"],
  ] as const;
  for (const [name, content, type] of files) {
    await attach(shop, name, content, type);
    await send(shop, `Here is ${name}`);
  }
  for (const page of [shop, desk]) {
    await expect(page.getByAltText("Preview of photo.png")).toHaveJSProperty("naturalWidth", 300);
    await expect(page.locator(".picture")).toHaveCount(1);
  }
  await audit(shop, "widget-picture");

  const url = (await desk.locator("img").getAttribute("src"))!;
  const loads = () =>
    desk.evaluate(async (src) => {
      // The fragment bypasses the page's cache of decoded images.
      const image = Object.assign(new Image(), { src: `${src}#${Math.random()}` });
      return new Promise((resolve) => (image.onload = image.onerror = () => resolve(image.naturalWidth > 0)));
    }, url);
  expect(await loads()).toBe(true);
  await button(shop, "Privacy").click();
  await button(shop, "Erase my data").click();
  await button(confirmation(shop), "Erase").click();
  await expect(desk.locator("img")).toHaveCount(0);
  await expect.poll(loads).toBe(false);
});

test("Eunoe refuses a visitor's token another chat and the private notes", async ({ stack, open }) => {
  const [own, other, desk] = await Promise.all(
    [stack.shopUrl, stack.shopUrl, stack.deskUrl("Alex")].map(open),
  );
  await openWidget(other);
  const otherChat = byId(await startChat(other, "Ivo"));
  await send(other, "Jasmine for Ivo");
  const chatId = await meet(own, desk, "Jana");
  await send(own, "Jasmine for Jana");
  await attach(desk, "rating.pdf", Buffer.from("internal"));
  await addNote(desk, "Jasmine note");

  const conversation = byId(chatId);
  const platform = await connect({ ...(await readContext({ path: stack.context })), tenant: TENANT });
  const [, note] = (await platform.chat.listMessages({ conversation, purpose })).messages;
  platform.close();
  const attachmentId = (note.parts[1].content.value as { id: string }).id;
  const { token } = await post(stack.shopUrl, "session", await keyOf(own), {});
  const { subject: otherSubject } = await post(stack.shopUrl, "session", await keyOf(other), {});

  for (const client of await clientsFor(stack, token)) {
    const { chat, desk, subjects, erasures } = client;
    expect((await chat.listMessages({ conversation, purpose })).messages.map(textOf)).toEqual([
      "Jasmine for Jana",
    ]);
    const { hits } = await desk.searchMessages({ query: "jasmine", purpose });
    expect(hits.map(({ message }) => textOf(message!))).toEqual(["Jasmine for Jana"]);

    await refused(
      chat.getMessage({ conversation, purpose, message: { case: "messageId", value: note.id } }),
      "NOT_FOUND",
    );
    await refused(chat.download({ conversation, purpose, attachmentId }).next(), "NOT_FOUND");
    await refused(chat.listMessages({ conversation: otherChat, purpose }), "NOT_FOUND");
    const tail = await chat.tail({
      conversation: otherChat,
      purpose,
      start: { case: "afterSeq", value: 0n },
    });
    await refused(tail.next(), "NOT_FOUND");
    await refused(desk.listInbox({ filter: { purpose } }), "PERMISSION_DENIED");
    await refused(subjects.exportSubject({ subject: otherSubject }).next(), "PERMISSION_DENIED");
    await refused(
      erasures.request({ target: { case: "subject", value: otherSubject }, reason: 1 }),
      "PERMISSION_DENIED",
    );
    client.close();
  }
});

test("no token lets its person act as another visitor or an agent", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Karl");
  const [key, otherKey] = [await keyOf(shop), newRequestId()];
  const samKey = new URL(stack.deskUrl("Sam")).hash.slice(1);
  const [shopUrl, deskUrl] = [stack.shopUrl, stack.deskUrl("Sam")];
  expect(await post(shopUrl, "session", "agent/alex", {})).toMatchObject({ status: 401, reason: "NO_KEY" });
  expect(await post(deskUrl, "session", key, {})).toMatchObject({ status: 401, reason: "UNKNOWN_KEY" });
  const own = await post(shopUrl, "session", key, {});
  const other = await post(shopUrl, "session", otherKey, { subject: own.subject, role: "platform" });
  expect(other.subject).not.toBe(own.subject);
  const sam = await post(deskUrl, "session", samKey, {});

  const message = { conversationId: chatId, purpose, parts: [text("Forged")] };
  const named = { conversation: byId(chatId), purpose };
  const handOver = { ...named, assignee: "agent/sam", removePrevious: true };
  const event = { content: { case: "data" as const, value: { contentType: "application/vnd.eunoe.event" } } };
  for (const client of await clientsFor(stack, own.token)) {
    const { chat, desk } = client;
    await refused(chat.append({ ...message, author: agent("agent/alex") }), "PERMISSION_DENIED", "SUBJECT");
    await refused(chat.append({ ...message, author: visitor(other.subject) }), "PERMISSION_DENIED", "SUBJECT");
    await refused(chat.append({ ...message, private: true }), "PERMISSION_DENIED");
    await refused(chat.append({ ...message, parts: [event] }), "PERMISSION_DENIED", "NOT_WITH_TOKEN");
    await refused(desk.assignConversation(handOver), "PERMISSION_DENIED", "ROLE");
    client.close();
  }
  for (const client of await clientsFor(stack, other.token)) {
    await refused(client.chat.create({ purposes: [purpose] }), "FAILED_PRECONDITION", "CONSENT_REQUIRED");
    client.close();
  }
  for (const client of [...(await clientsFor(stack, other.token)), ...(await clientsFor(stack, sam.token))]) {
    await refused(client.chat.append(message), "NOT_FOUND");
    await refused(client.chat.upload({ conversationId: chatId, purpose }, new Uint8Array(1)), "NOT_FOUND");
    await refused(client.chat.closeConversation(named), "NOT_FOUND");
    client.close();
  }
  for (const client of await clientsFor(stack, sam.token)) {
    await refused(client.desk.assignConversation(handOver), "NOT_FOUND");
    client.close();
  }

  await send(shop, "Genuine");
  await expect(bubbles(desk)).toHaveText(["Genuine"]);
  await expect(button(desk, "Hand over")).toBeVisible();
});

test("the back end refuses other sites, and a node refuses a page without a token", async ({ stack }) => {
  const key = newRequestId();
  for (const site of [stack.shopUrl, stack.deskUrl("Alex")]) {
    for (const origin of ["https://other.example", "null", new URL(stack.consoleUrl).origin]) {
      expect(await post(site, "session", key, {}, { origin })).toMatchObject({
        status: 403,
        reason: "FOREIGN_ORIGIN",
      });
    }
    const [response] = (await once(get(site, { headers: { host: "other.example" } }), "response")) as [
      IncomingMessage,
    ];
    expect(response.resume().statusCode).toBe(403);
  }

  const [node] = await stack.nodeUrls();
  const anonymous = await fetch(`${node}/eunoe.desk.v1.DeskService/ListInbox`, {
    method: "POST",
    headers: { "content-type": "application/grpc-web+proto" },
    body: new Uint8Array(5),
  });
  expect(anonymous.headers.get("grpc-status")).toBe("16");
});
