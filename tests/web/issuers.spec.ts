// One cluster trusts the shop's back end for visitors, and the company's provider for staff.
import { setTimeout as sleep } from "node:timers/promises";

import { readContext } from "@eunoe/client";
import type { Page } from "@playwright/test";

import { card, cardRows, downloadAnswer, find, follow, inspect, link, openCase } from "./support/console.js";
import { closeCase, confirmErasure, confirmIdentity, recordRequest } from "./support/console.js";
import { audit, expect } from "./support/fixtures.js";
import type { Issuer } from "./support/issuer.js";
import { recipe } from "./support/products.js";
import { SHOP_TENANT, Tenant, test } from "./support/office.js";
import { button, openWidget, send, startChat } from "./support/people.js";

const SHORT_S = 6;

/** Nodes allow this issuer no leeway, so they refuse each of its tokens afterwards. */
function untilAllExpired(issuer: Issuer) {
  return sleep(Math.max(0, (issuer.issued.at(-1)!.exp + 2) * 1_000 - Date.now()));
}

async function enter(page: Page, account: string) {
  await follow(link(page, "Sign in"));
  await page.getByLabel("Account").fill(account);
  await follow(button(page, "Continue"));
}

test.afterEach(({ office }) => {
  office.issuer.tokenSeconds = 3_600;
});

test("a visitor asks for erasure, and a DPO answers across the expiry of their token", async ({ office, signIn, browse }) => {
  const { endpoints } = await readContext({ path: office.file("cluster/context.toml") });
  const nodes = endpoints.map((address) => `http://${address}`);
  const shop = await browse(await office.startShop(SHOP_TENANT), "en-GB", nodes);
  await openWidget(shop);
  const chatId = await startChat(shop, "Greta");
  await send(shop, "Please erase my data. I am greta@example.org");
  await audit(shop, "issuers-visitor");
  const token = await office.eunoe(SHOP_TENANT, "dev token --role dpo --subject x --dir", office.file("cluster"));
  const forged = await shop.request.post(`${nodes[0]}/eunoe.rights.v1.CaseService/ListCases`, {
    headers: { authorization: `Bearer ${token.trim()}` },
    data: { tenant: SHOP_TENANT },
  });
  expect(await forged.json()).toMatchObject({ reason: "TOKEN_ISSUER" });

  office.issuer.tokenSeconds = SHORT_S;
  const dana = new Tenant(office, SHOP_TENANT).account("dpo", "Dana");
  const page = await signIn(dana);
  await find(page, "greta@example.org");
  await follow(button(page, "Open"));
  await page.getByLabel("Your file number").fill("DSR-2027-1");
  await untilAllExpired(office.issuer);
  await recordRequest(page);
  await confirmIdentity(page);
  await follow(link(page, "Erase…"));
  await inspect(page, "issuers-erase");
  await untilAllExpired(office.issuer);
  // Concurrent requests must not use one refresh token twice.
  const pages = await Promise.all([1, 2, 3, 4].map(() => page.request.get(`${office.url}cases`)));
  expect(pages.map((it) => it.status())).toEqual([200, 200, 200, 200]);
  await confirmErasure(page);
  await expect(card(page, "Erasure")).toContainText(/Verified The receipt is valid/);
  await closeCase(page);
  await inspect(page, "issuers-closed");
  await expect(cardRows(page, "History")).toHaveText(Array<RegExp>(4).fill(new RegExp(dana.sub)));
  const { letter, files } = await downloadAnswer(page);
  const saved = (extension: string) => {
    const name = Object.keys(files).find((it) => it.endsWith(extension))!;
    return { name, buffer: Buffer.from(files[name]) };
  };
  expect(await office.verify(saved("-receipt"), saved("-ticket"))).toContain('"visitor/');
  expect(await office.eunoe(SHOP_TENANT, "read --id", chatId)).toMatch(/visitor: \[ERASED\]\n$/);
  await shop.goto("about:blank");
  await shop.setContent(letter);
  await expect(shop.locator("main")).toContainText(/DSR-2027-1.*reference visitor\/.*Your data is erased/s);
  await audit(shop, "issuers-letter");
});

test("a user whose session has ended at the provider signs in again, and gets their page", async ({ office, signIn }) => {
  const shop = await office.tenant("returning");
  await shop.addPerson("anna", "anna@example.org");
  office.issuer.tokenSeconds = SHORT_S;
  const dana = shop.account("dpo", "Dana");
  const page = await signIn(dana);
  const caseUrl = await openCase(page, "anna@example.org");
  office.issuer.accounts.delete(dana.sub);
  await untilAllExpired(office.issuer);
  await closeCase(page, "Refused", "The request is excessive.");
  await expect(page.getByText("Your sign-in has ended, so nothing was changed")).toBeVisible();
  await inspect(page, "issuers-ended");

  shop.account("dpo", "Dana");
  await follow(link(page, "Sign in"));
  await expect(page).toHaveURL(caseUrl);
  await expect(button(page, "Close the case")).toBeVisible();
  await page.context().clearCookies();
  await page.goto(`${office.url}cases?closed`);
  await enter(page, dana.sub);
  await expect(page).toHaveURL(`${office.url}cases?closed`);
});

test("a token that nodes reject or that names no person signs no user in", async ({ office, browse }) => {
  const shop = await office.tenant("refused");
  for (const [account, cause] of [
    [shop.account("intern", "Ida"), "role claim must name exactly one known role"],
    [shop.account("dpo", ""), "no record would show who acted"],
  ] as const) {
    const page = await browse(office.url);
    await enter(page, account.sub);
    await expect(page.getByText(cause)).toBeVisible();
    expect((await page.request.get(`${office.url}cases`)).status()).toBe(403);
  }
});

test("the manual's recipes work with the claims that their products document", async ({ office, browse }) => {
  const shop = await office.tenant("acme");
  await shop.addPerson("anna", "anna@example.org");
  const attempt = async (product: string, role: string, options?: string[]) => {
    const issuer = office.products.get(product)!;
    const url = await office.startConsole(issuer, ...(options ?? recipe(product, issuer.url).scopes));
    issuer.register([url]);
    issuer.accounts.set("id-7", { sub: "id-7", name: "Dana", role, tenant: "" });
    issuer.tokenSeconds = SHORT_S;
    const page = await browse(url);
    await enter(page, "id-7");
    return { page, issuer };
  };
  // The last provider does not grant its scope, and so refuses it in a refresh.
  for (const [product, ...options] of [["Keycloak"], ["Entra ID"], ["Keycloak", "--oidc-scope", "offline_access"]]) {
    const { page, issuer } = await attempt(product, "dpo", options.length > 0 ? options : undefined);
    await expect(page.locator(".caller")).toHaveText("TenantacmeCredentialDana");
    await untilAllExpired(issuer);
    await openCase(page, "anna@example.org");
    await expect(cardRows(page, "History").last()).toContainText("id-7");
  }
  for (const [product, role, options, cause] of [
    ["Keycloak", "platform", [], "not among its issuer's"],
    ["Entra ID", "dpo", [], "does not include its issuer's"],
    ["Google", "dpo", [], "--oidc-id-token"],
    ["Google", "dpo", ["--oidc-id-token"], "role claim must name exactly one known role"],
  ] as const) {
    const { page } = await attempt(product, role, [...options]);
    await expect(page.getByText(cause)).toBeVisible();
    await inspect(page, "issuers-refused");
  }
});
