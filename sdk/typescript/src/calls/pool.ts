// The nodes of a cluster, and the order in which a call tries them.
import type { Transport } from "@connectrpc/connect";

import { badContext } from "../error.js";
import type { Timeouts } from "./settings.js";
import type { Tokens } from "./tokens.js";

const PENALTY_MS = 1_000;
/** Other nodes may be able to reach a leader when this client cannot. */
const IGNORE_HINTS_MS = 10_000;
const LOOPBACK = ["localhost", "127.0.0.1"];

/** The way to one node. */
export interface Link {
  /** `host:port`, as leader hints spell it. */
  readonly address: string;
  /** Whether a request is sent while it is produced. Browsers send only complete requests. */
  readonly streamsRequests: boolean;
  /** Connects if necessary. A failure proves that nothing was sent. */
  open(): Promise<Transport>;
  close?(): void;
}

/** What all calls of a client share. */
export class Pool {
  /** What `close` runs. It cancels each call in progress. */
  readonly running = new Set<() => void>();
  isClosed = false;
  readonly #penalties = new Map<Link, number>();
  readonly #leaders = new Map<string, Link | undefined>();
  #turn: number;

  constructor(
    readonly links: readonly Link[],
    readonly tenant: string,
    readonly timeouts: Timeouts,
    readonly tokens: Tokens | undefined,
  ) {
    if (links.length === 0) throw badContext("there are no endpoints");
    // Otherwise every page would make its first call to the same node.
    this.#turn = Math.floor(Math.random() * links.length);
    if (tokens) this.running.add(tokens.listen());
  }

  /** Returns the links in turn, with the conversation's leader first and `avoid` last. */
  order(avoid: Link | undefined, conversationId: string | undefined): Link[] {
    const now = performance.now();
    const leader = this.leaderOf(conversationId);
    const rank = (link: Link): number => {
      const until = this.#penalties.get(link) ?? -Infinity;
      if (link === avoid) return 3;
      if (now < until) return 2;
      return link === leader && this.followsHintsTo(link) ? 0 : 1;
    };
    this.#turn = (this.#turn + 1) % this.links.length;
    const rotated = [...this.links.slice(this.#turn), ...this.links.slice(0, this.#turn)];
    return rotated.sort((first, second) => rank(first) - rank(second));
  }

  /** Returns the last known leader of a conversation, if it is an endpoint. */
  leaderOf(conversationId: string | undefined): Link | undefined {
    return this.#leaders.get(shardOf(conversationId) ?? "");
  }

  /** Returns false for a node that has failed recently. */
  followsHintsTo(link: Link): boolean {
    return performance.now() >= (this.#penalties.get(link) ?? -Infinity) + IGNORE_HINTS_MS;
  }

  /** Prefers the other nodes for a while. */
  penalise(link: Link, extraMs = 0): void {
    this.#penalties.set(link, performance.now() + PENALTY_MS + extraMs);
  }

  /** Records a leader. Only configured endpoints are ever contacted, whatever `address` is. */
  learn(conversationId: string | undefined, address: string | undefined): void {
    const shard = shardOf(conversationId);
    const leader = this.links.find((link) => link.address === address);
    if (shard !== undefined) this.#leaders.set(shard, leader);
  }

  close(): void {
    this.isClosed = true;
    for (const cancel of this.running) cancel();
    for (const link of this.links) link.close?.();
  }
}

function shardOf(conversationId: string | undefined): string | undefined {
  return /^[0-9a-f]{2}/i.exec(conversationId ?? "")?.[0].toLowerCase();
}

/** Parses `host:port` or an https URL. `allowsLocalHttp` also admits an http URL of this machine. */
export function parseEndpoint(endpoint: string, allowsLocalHttp = false): { url: string; address: string } {
  const text = endpoint.includes("://") ? endpoint : `https://${endpoint}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isLocal = allowsLocalHttp && url?.protocol === "http:" && LOOPBACK.includes(url.hostname);
  if (!(isLocal || url?.protocol === "https:") || url.username + url.password + url.search + url.hash !== "") {
    const local = allowsLocalHttp ? "; http is only for localhost and 127.0.0.1" : "";
    throw badContext(`an endpoint must be host:port or an https URL without credentials or a query${local}`);
  }
  return { url: url.href, address: `${url.hostname}:${url.port || (isLocal ? "80" : "443")}` };
}
