// The claims that Keycloak, Entra ID and Google document for their tokens, and the manual's recipes for them.
import { readFileSync } from "node:fs";
import { join } from "node:path";

import type { Product } from "./issuer.js";
import { ROOT } from "./stack.js";

const GRAPH = "00000003-0000-0000-c000-000000000000";

export const PRODUCTS = {
  Keycloak: {
    claims: ({ name, role }) => ({
      aud: ["eunoe", "account"],
      typ: "Bearer",
      azp: "eunoe-console",
      preferred_username: name,
      realm_access: { roles: ["offline_access", "uma_authorization"] },
      resource_access: { eunoe: { roles: [role] }, account: { roles: ["view-profile"] } },
    }),
    issuesRefreshToken: () => true,
  },
  "Entra ID": {
    // Without a scope of the application's own API, the token is for Microsoft Graph.
    claims: ({ sub, name, role }, scopes) => ({
      aud: scopes.includes("api://CLIENT_ID/access") ? "CLIENT_ID" : GRAPH,
      ver: "2.0",
      tid: "DIRECTORY_ID",
      sub: "pairwise",
      roles: [role],
      ...(scopes.includes("profile") ? { oid: sub, name } : {}),
    }),
    issuesRefreshToken: (scopes) => scopes.includes("offline_access"),
    refreshScope: "api://CLIENT_ID/access",
  },
  Google: { issuesRefreshToken: () => false },
} satisfies Record<string, Product>;

/** Returns the nodes' table for a product at an address, and the console's scopes. */
export function recipe(product: string, url: string) {
  const manual = readFileSync(join(ROOT, "docs/operations/sign-in.md"), "utf8");
  const section = manual.split(`### ${product}\n`)[1].split("\n##")[0];
  const table = /```toml\n([^`]*)```/.exec(section)?.[1] ?? "";
  return {
    table: table.replace(/^issuer = .*/m, `issuer = "${url}"`).replace(/^jwks_url = .*/m, `jwks_url = "${url}/jwks"`),
    scopes: [...section.matchAll(/--oidc-scope ([^\s`]+)/g)].flatMap((match) => ["--oidc-scope", match[1]]),
  };
}
