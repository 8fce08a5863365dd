// The back end. It serves the shop and the desk on separate origins, issues their tokens, and prints their addresses.
import { devTokenSigner, readContext } from "@eunoe/client";
import type { Request } from "express";

import type { Grant } from "../settings.js";
import { agentKeys, identifyAgent, identifyVisitor, type Person } from "./identity.js";
import { serve } from "./site.js";

/** Drops the path of the console's address, because it is the access key for staff. */
function originOf(address: string): string {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url === undefined || !["http:", "https:"].includes(url.protocol)) {
    throw new Error("CONSOLE_ORIGIN must be an http or https address");
  }
  return url.origin;
}

async function main(): Promise<void> {
  const { EUNOE_TENANT: tenant = "acme", SHOP_PORT = 0, DESK_PORT = 0, CONSOLE_ORIGIN } = process.env;
  const consoleOrigin = CONSOLE_ORIGIN ? originOf(CONSOLE_ORIGIN) : undefined;
  // The nodes of `eunoe dev --browser` take plain HTTP from this machine.
  const endpoints = (await readContext()).endpoints.map((address) => `http://${address}`);
  const sign = devTokenSigner({ tenant });
  const grant =
    (identify: (request: Request) => Person) =>
    (request: Request): Grant => {
      const person = identify(request);
      return { tenant, endpoints, subject: person.subject, token: sign(person), consoleOrigin };
    };

  const shop = await serve("shop", Number(SHOP_PORT), endpoints, grant(identifyVisitor));
  const desk = await serve("desk", Number(DESK_PORT), endpoints, grant(identifyAgent));
  const lines = agentKeys.map(({ name, key }) => `${`Desk of ${name}`.padEnd(14)}${desk}#${key}`);
  console.log([`${"Shop".padEnd(14)}${shop}`, ...lines].join("\n"));
}

await main().catch((error: Error) => {
  console.error(`cannot start: ${error.message}`);
  process.exit(1);
});
