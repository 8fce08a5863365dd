// Every page of the console with real data, its limits and refusals, and the verifier against `eunoe verify`.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";

import type { Page } from "@playwright/test";

import { cardRows, stopReloading } from "./support/console.js";
import { audit, expect, test } from "./support/fixtures.js";
import { download } from "./support/people.js";
import { ROOT } from "./support/stack.js";

const PROGRAM = join(process.env.EUNOE_BINARIES!, "eunoe");
const HTML = "<img src=x onerror=alert(1)>";
const MESSAGE = "My card number is 4111";
const PATHS = ["", "cluster", "people", "cases", "erasures", "holds", "breaches", "record", "events", "verify"];

const consoles: ChildProcess[] = [];
/** Selects the cluster, and a tenant that the other tests do not use. */
let tenant: string[];
let directory: string;
let url: string;
let erasure: string;

const file = (name: string) => join(directory, `console-${name}`);
const run = (...args: string[]) => spawnSync(PROGRAM, args, { encoding: "utf8" });

/** Runs the words of `command` with further arguments, and returns the last object that it prints. */
function eunoe(command: string, ...args: string[]) {
  const { status, stdout, stderr } = run(...tenant, "--output", "json", ...command.split(" "), ...args);
  expect(status, stderr).toBe(0);
  return JSON.parse(stdout.trim().split("\n").at(-1) || "{}") as Record<string, string>;
}

async function startConsole(...args: string[]) {
  const options = ["console", "--listen", "127.0.0.1:0", "--output", "json", ...args];
  const child = spawn(PROGRAM, options, { stdio: ["ignore", "pipe", "inherit"] });
  consoles.push(child);
  for await (const line of createInterface(child.stdout)) return (JSON.parse(line) as { url: string }).url;
  throw new Error("the console printed no address");
}

function createRecords() {
  const policy = readFileSync(join(ROOT, "data/sample-policy.toml"), "utf8");
  writeFileSync(file("policy.toml"), policy.replace("Example Tea Shop GmbH", `Tea ${HTML}`));
  eunoe("policy apply --role dpo", file("policy.toml"));
  for (const name of ["anna", "ben", HTML]) {
    eunoe("conversation create --visitor", name, "--ref", `chat-${name}`);
    eunoe("append --from visitor --text", MESSAGE, "--ref", `chat-${name}`);
  }
  eunoe("case open ben --kind portability --note", "By letter");
  eunoe("case open --kind access --received 2020-01-15", HTML, "--note", HTML);
  eunoe("case close --outcome fulfilled", eunoe("case open ben --kind rectification").case);
  eunoe("hold place --ground legal-claims --review 2099-06-30 --subject", HTML, "--note", HTML);
  eunoe("breach open --recipient newsletter --since 2020-01-01 --aware 2020-01-02 --description", HTML);
}

function createEvidence() {
  eunoe("notice shown anna --notice chat");
  eunoe("consent give anna --purpose marketing --notice chat --method checkbox");
  const kept = ["--ticket", file("ticket"), "--nonce", file("nonce")];
  erasure = eunoe("subject erase anna --urgent --wait destroyed", ...kept).request;
  eunoe("conversation erase --ref chat-ben --hold 86400");
  eunoe("erasure receipt", erasure, "-o", file("issued"));
  // Under this name, `eunoe verify` finds no annex unless it is given one.
  writeFileSync(file("receipt"), readFileSync(file("issued")));
  eunoe("residency report -o", file("residency"));
  eunoe("audit policy -o", file("policy"));
}

test.beforeAll(async ({ stack }) => {
  [directory, tenant] = [stack.directory, ["--context", stack.context, "--tenant", "tea-shop"]];
  createRecords();
  createEvidence();
  url = await startConsole(...tenant);
});

test.afterAll(() => {
  for (const child of consoles) child.kill();
});

const rows = (page: Page) => page.locator("tbody").first().getByRole("row");

