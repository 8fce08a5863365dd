// Who is calling, and the tokens that name them to Eunoe. Replace this file with your own login.
import { createHash, randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";

import { agent, type Participant, ParticipantKind, visitor } from "@eunoe/client";
import type { Request } from "express";
import { importPKCS8, SignJWT } from "jose";

import { AGENTS } from "../settings.js";
import { Refusal } from "./refusal.js";

/** Returns the person who sent a request, or refuses it. */
export type Identify = (request: Request) => Participant;

export type IssueToken = (person: Participant) => Promise<string>;

/** Each start of the back end gives the agents new keys. */
export const agentKeys = AGENTS.map((it) => ({ ...it, key: randomBytes(16).toString("hex") }));

export function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function keyOf(request: Request): string {
  const key = /^Bearer ([0-9a-f]{32})$/.exec(request.headers.authorization ?? "")?.[1];
  if (key === undefined) throw new Refusal(401, "NO_KEY", "the request has no valid key");
  return key;
}

/** The browser chooses a random key. The reference is its hash, so knowing a reference gives no access. */
export const identifyVisitor: Identify = (request) => visitor(`visitor/${digest(keyOf(request))}`);

export const identifyAgent: Identify = (request) => {
  // Comparing hashes keeps the time of the comparison from revealing the key.
  const given = digest(keyOf(request));
  const known = agentKeys.find(({ key }) => digest(key) === given);
  if (known === undefined) throw new Refusal(401, "UNKNOWN_KEY", "no agent has this key");
  return agent(known.subject);
};

/** Signs tokens as the issuer that the nodes of `eunoe dev` trust. */
export async function loadIssuer(keyFile: string, tenant: string): Promise<IssueToken> {
  const key = await importPKCS8(await readFile(keyFile, "utf8"), "ES256");
  return (person) =>
    new SignJWT({ tenant, role: person.kind === ParticipantKind.AGENT ? "agent" : "subject" })
      .setProtectedHeader({ alg: "ES256", kid: "dev-1" })
      .setIssuer("https://issuer.eunoe.invalid")
      .setAudience("eunoe")
      .setSubject(person.subject)
      .setIssuedAt()
      .setExpirationTime("10m")
      .sign(key);
}
