// Three nodes that trust providers and a shop, and consoles with TLS and sign-in. Specs that use them import `test` from here.
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

import type { BrowserContext, Page } from "@playwright/test";

import { watchForFaults } from "./audit.js";
import { follow, link, SECRET } from "./console.js";
import { test as base, expect } from "./fixtures.js";
import { type Account, AUDIENCE, CLIENT, Issuer } from "./issuer.js";
import { button } from "./people.js";
import { PRODUCTS, recipe } from "./products.js";
import { ROOT } from "./stack.js";

const BINARIES = process.env.EUNOE_BINARIES!;
const PROGRAM = join(BINARIES, "eunoe");
const SITES = ["de/berlin/dev-1", "fr/paris/dev-2", "nl/amsterdam/dev-3"];
/** The only tenant of the second console. */
export const FIXED_TENANT = "fixed";
/** The only tenant for which the shop's back end may issue tokens. */
export const SHOP_TENANT = "tea-chat";

const run = promisify(execFile);

export class Office {
  /** The console that takes the tenant from each user's token. It ends in a slash. */
  url = "";
  /** The console that was started with `--tenant`. */
  fixedUrl = "";
  /** Further providers, by the name of the product that each imitates. */
  readonly products = new Map<string, Issuer>();
  readonly #servers: ChildProcess[] = [];

  constructor(
    readonly issuer: Issuer,
    private readonly directory: string,
  ) {}

  file(name: string) {
    return join(this.directory, name);
  }

  async start() {
    const { url } = this.issuer;
    const keys = (at: string) => `issuer = "${at}"\njwks_url = "${at}/jwks"\n`;
    const staff = `roles = ["dpo", "auditor"]\ntenants = ["*"]\nsubject_claim = "account"\nleeway_seconds = 0`;
    const tables = [`[identity.oidc]\n${keys(url)}audience = "${AUDIENCE}"\n${staff}`];
    for (const [name, product] of Object.entries(PRODUCTS)) {
      const issuer = await Issuer.start(product);
      this.products.set(name, issuer);
      const direct = `[[identity.issuers]]\n${keys(issuer.url)}audience = "${CLIENT.id}"\nroles = ["dpo"]\ntenants = ["acme"]`;
      tables.push(recipe(name, issuer.url).table || direct);
    }
    await writeFile(this.file("issuers"), `\n${tables.join("\n")}\n`);
    // `eunoe dev` writes a node's configuration at each start, so a wrapper limits its issuer and adds the others.
    const shop = `[[identity.issuers]]\\nroles = ["subject", "agent"]\\ntenants = ["${SHOP_TENANT}"]`;
    const limit = `/^roles =/d; /^tenants =/d; s|^\\[identity.oidc\\]|${shop}|`;
    const edit = `sed -i '${limit}' "$2" && cat '${this.file("issuers")}' >>"$2"`;
    const wrapper = `#!/bin/sh\n${edit} && exec "$EUNOE_BINARIES/eunoed" "$@"\n`;
    await writeFile(this.file("eunoed"), wrapper, { mode: 0o755 });
    const options = ["--dir", this.file("cluster"), "--browser", "--detach", ...SITES.flatMap((site) => ["--site", site])];
    await run(PROGRAM, ["dev", ...options], { env: { ...process.env, EUNOE_EUNOED: this.file("eunoed") } });
    await this.eunoe(FIXED_TENANT, "audit policy -o", this.file("policy"));
    await writeFile(this.file("secret"), CLIENT.secret, { mode: 0o600 });
    this.url = await this.startConsole(this.issuer, "--oidc-scope", CLIENT.scope);
    this.fixedUrl = await this.startConsole(this.issuer, "--oidc-scope", CLIENT.scope, "--tenant", FIXED_TENANT);
    this.issuer.register([this.url, this.fixedUrl]);
  }

  async startConsole(issuer: Issuer, ...args: string[]) {
    const options = Object.entries({
      context: this.file("cluster/context.toml"),
      listen: "127.0.0.1:0",
      policy: this.file("policy"),
      "tls-cert": this.file("cluster/tls/node-1.pem"),
      "tls-key": this.file("cluster/tls/node-1.key"),
      "oidc-issuer": issuer.url,
      "oidc-client-id": CLIENT.id,
      "oidc-client-secret-file": this.file("secret"),
    }).flatMap(([name, value]) => [`--${name}`, value]);
    const child = spawn(PROGRAM, ["console", ...options, ...args], { stdio: ["ignore", "pipe", "inherit"] });
    this.#servers.push(child);
    for await (const line of createInterface(child.stdout)) return line;
    throw new Error("the console printed no address");
  }