/** Follows a link, and checks that the page shows no message and makes no element from a name. */
async function visit(page: Page, link: string, name: string) {
  await page.getByRole("link", { name: link, exact: true }).click();
  await page.waitForLoadState();
  expect(await page.content()).not.toContain(MESSAGE);
  await expect(page.locator("main img")).toHaveCount(0);
  await audit(page, `console-${name}`);
}

test("an operator sees what needs attention, nodes by country, shares, groups and backups", async ({ open }) => {
  const page = await open(url);
  await visit(page, "Overview", "overview");
  const { stdout } = run(...tenant, "doctor", "--gdpr");
  await expect(page.getByText(stdout.trim().split("\n").at(-1)!)).toBeVisible();
  await expect(page.getByRole("listitem").filter({ hasText: "Failed" }).first()).toContainText("Fix:");
  await expect(page.getByRole("link", { name: "Answer the open cases" })).toHaveAttribute("href", "cases");
  await expect(page.getByRole("link", { name: "Update the breaches" })).toHaveAttribute("href", "breaches");

  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await page.getByLabel("Update every five seconds").waitFor();
  await page.waitForEvent("load");
  await stopReloading(page);
  await visit(page, "Cluster", "cluster");
  await expect(page.getByLabel("Update every five seconds")).not.toBeChecked();
  await expect(cardRows(page, "Load in the last minute")).toHaveText(
    [1, 2, 3].map((id) => new RegExp(`^Node ${id}[\\d.]+ a second(Median .* ms|No calls).* a second\\d+ % used.* free$`)),
  );
  await expect(page.locator("main h2").first()).toHaveText("Healthy");
  await expect(page.locator("svg .site .name")).toHaveText([/^de\/berlin/, /^fr\/paris/, /^nl\/amsterdam/]);
  await expect(page.locator("svg .route")).toHaveText(Array<RegExp>(3).fill(/^[\d.]+ ms$/));
  await expect(page.locator("svg.sites")).toContainText(/★ leads \d+ group/);
  await expect(page.locator("h3")).toHaveText(["France (FR)", "Germany (DE)", "Netherlands (NL)"]);
  await expect(cardRows(page, "Nodes by country")).toContainText([/Node 2.*fr\/paris\/dev-2.*Reachable.*Held/]);
  await expect(page.locator("main")).toContainText("3 of 3 shares available, 2 needed; 1 share can be lost");
  await expect(page.getByRole("row", { name: "0 control" })).toContainText("1, 2, 3");
  await expect(page.locator("main")).toContainText("This cluster does not use backups");
});

test("the cluster's page has graphs, and opens with a lost node", async ({ open, stack }) => {
  const page = await open(`${url}cluster`);
  const graph = (title: string) => page.getByRole("figure").filter({ hasText: title });
  eunoe("append --from visitor --text", MESSAGE, "--ref", `chat-${HTML}`);
  // The page reloads itself until the node has taken its next sample.
  await expect(graph("Messages").locator("path")).toHaveAttribute("d", /[ML][\d.]+ (?!56\.0)/, { timeout: 60_000 });
  await expect(graph("Fullest disk")).toContainText(/\d+ %/);
  await expect(graph("Latency")).toContainText(/Highest [\d.]+ ms/);
  await expect(graph("Age of the backup")).toContainText("None found");

  process.kill((await stack.pids())[3], "SIGKILL");
  try {
    await expect(page.locator(".verdict")).toContainText(/^At risk.*Node 3 does not respond/, { timeout: 60_000 });
    await stopReloading(page);
    await expect(page.locator("svg .site.bad")).toHaveText(/amsterdam.*Node 3: Unreachable/);
    await expect(page.locator("svg .route.bad")).toHaveText(["No contact", "No contact"]);
    await audit(page, "console-lost-node");
  } finally {
    await stack.restartNode(3);
  }
});

