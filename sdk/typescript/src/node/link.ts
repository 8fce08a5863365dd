// gRPC over one HTTP/2 connection to a node.
import { isIP } from "node:net";
import { checkServerIdentity, connect, type SecureContext, type TLSSocket } from "node:tls";

import type { Transport } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";

import { type Link, parseEndpoint } from "../calls/pool.js";
import { connectFailed } from "../error.js";
import type { Credentials } from "./credentials.js";
import { codeOf } from "./files.js";

/** Larger than the largest evidence pack. */
const RESPONSE_BYTES_MAX = 48 * 1024 * 1024;
const STREAM_WINDOW_BYTES = 4 * 1024 * 1024;
const KEEPALIVE = { pingIntervalMs: 10_000, pingTimeoutMs: 5_000, idleConnectionTimeoutMs: 60_000 };
/** A call without effect. */
const PROBE = "/grpc.health.v1.Health/Check";
const EMPTY_MESSAGE = new Uint8Array(5);

/** What is known about one connection. */
interface Handshake {
  isAccepted: boolean;
  failure?: Error;
}

interface Session {
  context: SecureContext;
  /** That of the manager's latest connection. */
  handshake: () => Handshake;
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

  close(): void {
    this.#isClosed = true;
    this.#session?.manager.abort();
  }

  async #open(): Promise<Transport> {
    const context = await this.#credentials.context();
    if (this.#isClosed) throw connectFailed("the client is closed");
    // After a renewal, calls in flight finish on the old connection, which closes once it is idle.
    if (this.#session?.context !== context) this.#session = this.#create(context);
    const { manager, transport, handshake } = this.#session;
    let timer;
    const late = new Promise<"late">((resolve) => (timer = setTimeout(resolve, this.#connectMs, "late")));
    const state = await Promise.race([establish(this.#session), late]);
    clearTimeout(timer);
    if (state === "accepted") return transport;
    const failure = handshake().failure ?? manager.error();
    const ended = failure === undefined ? "the connection was closed" : codeOf(failure);
    const cause = state === "late" ? "no answer in time" : ended;
    manager.abort();
    this.#session = undefined;
    throw this.#credentials.refusal(failure) ?? connectFailed(`cannot connect to ${this.address}: ${cause}`);
  }

  #create(context: SecureContext): Session {
    let latest: Handshake = { isAccepted: false };
    const manager = new Http2SessionManager(this.#url, KEEPALIVE, {
      settings: { initialWindowSize: STREAM_WINDOW_BYTES },
      createConnection: (url) => {
        const handshake: Handshake = (latest = { isAccepted: false });
        const socket = this.#dial(url, context);
        // After an alert, the HTTP/2 session reports nothing until its socket is destroyed.
        return socket.on("error", (error: Error) => {
          handshake.failure ??= error;
          setImmediate(() => socket.destroy());
        });
      },
    });
    const options = { baseUrl: this.#url, sessionManager: manager, readMaxBytes: RESPONSE_BYTES_MAX };
    const transport = createGrpcTransport({ ...options, acceptCompression: [] });
    return { context, manager, transport, handshake: () => latest };
  }

  #dial(url: URL, context: SecureContext): TLSSocket {
    const name = this.#serverName;
    return connect({
      host: url.hostname.replace(/^\[|\]$/g, ""),
      port: Number(url.port || "443"),
      ALPNProtocols: ["h2"],
      secureContext: context,
      // Otherwise NODE_TLS_REJECT_UNAUTHORIZED could turn the check off.
      rejectUnauthorized: true,
      servername: isIP(name) === 0 ? name : "",
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
    });
  }
}

/** Connects if necessary. In TLS 1.3, only a response proves that the node accepts the certificate. */
async function establish({ manager, handshake }: Session): Promise<"accepted" | "failed"> {
  if ((await manager.connect()) === "error") return "failed";
  const current = handshake();
  if (current.isAccepted) return "accepted";
  const headers = { "content-type": "application/grpc", te: "trailers" };
  const stream = await manager.request("POST", PROBE, headers, {}).catch(() => undefined);
  if (stream === undefined) return "failed";
  // A session emits its error after those of its streams. By then, an aborted manager no longer listens.
  stream.session?.on("error", () => undefined);
  current.isAccepted = await new Promise<boolean>((resolve) => {
    const fail = (): void => {
      resolve(false);
    };
    stream.on("error", fail).on("close", fail);
    stream.on("response", () => {
      resolve(true);
    });
    stream.resume().end(EMPTY_MESSAGE);
  });
  return current.isAccepted ? "accepted" : "failed";
}
