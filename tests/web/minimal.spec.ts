// examples/minimal-chat and docs/operations/nginx.md, in Chromium against three nodes.
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import * as sdk from "@eunoe/client";
import { expect, type Page, test } from "@playwright/test";

import { codeBlock, EXAMPLE, MinimalStack, run } from "./minimal-stack.js";

const [tenant, purpose] = ["shop", "support"];
const stack = new MinimalStack();
let agent: sdk.Client;

// The browser does not know the test's certificate for nginx. nginx does verify the nodes'.
test.use({ ignoreHTTPSErrors: true });
test.beforeAll(async () => {
  await stack.start();
  const sign = sdk.devTokenSigner({ tenant, path: stack.context });
  const token = () => sign({ role: "agent", subject: "agent/alex" });
  agent = await sdk.connect({ ...(await sdk.readContext({ path: stack.context, token })), tenant });
});
test.afterAll(async () => {
  agent?.close();
  await stack.stop();
});

async function send(page: Page, text: string) {
  await page.getByLabel("Message").fill(text);
  await page.getByLabel("Message").press("Enter");
}

/** Opens the page's conversation as the agent. */
async function deskOf(page: Page) {
  const id = await page.evaluate(async (module) => {
    const { connect } = (await import(module)) as typeof import("@eunoe/client/browser");
    const endpoints = (await (await fetch("endpoints.json")).json()) as string[];
    const token = await (await fetch("token", { method: "POST" })).text();
    const client = connect({ endpoints, tenant: "shop", token });
    return (await client.conversation({ purpose: "support", current: true })).id;
  }, "/eunoe.js");
  return agent.conversation({ purpose, id });
}

test("the script has at most 20 lines, and the token endpoint at most 15", async () => {
  const scripts = (await readFile(join(EXAMPLE, "index.html"), "utf8")).split(/<\/?script.*>/);
  expect(scripts).toHaveLength(3);
  const endpoint = await readFile(join(EXAMPLE, "token.js"), "utf8");
  for (const [code, most] of [[scripts[1], 20], [endpoint, 15]] as const) {
    const lines = code.trim().split("\n");
    expect(lines.length).toBeLessThanOrEqual(most);
    expect(lines.filter((line) => line.length > 110)).toEqual([]);
  }
});

test("a visitor keeps their chat, a page load has none, and the README's agent answers each", async ({ browser }) => {
  const pages = [await browser.newPage(), await browser.newPage()];
  const onlooker = await browser.newPage();
  await onlooker.goto(stack.url);
  await expect(onlooker.getByLabel("Message")).toBeVisible();
  await onlooker.close();
  for (const [n, page] of pages.entries()) {
    await page.goto(stack.url);
    await send(page, `<b>${n}</b>`);
    await expect(page.getByRole("listitem")).toHaveText([`visitor: <b>${n}</b>`]);
    await page.reload();
  }
  const inbox = async () => (await agent.desk.listInbox({ filter: { purpose } })).entries;
  await expect.poll(inbox).toHaveLength(2);
  const script = await codeBlock(join(EXAMPLE, "README.md"), "js");
  await run(process.execPath, ["--input-type=module", "--eval", script], { cwd: EXAMPLE, env: stack.env });
  for (const [n, page] of pages.entries()) {
    await expect(page.getByRole("listitem")).toHaveText([`visitor: <b>${n}</b>`, "agent: How can I help?"]);
    await page.close();
  }
});

for (const route of ["directly", "through nginx"]) {
  test(`a chat ${route} loses and repeats nothing while the leader, then each other node is killed`, async ({ page }) => {
    await page.goto(route === "directly" ? stack.url : await stack.nginx());
    await send(page, "0");
    const desk = await deskOf(page);
    const [seen, written, answers] = [[] as string[], ["0"], [] as string[]];
    const line = ({ author, text }: sdk.PlainMessage) => `${author.kind}: ${text}`;
    desk.on("message", (message) => seen.push(line(message)));
    const items = page.getByRole("listitem");
    const leader = await stack.leaderOf(desk.id);
    // One of the nodes serves the page's tail.
    for (const node of new Set([leader, 1, 2, 3])) {
      const acks = [];
      for (let n = 0; n < 6; n++) {
        const text = `${node}.${n}`;
        written.push(text);
        answers.push(text);
        await send(page, text);
        acks.push(desk.send(text));
        if (n === 2) await stack.kill(node);
      }
      await Promise.all(acks);
      await expect(items).toHaveCount(written.length + answers.length);
      await stack.restart(node);
    }
    const history = await desk.history();
    const by = (kind: string) => history.filter(({ author }) => author.kind === kind).map(({ text }) => text);
    expect([by("visitor"), by("agent")]).toEqual([written, answers]);
    await expect(items).toHaveText(history.map(line));
    await expect.poll(() => seen).toEqual(history.map(line));
    await expect(page.getByRole("alert")).toBeEmpty();
    desk.stop();
    await page.reload();
    await expect(items).toHaveText(history.map(line));
  });
}

test("nginx passes a large upload, and the SDK names the refusal at nginx's default limit", async ({ page }) => {
  for (const [limit, expected] of [["65m", "stored"], ["1m", "PROXY_BODY_LIMIT no_effect false"]]) {
    await page.goto(await stack.nginx({ "client_max_body_size 65m": `client_max_body_size ${limit}` }));
    await expect(page.getByLabel("Message")).toBeVisible();
    let attempts = 0;
    page.on("request", (request) => (attempts += Number(request.url().endsWith("PutAttachment"))));
    const result = await page.evaluate(async ([module, conversationId]) => {
      const { connect } = (await import(module)) as typeof import("@eunoe/client/browser");
      const token = await (await fetch("token", { method: "POST" })).text();
      const { chat } = connect({ endpoints: [location.origin], tenant: "shop", token });
      return chat.upload({ conversationId, purpose: "support" }, new Uint8Array(2_000_000)).then(
        () => "stored",
        ({ reason, outcome, retryable }: sdk.EunoeError) => `${reason} ${outcome} ${retryable}`,
      );
    }, ["/eunoe.js", (await deskOf(page)).id]);
    expect(result).toBe(expected);
    if (limit === "1m") expect(attempts).toBe(1);
  }
});

test("nginx refuses nodes whose certificates have another name", async ({ request }) => {
  const call = async (url: string) => (await request.post(`${url}eunoe.chat.v1.ChatService/Typing`, { data: {} })).status();
  expect(await call(await stack.nginx())).toBe(401);
  expect(await call(await stack.nginx({ "eunoe.example": "other.example" }))).toBe(502);
});
