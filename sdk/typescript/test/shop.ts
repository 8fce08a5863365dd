// A node with the minimal chat's policy, and the clients of its visitors, agent and platform.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after } from "node:test";

import { Agent } from "undici";

import * as browser from "../src/browser.js";
import * as sdk from "../src/node.js";
import { startCluster } from "./cluster.js";

export const cluster = await startCluster();
export const [tenant, purpose, path] = ["shop", "support", cluster.context];
const example = await readFile("../../examples/minimal-chat/policy.toml", "utf8");
const notice = '[[notice]]\nname = "chat"\nlanguage = "en"\npurposes = ["support", "news"]\ntext = "We store this chat."';
const news = '[[purpose]]\nname = "news"\ndescription = "News."\nbasis = "consent"\ncategories = ["messages"]';
const policy = example
  .replace('name = "support"', "$&\nmasking = true")
  .replace(/(\[tokens\]\s+purposes = \["support")/, '$1, "news"');
await writeFile(join(cluster.dir, "policy.toml"), `${policy}\n${news}\nsubject_categories = ["visitors"]\n${notice}\n`);
await cluster.eunoe("policy", "apply", join(cluster.dir, "policy.toml"), "--tenant", tenant);
export const sign = sdk.devTokenSigner({ tenant, path });
export const clients: sdk.Client[] = [];
after(() => clients.forEach((client) => client.close()));

export function connect(claims?: sdk.TokenClaims) {
  return connectWith(claims && sign(claims));
}

export async function connectWith(token: sdk.TokenSource | undefined) {
  const client = await sdk.connect({ ...(await sdk.readContext({ path, token })), tenant });
  clients.push(client);
  return client;
}

const dispatcher = new Agent({ connect: { ca: await readFile(join(cluster.dir, "tls/ca.pem")) } });

/** Passes on a page's request, or disturbs it. */
export type Network = (method: string, pass: (init?: RequestInit) => Promise<Response>, init: RequestInit) => Promise<Response>;

/** The client of a page. */
export async function connectPage(token: sdk.TokenSource, network: Network = (_, pass) => pass(), callMs?: number) {
  const client = browser.connect({
    endpoints: (await sdk.readContext({ path })).endpoints,
    tenant,
    token,
    timeouts: { callMs },
    fetch(url, init) {
      const pass = (changes?: RequestInit) => fetch(url, { ...init, ...changes, ...{ dispatcher } });
      return network((url as string).replace(/.*\//, ""), pass, init!);
    },
  });
  clients.push(client);
  return client;
}

export const tokenOf = (subject: string) => sign({ role: "subject", subject, agent: "agent/1" });

export async function stateOf(subject: string, name = "news") {
  const { decisions } = await platform.consents.listConsents({ subject });
  return sdk.PurposeState[decisions.find((it) => it.purpose === name)?.state ?? 0];
}

export async function asVisitor(subject: string, settings: Partial<sdk.ConversationOptions> = {}) {
  const client = await connect({ role: "subject", subject, agent: "agent/1" });
  return client.conversation({ purpose, name: "support", ...settings });
}

/** Resolves with the first `count` events. */
export function take<Event extends keyof sdk.ConversationEvents>(chat: sdk.OpenConversation, event: Event, count: number) {
  const seen: sdk.ConversationEvents[Event][] = [];
  return new Promise<typeof seen>((resolve) => {
    const off = chat.on(event, (value) => {
      if (seen.push(value) < count) return;
      off();
      resolve(seen);
    });
  });
}

/** Keeps a handler of `view`, and returns a function that waits for a matching view. */
export function watch(chat: sdk.OpenConversation) {
  let [latest, wake] = [undefined as sdk.LiveView | undefined, () => {}];
  chat.on("view", (view) => {
    latest = view;
    wake();
  });
  return async (matches: (view: sdk.LiveView) => boolean) => {
    while (!matches(latest!)) await new Promise<void>((resolve) => (wake = resolve));
    return latest!;
  };
}

/** A view without any content. */
export const emptyView = (state: sdk.LiveView["state"]): sdk.LiveView => ({
  state,
  messages: [],
  hasOlder: false,
  drafts: [],
  typing: [],
  readMarkers: [],
});

export const texts = (messages: readonly sdk.PlainMessage[]) => messages.map(({ text }) => text);
export const [platform, agent] = [await connect(), await connect({ role: "agent", subject: "agent/1" })];