test("a DPO sees cases by deadline, holds, breaches and the record, with names as text", async ({ open }) => {
  const page = await open(url);
  await visit(page, "Cases", "cases");
  await expect(rows(page)).toContainText([/February 2020.*Overdue.*Access/, /Open.*Portability.*ben/]);
  await expect(rows(page).first()).toContainText(HTML + HTML);
  await visit(page, "Closed", "closed-cases");
  await expect(rows(page)).toContainText([/Fulfilled.*Rectification/]);

  await visit(page, "Legal holds", "holds");
  await expect(rows(page)).toContainText([`In effectLegal claims${HTML}${HTML}`]);
  await visit(page, "Breaches", "breaches");
  await expect(rows(page)).toContainText([/5 January 2020.*Overdue.*Recipient newsletter<img/]);

  await visit(page, "Record of processing", "record");
  await expect(page.getByRole("heading", { name: `Tea ${HTML}` })).toBeVisible();
  await expect(page.getByRole("group", { name: "Data-flow map" })).toContainText("newsletter");
  const printable = await download(page.getByRole("link", { name: "Download for printing" }));
  expect(printable.buffer.toString()).toContain("Art. 30(1)(g)");
});

test("an erasure shows its stages and recipients, and its downloads verify", async ({ open }) => {
  const page = await open(url);
  await visit(page, "Erasures", "erasures");
  await expect(rows(page)).toContainText([
    /A conversation.*No longer served: DoneIrreversible: PendingKeys destroyed: Pending/,
    /A person.*No longer served: DoneIrreversible: DoneKeys destroyed: Done/,
  ]);
  await expect(page.getByRole("row", { name: "newsletter" })).toContainText(/Netherlands.*\d pending/);

  await visit(page, erasure, "erasure");
  await expect(page.getByRole("row", { name: "newsletter" })).toContainText("Pending");
  eunoe("recipient waive --recipient newsletter --ground not-disclosed --erasure", erasure);
  await page.reload();
  await expect(page.getByRole("row", { name: "newsletter" })).toContainText(/Waived.*Not disclosed/);
  for (const link of ["Download the receipt", "Download the annex"]) {
    const { name, buffer } = await download(page.getByRole("link", { name: link }));
    writeFileSync(file(name), buffer);
  }
  const receipt = file(`${erasure}.eunoe-receipt`);
  eunoe("verify receipt --min-strength test --require-complete", receipt, "--policy", file("policy"));
});

test("long lists continue on a next page without a gap or a repeat", async ({ stack, open }) => {
  const many = ["--context", stack.context, "--tenant", "many"];
  for (let person = 0; person < 51; person++) {
    run(...many, "conversation", "create", "--visitor", `v${person}`);
    run(...many, "case", "open", `v${person}`, "--kind", "access");
    run(...many, "subject", "erase", `v${person}`, "--hold", "86400");
  }
  const start = await startConsole(...many);
  for (const path of ["cases", "erasures"]) {
    const page = await open(start + path);
    const first = await page.locator("tbody code").allTextContents();
    await page.getByRole("link", { name: "Next page" }).click();
    await expect(page.getByRole("link", { name: "First page" })).toBeVisible();
    const second = await page.locator("tbody code").allTextContents();
    expect([first.length, second.length, new Set([...first, ...second]).size]).toEqual([50, 1, 51]);
  }
});

async function get(address: string, headers: Record<string, string> = {}, method = "GET") {
  const [response] = (await once(request(address, { headers, method }).end(), "response")) as [IncomingMessage];
  const body = Buffer.concat((await response.toArray()) as Buffer[]).toString();
  return { status: response.statusCode, headers: response.headers, body };
}

