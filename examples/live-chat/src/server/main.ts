// The back end. It serves the shop and the desk on separate origins, and prints their addresses.
import { dirname, join } from "node:path";

import { connect, readContext } from "@eunoe/client";
import express, { Router } from "express";
import { z } from "zod";

import { FILE_BYTES_MAX, type Grant } from "../settings.js";
import { gateway } from "./gateway.js";
import { agentKeys, type Identify, identifyAgent, identifyVisitor, loadIssuer } from "./identity.js";
import { serve } from "./site.js";
import { handOver, sendMessage, startChat, type Write } from "./writes.js";

const port = z.coerce.number().int().min(0).max(65_535).default(0);
const Environment = z.object({
  EUNOE_CONTEXT: z.string().default(".eunoe/context.toml"),
  EUNOE_TENANT: z.string().default("acme"),
  SHOP_PORT: port,
  DESK_PORT: port,
});

async function main(): Promise<void> {
  const { EUNOE_CONTEXT: path, EUNOE_TENANT: tenant, SHOP_PORT, DESK_PORT } = Environment.parse(process.env);
  const context = await readContext({ path, role: "platform" });
  const platform = await connect({ ...context, tenant });
  const issueToken = await loadIssuer(join(dirname(path), "oidc/issuer.pem"), tenant);
  const nodes = await gateway(context);

  const session: Write = async (_platform, caller): Promise<Grant> => ({
    tenant,
    endpoints: context.endpoints,
    subject: caller.subject,
    token: await issueToken(caller),
  });
  const api = (identify: Identify, writes: Record<string, Write>): Router => {
    const router = Router();
    for (const [name, write] of Object.entries(writes)) {
      // Base64 makes a file a third larger.
      router.post(
        `/api/${name}`,
        express.json({ limit: 1.5 * FILE_BYTES_MAX }),
        async (request, response) => {
          response.json(await write(platform, identify(request), request.body));
        },
      );
    }
    return router;
  };

  const shop = await serve("shop", SHOP_PORT, [
    nodes,
    api(identifyVisitor, { session, startChat, sendMessage }),
  ]);
  const desk = await serve("desk", DESK_PORT, [
    nodes,
    api(identifyAgent, { session, sendMessage, handOver }),
  ]);
  const lines = agentKeys.map(({ name, key }) => `${`Desk of ${name}`.padEnd(14)}${desk}#${key}`);
  console.log([`${"Shop".padEnd(14)}${shop}`, ...lines].join("\n"));
}

await main().catch((error: Error) => {
  console.error(`cannot start: ${error instanceof z.ZodError ? z.prettifyError(error) : error.message}`);
  process.exit(1);
});
