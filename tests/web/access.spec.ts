// What a visitor cannot do: inject HTML, read what is not theirs, or act as another person.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";

import { byId, type Client, connect, newRequestId, readContext, text, textOf, visitor } from "@eunoe/client";
import { connect as connectAsBrowser } from "@eunoe/client/browser";
import type { Page } from "@playwright/test";

import { audit, expect, test } from "./support/fixtures.js";
import { addNote, attach, bubbles, button, download, inboxEntry, meet } from "./support/people.js";
import { openWidget, search, send, startChat } from "./support/people.js";
import { type Stack, TENANT } from "./support/stack.js";

const purpose = "support";

async function post(site: string, name: string, key: string, body: unknown, headers = {}) {
  const response = await fetch(new URL(`/api/${name}`, site), {
    method: "POST",
    headers: { authorization: `Bearer ${key}`, "content-type": "application/json", ...headers },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });
  return { status: response.status, ...((await response.json()) as { token: string; subject: string }) };
}

async function keyOf(shop: Page) {
  return (await shop.evaluate(() => localStorage.getItem("live-chat-key")))!;
}

/** Clients with only a token: one that calls the nodes directly, and one that uses the shop's gateway. */
async function clientsFor(stack: Stack, token: string): Promise<Client[]> {
  const options = { ...(await readContext({ path: stack.context, token })), tenant: TENANT, token };
  const relayed: typeof fetch = (url, init) =>
    fetch((url as string).replace("https://", `${stack.shopUrl}nodes/`), init);
  return [await connect(options), connectAsBrowser({ ...options, fetch: relayed })];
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
  const { token, subject } = await post(stack.shopUrl, "session", await keyOf(own), {});
  const { subject: otherSubject } = await post(stack.shopUrl, "session", await keyOf(other), {});

  for (const client of await clientsFor(stack, token)) {
    const { chat, desk, subjects, erasures } = client;
    const refused = (call: Promise<unknown>, code: string) =>
      expect(call).rejects.toMatchObject({ code, fromNode: true });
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
    const message = { conversationId: chatId, author: visitor(subject), purpose, parts: [text("Hello")] };
    await refused(chat.append(message), "PERMISSION_DENIED");
    client.close();
  }
});

test("the back end lets no visitor act as another visitor or an agent", async ({ stack, open }) => {
  const [shop, desk] = [await open(stack.shopUrl), await open(stack.deskUrl("Alex"))];
  const chatId = await meet(shop, desk, "Karl");
  const [key, otherKey] = [await keyOf(shop), newRequestId()];
  const samKey = new URL(stack.deskUrl("Sam")).hash.slice(1);
  const [shopUrl, deskUrl] = [stack.shopUrl, stack.deskUrl("Sam")];
  const ids = { requestId: newRequestId(), chatId };
  const message = { ...ids, text: "Forged" };
  const cases: [string, string, string, object, number, string][] = [
    [shopUrl, "sendMessage", otherKey, message, 404, "NOT_A_PARTICIPANT"],
    [shopUrl, "sendMessage", key, { ...message, isNote: true }, 403, "NOT_AN_AGENT"],
    [shopUrl, "sendMessage", key, { ...message, author: "agent/alex" }, 400, "BAD_REQUEST"],
    [shopUrl, "handOver", key, { ...ids, to: "agent/sam" }, 404, "UNKNOWN_ROUTE"],
    [shopUrl, "startChat", otherKey, { requestId: ids.requestId, name: "" }, 409, "CONSENT_REQUIRED"],
    [shopUrl, "session", "agent/alex", {}, 401, "NO_KEY"],
    [deskUrl, "session", key, {}, 401, "UNKNOWN_KEY"],
    [deskUrl, "sendMessage", samKey, message, 404, "NOT_A_PARTICIPANT"],
    [deskUrl, "handOver", samKey, { ...ids, to: "agent/alex" }, 404, "NOT_A_PARTICIPANT"],
  ];
  for (const [site, name, caller, body, status, reason] of cases) {
    expect(await post(site, name, caller, body), `${name}: ${reason}`).toMatchObject({ status, reason });
  }
  const { subject } = await post(shopUrl, "session", key, {});
  expect((await post(shopUrl, "session", otherKey, { subject })).subject).not.toBe(subject);

  await send(shop, "Genuine");
  await expect(bubbles(desk)).toHaveText(["Genuine"]);
  await expect(button(desk, "Hand over")).toBeVisible();
});

test("the back end refuses other sites and bad input", async ({ stack }) => {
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

  const ids = { requestId: newRequestId(), chatId: newRequestId() };
  const file = (bytes: number) => ({
    name: "a",
    contentType: "a/b",
    content: randomBytes(bytes).toString("base64"),
  });
  const bodies: [unknown, number, string][] = [
    ["{", 400, "cannot be parsed"],
    [{ ...ids, text: " " }, 400, "needs a text or a file"],
    [{ ...ids, text: "x".repeat(4_001) }, 400, "text: "],
    [{ ...ids, text: "", file: file(5_000_001) }, 400, "the file is too large"],
    [{ ...ids, text: "", file: file(6_000_000) }, 413, "too large"],
  ];
  for (const [body, status, cause] of bodies) {
    const expected = { status, message: expect.stringContaining(cause) };
    expect(await post(stack.shopUrl, "sendMessage", key, body)).toMatchObject(expected);
  }

  // The gateway reaches only the cluster's nodes, and adds no credential of its own.
  const relay = (node: string) =>
    fetch(`${stack.shopUrl}nodes/${node}/eunoe.desk.v1.DeskService/ListInbox`, {
      method: "POST",
      headers: { "content-type": "application/grpc-web+proto" },
      body: new Uint8Array(5),
    });
  expect((await relay(new URL(stack.consoleUrl).host)).status).toBe(404);
  const { endpoints } = await readContext({ path: stack.context });
  expect((await relay(endpoints[0])).headers.get("grpc-status")).toBe("16");
});