  /** Starts the example's back end for a tenant, and returns the shop's address. */
  async startShop(tenant: string) {
    await this.eunoe(tenant, "policy apply --role dpo", join(ROOT, "examples/live-chat/policy.toml"));
    const settings = { EUNOE_CONTEXT: this.file("cluster/context.toml"), EUNOE_TENANT: tenant, SHOP_PORT: "0", DESK_PORT: "0" };
    const child = spawn("node", [join(ROOT, "examples/live-chat/dist/server.js")], {
      env: { ...process.env, ...settings },
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.#servers.push(child);
    for await (const line of createInterface(child.stdout)) if (line.startsWith("Shop")) return line.slice(14);
    throw new Error("the example printed no address");
  }

  /** Runs the words of `command` with further arguments, and returns what it prints. Fails if the command does. */
  async eunoe(tenant: string, command: string, ...args: string[]) {
    const options = ["--context", this.file("cluster/context.toml"), "--tenant", tenant];
    return (await run(PROGRAM, [...options, ...command.split(" "), ...args])).stdout;
  }

  /** Creates a tenant with the sample policy. */
  async tenant(name: string) {
    await this.eunoe(name, "policy apply --role dpo", join(ROOT, "data/sample-policy.toml"));
    return new Tenant(this, name);
  }

  /** Returns the output of `eunoe verify receipt` for two downloads. Fails unless they are valid. */
  async verify(receipt: { name: string; buffer: Buffer }, ticket: typeof receipt) {
    for (const { name, buffer } of [receipt, ticket]) await writeFile(this.file(name), buffer, { mode: 0o600 });
    const files = [this.file(receipt.name), "--ticket", this.file(ticket.name), "--policy", this.file("policy")];
    return (await run(PROGRAM, ["verify", "receipt", "--min-strength", "test", ...files])).stdout;
  }

  async stop() {
    for (const child of this.#servers) child.kill();
    for (const issuer of [this.issuer, ...this.products.values()]) issuer.stop();
    await run(PROGRAM, ["dev", "stop", "--dir", this.file("cluster")]);
    await rm(this.directory, { recursive: true });
  }
}

export class Tenant {
  constructor(
    private readonly office: Office,
    readonly name: string,
  ) {}

  eunoe(command: string, ...args: string[]) {
    return this.office.eunoe(this.name, command, ...args);
  }

  /** Creates an account at the provider. */
  account(role: string, name: string): Account {
    const account = { sub: `${name.toLowerCase()}@${this.name}.example`, name, role, tenant: this.name };
    this.office.issuer.accounts.set(account.sub, account);
    return account;
  }

  /** Stores a person with one conversation, `chat-REFERENCE`, and with an address if one is given. */
  async addPerson(reference: string, email?: string, text = "Hello") {
    const chat = ["--ref", `chat-${reference}`];
    await this.eunoe("conversation create --purpose support --visitor", reference, ...chat);
    await this.eunoe("append --from visitor --text", `${text}, ${SECRET}`, ...chat);
    if (email) await this.eunoe("subject set --purpose support", reference, `email=${email}`);
  }

  /** Links a visitor to a person, after changing the sample policy to allow that. */
  async link(visitor: string, person: string) {
    const sample = await readFile(join(ROOT, "data/sample-policy.toml"), "utf8");
    const file = this.office.file(`${this.name}-policy.toml`);
    await writeFile(file, sample.replace('basis = "contract"', 'basis = "contract"\nlinking = true'));
    await this.eunoe("policy apply --role dpo", file);
    await this.eunoe("subject link", visitor, person);
  }

  async consentToMarketing(reference: string) {
    await this.eunoe("notice shown --notice chat", reference);
    await this.eunoe("consent give --purpose marketing --notice chat --method checkbox", reference);
  }

  /** Whether the company's software gets the message of `addPerson`. */
  async serves(reference: string) {
    const printed = await this.eunoe("read --purpose support --ref", `chat-${reference}`).catch((error: Error) => {
      expect(error.message).toMatch(/erased|restricted|not found|no such/i);
      return "";
    });
    return printed.includes(SECRET);
  }
}

interface Fixtures {
  /** Opens a URL in a browser profile of its own, as another person would. */
  browse: (url: string, locale?: string, nodes?: string[]) => Promise<Page>;
  /** Opens a console in such a profile, and signs in. */
  signIn: (account: Account, url?: string) => Promise<Page>;
}

export const test = base.extend<Fixtures, { office: Office }>({
  office: [
    // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern.
    async ({}, use) => {
      const office = new Office(await Issuer.start(), await mkdtemp(join(tmpdir(), "eunoe-office.")));
      try {
        await office.start();
        await use(office);
      } finally {
        await office.stop();
      }
    },
    { scope: "worker", timeout: 180_000 },
  ],
  browse: async ({ browser, faults }, use) => {
    const contexts: BrowserContext[] = [];
    await use(async (url, locale = "en-GB", nodes = []) => {
      // The browser does not know the authority of the development cluster.
      const context = await browser.newContext({ ignoreHTTPSErrors: true, locale });
      contexts.push(context);
      const page = await context.newPage();
      watchForFaults(page, faults, nodes);
      await page.goto(url);
      return page;
    });
    for (const context of contexts) await context.close();
  },
  signIn: async ({ browse, office }, use) => {
    await use(async ({ sub }, url = office.url) => {
      const page = await browse(url);
      await follow(link(page, "Sign in"));
      await page.getByLabel("Account").fill(sub);
      await follow(button(page, "Continue"));
      await expect(button(page, "Sign out")).toBeVisible();
      return page;
    });
  },
});
