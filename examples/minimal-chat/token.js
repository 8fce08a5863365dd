import { hash, randomUUID } from "node:crypto";

import { devTokenSigner } from "@eunoe/client";

const sign = devTokenSigner({ tenant: "shop" });

/** A random cookie identifies the visitor. Eunoe gets its hash, so a reference gives no access. */
export function issueToken(request, response) {
  const cookie = /(?:^|; )visitor=([0-9a-f-]{36})(?:;|$)/.exec(request.headers.cookie ?? "");
  const secret = cookie?.[1] ?? randomUUID();
  const subject = `visitor/${hash("sha256", secret)}`;
  response.setHeader("set-cookie", `visitor=${secret}; Max-Age=2592000; HttpOnly; Secure; SameSite=Strict`);
  response.end(sign({ role: "subject", subject, agent: "agent/alex" }));
}
