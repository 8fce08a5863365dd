// One page and its tokens on a loopback port, with the limits and checks that every request passes.
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

import express, { type Request, type RequestHandler } from "express";
import { rateLimit } from "express-rate-limit";
import helmet from "helmet";

import type { Grant } from "../settings.js";
import { answerRefusal, Refusal } from "./refusal.js";

const CONNECTIONS_MAX = 256;
const REQUESTS_PER_MINUTE = 1_200;
const REQUEST_MS_MAX = 60_000;

/** Checking the host stops a foreign site whose name resolves to this machine (DNS rebinding). */
const refuseOtherSites: RequestHandler = ({ headers: { host, origin }, socket }, _response, next) => {
  if (!["127.0.0.1", "localhost"].some((name) => host === `${name}:${socket.localPort}`)) {
    throw new Refusal(403, "FOREIGN_HOST", "the request is for another host");
  }
  if (origin !== undefined && origin !== `http://${host}`) {
    throw new Refusal(403, "FOREIGN_ORIGIN", "the request is from another origin");
  }
  next();
};

/** Returns the site's URL. Port 0 selects a free port. */
export async function serve(
  page: "shop" | "desk",
  port: number,
  nodes: string[],
  grant: (request: Request) => Grant,
): Promise<string> {
  const directives = {
    defaultSrc: "'self'",
    connectSrc: ["'self'", ...nodes],
    imgSrc: ["data:", "blob:"],
    baseUri: "'none'",
    frameAncestors: "'none'",
  };
  const server = express()
    .use(
      helmet({ contentSecurityPolicy: { useDefaults: false, directives }, strictTransportSecurity: false }),
    )
    .use(refuseOtherSites)
    .use(
      rateLimit({
        limit: REQUESTS_PER_MINUTE,
        validate: false,
        handler: (_request, _response, next) =>
          next(new Refusal(429, "RATE_LIMIT", "there are too many requests")),
      }),
    )
    .use(express.static(join(import.meta.dirname, page)))
    .post("/api/session", (request, response) => void response.json(grant(request)))
    .use(() => {
      throw new Refusal(404, "UNKNOWN_ROUTE", "there is no such page");
    })
    .use(answerRefusal)
    .listen(port, "127.0.0.1");
  server.maxConnections = CONNECTIONS_MAX;
  server.requestTimeout = REQUEST_MS_MAX;
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}
