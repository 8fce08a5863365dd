// A node with the minimal chat's policy, and the clients of its visitors, agent and platform.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after } from "node:test";

import * as sdk from "../src/node.js";
import { startCluster } from "./cluster.js";

export const cluster = await startCluster();
export const [tenant, purpose, path] = ["shop", "support", cluster.context];
const example = await readFile("../../examples/minimal-chat/policy.toml", "utf8");
const notice = '[[notice]]\nname = "chat"\nlanguage = "en"\npurposes = ["support", "news"]\ntext = "We store this chat."';
const news = '[[purpose]]\nname = "news"\ndescription = "News."\nbasis = "consent"\ncategories = ["messages"]';
const policy = example.replace('name = "support"', "$&\nmasking = true");
await writeFile(join(cluster.dir, "policy.toml"), `${policy}\n${news}\nsubject_categories = ["visitors"]\n${notice}\n`);
await cluster.eunoe("policy", "apply", join(cluster.dir, "policy.toml"), "--tenant", tenant);
export const sign = sdk.devTokenSigner({ tenant, path });
export const clients: sdk.Client[] = [];
after(() => clients.forEach((client) => client.close()));

export async function connect(claims?: sdk.TokenClaims) {
  const client = await sdk.connect({ ...(await sdk.readContext({ path, token: claims && sign(claims) })), tenant });
  clients.push(client);
  return client;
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
  let [latest, wake] = [undefined as sdk.ConversationView | undefined, () => {}];
  chat.on("view", (view) => {
    latest = view;
    wake();
  });
  return async (matches: (view: sdk.ConversationView) => boolean) => {
    while (!matches(latest!)) await new Promise<void>((resolve) => (wake = resolve));
    return latest!;
  };
}

export const texts = (messages: readonly sdk.PlainMessage[]) => messages.map(({ text }) => text);
export const [platform, agent] = [await connect(), await connect({ role: "agent", subject: "agent/1" })];
