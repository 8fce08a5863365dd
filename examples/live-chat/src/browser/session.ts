// A page reads from Eunoe with its person's token, and asks the back end for the token and for writes.
import { type Client, connect, EunoeError } from "@eunoe/client/browser";

import type { Grant } from "../settings.js";

export interface Session {
  /** The reference by which Eunoe knows the person. */
  subject: string;
  client: Client;
  /** Calls the back end. A repeated call with the same `requestId` takes effect once. */
  post: <Result>(name: string, body: object) => Promise<Result>;
}

export async function openSession(key: string): Promise<Session> {
  const post = async <Result>(name: string, body: object): Promise<Result> => {
    const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
    const response = await fetch(`/api/${name}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    }).catch(() => Promise.reject(new Error("the server cannot be reached")));
    const result: unknown = await response.json();
    if (!response.ok) throw new Error((result as { message: string }).message);
    return result as Result;
  };
  const { tenant, endpoints, subject } = await post<Grant>("session", {});
  const client = connect({
    tenant,
    endpoints,
    token: async () => (await post<Grant>("session", {})).token,
    // Remove this line to call the nodes directly.
    fetch: (url, init) => fetch((url as string).replace("https://", "/nodes/"), init),
  });
  return { subject, client, post };
}

/** Returns the cause of a failure as part of a sentence. */
export function causeOf(error: unknown): string {
  if (error instanceof EunoeError) return error.description;
  return error instanceof Error ? error.message : "unknown error";
}
