// The entry point for browsers: gRPC-Web with a token.
import { create, toBinary } from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";

import { checkKeys } from "./calls/keys.js";
import { type Link, parseEndpoint, Pool } from "./calls/pool.js";
import { resolveTimeouts, type Timeouts } from "./calls/settings.js";
import { only } from "./calls/stream.js";
import { Tokens, type TokenSource } from "./calls/tokens.js";
import { type Client, createClient } from "./client.js";

export * from "./common.js";

/** The settings for {@link connect}. */
export interface BrowserOptions {
  /**
   * The nodes or a proxy, as `host:port` or https URLs. Only `localhost` and `127.0.0.1` may use http. The nodes'
   * setting `[web] origins` must list the page's origin.
   */
  endpoints: readonly string[];
  /** The tenant (data controller) on whose behalf calls are made. */
  tenant: string;
  token: TokenSource;
  timeouts?: Partial<Timeouts>;
  /** Replaces the global `fetch`. */
  fetch?: typeof fetch;
}

/** Returns a client. Nothing is sent before its first call. */
export function connect(options: BrowserOptions): Client {
  checkKeys({ name: "the client's options", keys: ["endpoints", "tenant", "token", "timeouts", "fetch"] }, options);
  const { tenant = "" } = options;
  const send: typeof fetch = options.fetch ?? ((url, init) => fetch(url, init));
  const links = options.endpoints.map((endpoint): Link => {
    const { url, address } = parseEndpoint(endpoint, true);
    const transport = webTransport(url, send);
    return { address, streamsRequests: false, open: () => Promise.resolve(transport) };
  });
  const timeouts = resolveTimeouts(options.timeouts);
  return createClient(new Pool(links, tenant, timeouts, new Tokens(options.token)));
}

/**
 * gRPC-Web clients have no client streams, because a browser sends only complete requests. But a node reads
 * any number of messages from one request, so an upload sends all of them as one body.
 */
function webTransport(baseUrl: string, send: typeof fetch): Transport {
  // A redirect would send the content to an address that the caller did not configure.
  const post = (body?: Blob): Transport =>
    createGrpcWebTransport({
      baseUrl,
      fetch: (url, init) => send(url, { ...init, ...(body && { body }), redirect: "error" }),
    });
  const plain = post();
  return {
    unary: plain.unary.bind(plain),
    async stream(method, signal, timeoutMs, headers, input) {
      if (method.methodKind === "server_streaming")
        return plain.stream(method, signal, timeoutMs, headers, input);
      const frames: BlobPart[] = [];
      for await (const request of input) {
        const bytes = toBinary(method.input, create(method.input, request));
        const prefix = new DataView(new ArrayBuffer(5));
        prefix.setUint32(1, bytes.length);
        frames.push(prefix, bytes);
      }
      const single = { ...method, methodKind: "server_streaming" as const };
      return post(new Blob(frames)).stream(single, signal, timeoutMs, headers, only(create(method.input)));
    },
  };
}
