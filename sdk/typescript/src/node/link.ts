// gRPC over one HTTP/2 connection to a node.
import { isIP } from "node:net";
import { checkServerIdentity, type SecureContext } from "node:tls";

import type { Transport } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";

import { type Link, parseEndpoint } from "../calls/pool.js";
import { connectFailed, type EunoeError } from "../error.js";
import type { Credentials } from "./credentials.js";
import { codeOf } from "./files.js";

/** Larger than the largest evidence pack. */
const RESPONSE_BYTES_MAX = 48 * 1024 * 1024;
const STREAM_WINDOW_BYTES = 4 * 1024 * 1024;
const KEEPALIVE = { pingIntervalMs: 10_000, pingTimeoutMs: 5_000, idleConnectionTimeoutMs: 60_000 };

interface Session {
  context: SecureContext;
  manager: Http2SessionManager;
  transport: Transport;
}

export class NodeLink implements Link {
  readonly address: string;
  readonly streamsRequests = true;
  readonly #url: string;
  readonly #credentials: Credentials;
  readonly #serverName: string;
  readonly #connectMs: number;
  #session: Session | undefined;
  #opening: Promise<Transport> | undefined;
  #isClosed = false;

  constructor(endpoint: string, credentials: Credentials, serverName: string, connectMs: number) {
    ({ url: this.#url, address: this.address } = parseEndpoint(endpoint));
    this.#credentials = credentials;
    this.#serverName = serverName;
    this.#connectMs = connectMs;
  }

  open(): Promise<Transport> {
    this.#opening ??= this.#open().finally(() => (this.#opening = undefined));
    return this.#opening;
  }

  explain(failure: EunoeError): EunoeError {
    return this.#credentials.explain(failure);
  }

  close(): void {
    this.#isClosed = true;
    this.#session?.manager.abort();
  }

  async #open(): Promise<Transport> {
    const context = await this.#credentials.context();
    if (this.#isClosed) throw connectFailed("the client is closed");
    // After a renewal, calls in flight finish on the old connection, which closes once it is idle.
    if (this.#session?.context !== context) this.#session = this.#create(context);
    const { manager, transport } = this.#session;
    let timer;
    const late = new Promise<"late">((resolve) => (timer = setTimeout(resolve, this.#connectMs, "late")));
    const state = await Promise.race([manager.connect(), late]);
    clearTimeout(timer);
    if (state === "open" || state === "idle") return transport;
    const cause = state === "late" ? "no answer in time" : codeOf(manager.error());
    manager.abort();
    this.#session = undefined;
    throw connectFailed(`cannot connect to ${this.address}: ${cause}`);
  }

  #create(context: SecureContext): Session {
    const name = this.#serverName;
    const manager = new Http2SessionManager(this.#url, KEEPALIVE, {
      secureContext: context,
      // Otherwise NODE_TLS_REJECT_UNAUTHORIZED could turn the check off.
      rejectUnauthorized: true,
      servername: isIP(name) === 0 ? name : "",
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
      settings: { initialWindowSize: STREAM_WINDOW_BYTES },
    });
    const options = { baseUrl: this.#url, sessionManager: manager, readMaxBytes: RESPONSE_BYTES_MAX };
    return { context, manager, transport: createGrpcTransport({ ...options, acceptCompression: [] }) };
  }
}
