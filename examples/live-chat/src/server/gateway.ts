// Relays the pages' gRPC-Web calls to the nodes, whose certificates a browser does not trust in development.
// It presents no client certificate, so a call has only the rights of the page's token.
import { readFile } from "node:fs/promises";
import { connect, type IncomingHttpHeaders } from "node:http2";

import type { Context } from "@eunoe/client";
import express, { type Response, Router } from "express";

import { Refusal } from "./refusal.js";

const GRPC_WEB = "application/grpc-web+proto";
const TRAILERS_FLAG = 0x80;

export async function gateway({ endpoints, ca, serverName }: Context): Promise<Router> {
  const tls = { ca: typeof ca === "string" ? ca : await readFile(ca.path), servername: serverName };
  const body = express.raw({ type: GRPC_WEB, limit: "16kb" });
  return Router().post("/nodes/:node/:service/:method", body, (request, response) => {
    const { node, service, method } = request.params;
    if (!endpoints.includes(node) || !/^[\w.]+$/.test(service + method)) {
      throw new Refusal(404, "UNKNOWN_ROUTE", "there is no such node or method");
    }
    if (!Buffer.isBuffer(request.body))
      throw new Refusal(415, "NOT_GRPC_WEB", `the type must be ${GRPC_WEB}`);

    // The SDK in the page retries on another node if this fails.
    const fail = (): void => void (response.headersSent ? response.end() : response.sendStatus(502));
    const session = connect(`https://${node}`, tls).on("error", fail);
    response.on("close", () => session.destroy());
    const call = session.request({
      ":method": "POST",
      ":path": `/${service}/${method}`,
      "content-type": "application/grpc",
      te: "trailers",
      authorization: request.headers.authorization,
      "grpc-timeout": request.headers["grpc-timeout"],
    });
    call.on("response", (headers) => {
      response.writeHead(200, { "content-type": GRPC_WEB, ...grpcHeaders(headers) }).flushHeaders();
    });
    let trailers: IncomingHttpHeaders | undefined;
    call.on("trailers", (headers: IncomingHttpHeaders) => (trailers = headers));
    call.on("end", () => (trailers ? finish(response, trailers) : fail()));
    call.on("error", fail);
    call.end(request.body).pipe(response, { end: false });
  });
}

function grpcHeaders(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => /^(grpc|eunoe)-/.test(name)));
}

/** Browsers cannot read HTTP trailers, so gRPC-Web sends them as the last frame of the body. */
function finish(response: Response, trailers: IncomingHttpHeaders): void {
  if (response.writableEnded) return;
  const lines = Object.entries(grpcHeaders(trailers)).map(([name, value]) => `${name}: ${String(value)}\r\n`);
  const text = Buffer.from(lines.join(""));
  const prefix = Buffer.of(TRAILERS_FLAG, 0, 0, 0, 0);
  prefix.writeUInt32BE(text.length, 1);
  response.end(Buffer.concat([prefix, text]));
}
