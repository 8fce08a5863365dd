// A scripted gRPC server on loopback.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";

import type { ConnectRouter } from "@connectrpc/connect";
import { connectNodeAdapter, createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";

/** Starts a server for the duration of a test, and returns the link to it. */
export async function serve(t: TestContext, routes: (router: ConnectRouter) => void) {
  const server = createServer(connectNodeAdapter({ routes })).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const sessionManager = new Http2SessionManager(`http://${address}`);
  const transport = createGrpcTransport({ baseUrl: `http://${address}`, sessionManager });
  t.after(() => {
    sessionManager.abort();
    server.close();
  });
  return { address, streamsRequests: true, open: () => Promise.resolve(transport) };
}
