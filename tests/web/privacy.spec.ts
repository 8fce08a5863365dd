// The privacy page that a person gets by a link from their case.
import { unpack } from "./support/archive.js";
import { card, cardRows, createLink, follow, formToken, HTML, inspect, link, openCase } from "./support/console.js";
import { confirmIdentity } from "./support/console.js";
import { downloadAnswer, post, SECRET } from "./support/console.js";
import { expect } from "./support/fixtures.js";
import { test } from "./support/office.js";
import { button, download } from "./support/people.js";

const LANGUAGES = [
  ["Deutsch", "de", "Ihr Datenschutz", "Meine Daten herunterladen", "von einem Sprachmodell"],
  ["Français", "fr", "Votre vie privée", "Télécharger mes données", "par un modèle de langage"],
  ["English", "en", "Your privacy", "Download my data", "Who read your data"],
];

test("a person reads, exports, withdraws, objects, erases and verifies", async ({ office, signIn, browse }) => {
  const shop = await office.tenant("own");
  await shop.addPerson("anna", "anna@example.org", HTML);
  await shop.consentToMarketing("anna");
  expect(await shop.serves("anna")).toBe(true);
  const dpo = await signIn(shop.account("dpo", "Dana"));
  await openCase(dpo, "anna@example.org");
  const url = await createLink(dpo);
  await inspect(dpo, "privacy-link");

  const page = await browse(url);
  await expect(card(page, "Privacy notice")).toContainText(/We store this chat.*Example Tea Shop GmbH/s);
  await expect(page.getByText("stored under the reference anna.")).toBeVisible();
  const reads = cardRows(page, "Who read your data");
  await expect(reads.filter({ hasText: "A conversation was read" })).toContainText(["The company's software"]);
  await expect(reads.filter({ hasText: "You were looked up" })).toContainText(["Data protection officer"]);
  expect(await page.content()).not.toContain("dana@");
  const copy = await browse("about:blank");
  for (const [name, tag, title, save, sentence] of LANGUAGES) {
    await follow(link(page, name));
    await expect(page.locator(`html[lang=${tag}] h1`)).toHaveText(title);
    await expect(page.locator("main")).toContainText(sentence);
    for (const summary of await page.locator("summary").all()) await summary.click();
    await inspect(page, `privacy-${tag}`);
    await copy.setContent(unpack((await download(button(page, save))).buffer)["index.html"]);
    for (const text of [`${HTML}, ${SECRET}`, sentence]) {
      await expect(copy.locator(`html[lang=${tag}] body`)).toContainText(text);
    }
    await expect(copy.locator("img")).toHaveCount(0);
  }
  await expect((await browse(url, "de-AT")).locator("h1")).toHaveText("Ihr Datenschutz");

  const purpose = (text: string) => page.locator("div.card").filter({ hasText: text });
  await follow(link(purpose("Sending you offers"), "Withdraw my consent…"));
  await inspect(page, "privacy-withdraw");
  await follow(button(page, "Withdraw my consent"));
  await expect(purpose("Sending you offers")).toContainText("withdrawn");
  await follow(link(purpose("Detecting fraud"), "Object to this use…"));
  await page.getByLabel("Your reasons").fill(HTML);
  await inspect(page, "privacy-object");
  await follow(button(page, "Object to this use"));
  await expect(purpose("Detecting fraud")).toContainText("objected");
  await follow(link(dpo, "Erasures"));
  await expect(cardRows(dpo, "Erasures, newest first")).toHaveText([/One purpose of a person/]);
  await follow(link(dpo, "Cases"));
  await expect(dpo.getByRole("row", { name: "Objection" })).toContainText(`anna${HTML}`);

  await follow(link(page, "Erase my data…"));
  await expect(page.locator("main")).toContainText(/reference anna.*newsletter.*cannot be undone/);
  await inspect(page, "privacy-erase");
  expect(await shop.serves("anna")).toBe(true);
  await follow(button(page, "Erase my data now"));
  await expect(page.getByText("has verified the receipt, and that it is about your data")).toBeVisible();
  await expect(page.locator("main")).toContainText("meant for tests, and guarantees no destruction");
  await inspect(page, "privacy-erased");
  expect(await shop.serves("anna")).toBe(false);
  const receipt = await download(link(page, "Download the receipt"));
  const ticket = await download(link(page, "Download the ticket"));
  expect(await office.verify(receipt, ticket)).toContain('"anna"');

  await follow(link(page, "Verify the receipt yourself"));
  await page.getByLabel("Receipt or residency report").setInputFiles(office.file(receipt.name));
  await page.getByLabel("Verification policy", { exact: true }).setInputFiles(office.file("policy"));
  await expect(page.getByRole("status").getByRole("heading")).toHaveText("Test receipt");
  await inspect(page, "privacy-verify");
});