test("a role or a token limits the console to its own pages", async ({ open }) => {
  const token = run(...tenant, "dev", "token", "--dir", directory, "--role", "auditor");
  writeFileSync(file("token"), token.stdout);
  for (const [credential, readable] of [
    [["--role", "operator"], ["cluster"]],
    [["--role", "dpo"], ["cases", "erasures", "holds", "breaches", "record", "events"]],
    [["--role", "platform"], ["cluster", "cases", "erasures"]],
    [["--role", "auditor"], ["record", "events"]],
    [["--token-file", file("token")], ["record", "events"]],
  ]) {
    const start = await startConsole(...tenant, ...credential);
    for (const path of [...PATHS, `receipt?id=${erasure}`]) {
      const { status, body } = await get(start + path);
      const isReadable = ["", "people", "verify", ...readable].includes(path.replace(/receipt.*/, "erasures"));
      expect(status, `${credential[1]} on ${path}`).toBe(isReadable ? 200 : 403);
      if (!isReadable) expect(body).toContain("This credential may not read this");
      expect(body).not.toContain(MESSAGE);
    }
  }
  const page = await open(`${await startConsole(...tenant, "--role", "operator")}holds`);
  await expect(page.getByText("needs the role dpo")).toBeVisible();
  await audit(page, "console-refused");
});

test("other hosts, origins, sites and keys are refused, and so is bad input", async () => {
  const { origin, port } = new URL(url);
  const refusals = [
    await get(`${url}cases`, { host: `other.example:${port}` }),
    await get(`${url}cases`, { origin: "https://other.example" }),
    await get(`${url}cases`, { "sec-fetch-site": "cross-site" }),
    await get(`${url}cases`, { "sec-fetch-site": "same-site" }),
    await get(`${origin}/cases`),
    await get(`${origin}/${"0".repeat(32)}/cases`),
  ];
  for (const { status, body } of refusals) {
    expect(status).toBe(403);
    expect(body).not.toMatch(/tea-shop|[0-9a-f]{32}/);
  }
  for (const path of ["cases", "people", "open-case", "erase"]) {
    expect((await get(url + path, {}, "POST")).status, `a form without its token to ${path}`).toBe(403);
  }
  expect((await get(`${url}cases`, {}, "PUT")).status).toBe(405);
  const own = await get(`${url}cases`, { host: `localhost:${port}`, origin: `http://localhost:${port}` });
  expect(own).toMatchObject({ status: 200, headers: { "referrer-policy": "same-origin", "cache-control": "no-store" } });
  expect(own.headers["content-security-policy"]).toMatch(/^default-src 'none';(?!.*(connect-src|unsafe-inline))/);

  for (const [path, status] of Object.entries({
    "cases?after=!": 400,
    "holds?after=7": 400,
    "receipt?id=%22%0d%0a": 400,
    [`erasure?id=${"0".repeat(32)}`]: 404,
    nothing: 404,
  })) {
    expect((await get(url + path)).status, path).toBe(status);
  }
});

