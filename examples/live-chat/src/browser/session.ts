// A page gets its person's token from the back end, and makes every other call to Eunoe's nodes.
import { cachedToken, type Client, connect, EunoeError } from "@eunoe/client/browser";

import type { Grant } from "../settings.js";

export interface Session {
  /** The reference by which Eunoe knows the person. */
  subject: string;
  client: Client;
  consoleOrigin: Grant["consoleOrigin"];
}

export async function openSession(key: string): Promise<Session> {
  const { tenant, endpoints, subject, consoleOrigin } = await fetchGrant(key);
  // A session belongs to one key, so it never has to forget its token.
  const token = cachedToken(async () => (await fetchGrant(key)).token);
  const client = connect({ tenant, endpoints, token });
  return { subject, client, consoleOrigin };
}

async function fetchGrant(key: string): Promise<Grant> {
  const request = { method: "POST", headers: { authorization: `Bearer ${key}` } };
  const response = await fetch("/api/session", request).catch(() =>
    Promise.reject(new Error("the server cannot be reached")),
  );
  const result: unknown = await response.json();
  if (!response.ok) throw new Error((result as { message: string }).message);
  return result as Grant;
}

/** Returns the cause of a failure as part of a sentence. */
export function causeOf(error: unknown): string {
  if (error instanceof EunoeError) return error.description;
  return error instanceof Error ? error.message : "unknown error";
}