test("an expired link, a changed one and another person's are refused", async ({ office, signIn, browse }) => {
  const [shop, rival] = [await office.tenant("links"), await office.tenant("links-rival")];
  const dpo = await signIn(shop.account("dpo", "Dana"));
  const urls = [];
  for (const name of ["anna", "ben"]) {
    await shop.addPerson(name, `${name}@example.org`);
    await openCase(dpo, `${name}@example.org`);
    urls.push((await createLink(dpo)).split("?")[0]);
  }
  await follow(link(dpo, "Back to the case"));
  const expired = await browse(await createLink(dpo, 1));
  await expect(async () => expect((await expired.reload())!.status()).toBe(403)).toPass();
  await expect(expired.getByText("This link has expired.")).toBeVisible();
  await inspect(expired, "privacy-expired");
  expect((await expired.goto(new URL("erase", expired.url()).href))!.status()).toBe(403);

  await rival.addPerson("anna");
  const [own] = urls;
  const at = own.length - 20;
  for (const changed of [
    own.slice(0, at) + (own[at] === "A" ? "B" : "A") + own.slice(at + 1),
    `${own.slice(0, at)}/`,
    own.replace(`.${shop.name}.`, `.${rival.name}.`),
    `${office.url}privacy/nothing/`,
  ]) {
    // The DPO's own sign-in must not stand in for the link.
    expect((await dpo.goto(changed))!.status(), changed).toBe(403);
    await expect(dpo.getByText("This link is not valid.")).toBeVisible();
  }

  const [anna, ben] = [await browse(urls[0]), await browse(urls[1])];
  const csrf = await formToken(anna);
  for (const path of ["export", "choice", "erase"]) {
    for (const form of [{ csrf }, { csrf: "" }]) expect((await post(ben, path, form)).status, path).toBe(403);
  }
  expect((await post(anna, `${office.url}people`, { csrf, query: "ben" })).status).toBe(403);
  // A form cannot name another person than its link does.
  const form = { csrf, subject: "ben", person: Buffer.from("ben").toString("base64url") };
  const copy = Object.values(unpack(await (await anna.request.post(`${own}export`, { form })).body())).join();
  expect([copy.includes("anna@example.org"), copy.includes("ben@example.org")]).toEqual([true, false]);
  expect((await post(anna, "erase", form)).status).toBe(303);
  expect([await shop.serves("anna"), await shop.serves("ben"), await rival.serves("anna")]).toEqual([false, true, true]);
  for (const path of ["ticket", "linked-tickets", "receipt"]) expect((await ben.request.get(urls[1] + path)).status()).toBe(404);
});

test("a person who erases their data also gets the tickets of their linked visitors", async ({ office, signIn, browse }) => {
  const shop = await office.tenant("linked");
  await shop.addPerson("anna", "anna@example.org");
  await shop.addPerson("phone");
  await shop.link("phone", "anna");
  const dpo = await signIn(shop.account("dpo", "Dana"));
  await openCase(dpo, "anna@example.org");
  const page = await browse(await createLink(dpo));
  await follow(link(page, "Erase my data…"));
  await follow(button(page, "Erase my data now"));
  const archive = await download(link(page, "Download the tickets of your earlier anonymous visits"));
  expect(Object.keys(unpack(archive.buffer))).toEqual([expect.stringMatching(/\.eunoe-ticket\.1$/)]);
});

test("a person asks for a full copy, and the answer has the letter and the export", async ({ office, signIn, browse }) => {
  const shop = await office.tenant("asking");
  await shop.addPerson("anna", "anna@example.org");
  const dpo = await signIn(shop.account("dpo", "Dana"));
  await openCase(dpo, "anna@example.org");
  const page = await browse(await createLink(dpo));
  const ask = async (note: string) => {
    await page.getByLabel("I ask for").selectOption("A full copy, with staff notes");
    await page.getByLabel("The details").fill(note);
    await follow(button(page, "Send the request"));
  };
  await ask(HTML);
  await inspect(page, "privacy-request");
  const id = /[0-9a-f]{32}/.exec(await page.locator("main").innerText())![0];
  await follow(link(page, "Back"));
  await ask("Something else");
  await expect(page.getByText("is still open, so this one was not recorded")).toBeVisible();

  await dpo.goto(`${office.url}case?id=${id}`);
  await expect(card(dpo, "Request")).toContainText(`Note${HTML}`);
  await expect(cardRows(dpo, "History")).toHaveText([/Opened.*Role subject/]);
  expect((await post(dpo, "answer", { id, csrf: await formToken(dpo) })).status).toBe(409);
  await confirmIdentity(dpo);
  await dpo.getByText("Set the file number").click();
  await dpo.getByLabel("Your file number").fill(HTML);
  await follow(button(dpo, "Save the file number"));
  await expect(dpo.getByText("No copy has been made for this case")).toBeVisible();
  await inspect(dpo, "privacy-request-case");
  const { letter, files } = await downloadAnswer(dpo);
  expect(files["index.html"]).toContain(SECRET);
  await page.goto("about:blank");
  await page.setContent(letter);
  await expect(page.locator("main")).toContainText(/Our file number<img.*made a copy.*index.html is the copy/s);
  await inspect(page, "privacy-request-letter");
});
