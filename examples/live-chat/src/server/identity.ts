// Who is calling. Replace this file with your own login.
import { createHash, randomBytes } from "node:crypto";

import type { TokenClaims } from "@eunoe/client";
import type { Request } from "express";

import { AGENTS } from "../settings.js";
import { Refusal } from "./refusal.js";

export type Person = TokenClaims & { subject: string };

/** Each start of the back end gives the agents new keys. */
export const agentKeys = AGENTS.map((it) => ({ ...it, key: randomBytes(16).toString("hex") }));

function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function keyOf(request: Request): string {
  const key = /^Bearer ([0-9a-f]{32})$/.exec(request.headers.authorization ?? "")?.[1];
  if (key === undefined) throw new Refusal(401, "NO_KEY", "the request has no valid key");
  return key;
}

/** The browser chooses a random key. The reference is its hash, so knowing a reference gives no access. */
export function identifyVisitor(request: Request): Person {
  return { role: "subject", subject: `visitor/${digest(keyOf(request))}`, agent: AGENTS[0].subject };
}

export function identifyAgent(request: Request): Person {
  // Comparing hashes keeps the time of the comparison from revealing the key.
  const given = digest(keyOf(request));
  const known = agentKeys.find(({ key }) => digest(key) === given);
  if (known === undefined) throw new Refusal(401, "UNKNOWN_KEY", "no agent has this key");
  return { role: "agent", subject: known.subject };
}