test("a read-only console shows no form, and refuses every change and privacy page", async () => {
  const start = await startConsole(...tenant, "--read-only");
  expect((await get(`${url}holds`)).body).toContain('method="post"');
  for (const path of PATHS) {
    const { status, body } = await get(start + path);
    expect(status, path).toBe(200);
    expect(body, path).not.toMatch(/method="post"|href="(release|cancel)/);
  }
  for (const path of ["people", "erase", "release"]) expect((await get(start + path, {}, "POST")).status).toBe(405);
  expect((await get(`${new URL(start).origin}/privacy/token/`)).status).toBe(405);
});

test("the console explains a cluster that is down and a missing context file", async ({ open }) => {
  const dead = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1").unref();
  await once(dead, "listening");
  const endpoint = `127.0.0.1:${(dead.address() as AddressInfo).port}`;
  const down = await open(await startConsole(...tenant, "--endpoint", endpoint));
  await expect(down.getByText("The cluster does not answer")).toHaveCount(2);
  await audit(down, "console-down");
  dead.close();

  const bare = await open(`${await startConsole("--context", file("missing"))}cluster`);
  await expect(bare.getByText("The console is not set up for this")).toBeVisible();
  await audit(bare, "console-no-context");
});

/** Opens the verifier without a context file, cuts the network, and counts each later request as a fault. */
async function openVerifier(page: Page, faults: string[]) {
  await page.goto(`${await startConsole("--context", file("missing"))}verify`, { waitUntil: "networkidle" });
  await page.context().setOffline(true);
  page.on("request", (sent) => faults.push(`request during verification: ${sent.url()}`));
  await page.getByText("Further checks").click();
}

const choose = (page: Page, label: string, name: string) =>
  page.getByLabel(label, { exact: true }).setInputFiles(file(name));

/** Expects a title, and the output or the failure of `eunoe verify` with these arguments. */
async function expectVerdict(page: Page, title: string, ...args: string[]) {
  await expect(page.getByRole("status").getByRole("heading")).toHaveText(title);
  // The page shows a test vault in its title instead of refusing it.
  const strength = args[0] === "receipt" ? ["--min-strength", "test"] : [];
  const { status, stdout, stderr } = run("verify", ...args, ...strength, "--policy", file("policy"));
  expect(status, stderr).toBe(title === "Not valid" ? 3 : 0);
  if (status === 0) await expect(page.locator("pre")).toHaveText(stdout.replace(file("issued.annex"), "file"));
  else await expect(page.getByRole("status")).toContainText(stderr.replace("eunoe: not valid: ", ""));
}

test("a receipt gets the verdicts of the command line, offline", async ({ page, faults }) => {
  await openVerifier(page, faults);
  await audit(page, "console-verify");
  await choose(page, "Receipt or residency report", "receipt");
  await expect(page.getByRole("status")).toContainText("Choose the policy.");
  await choose(page, "Verification policy", "policy");
  await expectVerdict(page, "Test receipt", "receipt", file("receipt"));
  const verdict = page.getByRole("region", { name: "Verdict" });
  await expect(verdict).toContainText(/It does not prove.*whose data was erased/);
  await expect(verdict).toContainText(createHash("sha256").update(readFileSync(file("policy"))).digest("hex"));

  await choose(page, "Ticket", "ticket");
  await choose(page, "Nonce", "nonce");
  await choose(page, "Annex", "issued.annex");
  const all = ["receipt", file("issued"), "--ticket", file("ticket"), "--nonce", file("nonce")];
  await expectVerdict(page, "Test receipt", ...all);
  await expect(verdict).toContainText(/Recipients are pending: newsletter.*What it proves.*"anna"/);
  await audit(page, "console-verify-receipt");
  await page.getByLabel("no recipient is pending").check();
  await expectVerdict(page, "Not valid", ...all, "--require-complete");
  await page.getByRole("button", { name: "Clear" }).click();
  await expect(verdict).toHaveText(/^No verdict yet/);

  await choose(page, "Verification policy", "policy");
  const receipt = readFileSync(file("receipt"), "utf8");
  const at = receipt.indexOf('"entry":"') + 40;
  for (const [name, title, content] of [
    ["windows", "Test receipt", Buffer.from(`\ufeff${receipt}\r\n`, "utf16le")],
    ["empty", "Not valid", ""],
    ["html", "Not valid", JSON.stringify({ [HTML]: 1 })],
    ["changed", "Not valid", receipt.slice(0, at) + (receipt[at] === "A" ? "B" : "A") + receipt.slice(at + 1)],
  ] as const) {
    writeFileSync(file(name), content);
    await choose(page, "Receipt or residency report", name);
    await expectVerdict(page, title, "receipt", file(name));
  }
  await audit(page, "console-verify-invalid");
});

test("a dropped residency report is verified offline", async ({ page, faults }) => {
  await openVerifier(page, faults);
  await choose(page, "Verification policy", "policy");
  const dataTransfer = await page.evaluateHandle((content) => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([content], "residency.json"));
    return transfer;
  }, readFileSync(file("residency"), "utf8"));
  await page.dispatchEvent("h1", "drop", { dataTransfer });
  await expectVerdict(page, "Valid residency report", "residency", file("residency"));
  await expect(page.locator("#statement")).toContainText(/fr\/paris\/dev-2.*It does not prove.*machine is there/);
  await audit(page, "console-verify-residency");

  await page.getByLabel("kilometres").fill("100");
  await expectVerdict(page, "Not valid", "residency", file("residency"), "--within", "100");
  await choose(page, "Ticket", "ticket");
  await expect(page.getByRole("status")).toContainText("Not checked");
});
