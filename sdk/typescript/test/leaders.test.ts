// How the shared stream and the calls follow leaders, against scripted nodes.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { create } from "@bufbuild/protobuf";
import { Code, ConnectError, type ConnectRouter } from "@connectrpc/connect";

import { type Link, Pool } from "../src/calls/pool.js";
import { resolveTimeouts } from "../src/calls/settings.js";
import { createClient } from "../src/client.js";
import * as sdk from "../src/common.js";
import { Hub } from "../src/conversation/hub.js";
import { connectFailed } from "../src/error.js";
import { serve } from "./scripted.js";

const CHAT = "ab".repeat(16);
const OTHER_CHAT = "cd".repeat(16);
/** Longer than any time for which the client ignores a hint. */
const STEP_MS = 60_000;
/** Nothing takes this many steps unless it fails. */
const STEPS_MAX = 1_000;

interface Cursor {
  id: bigint;
  conversationId: string;
  seq: number;
  /** Undefined before the first event. */
  named?: string;
}

/** Serves conversations that all have `log.head` messages, and names leaders as a real node does. */
class TailNode {
  link!: Link;
  /** The other node that leads each conversation. */
  readonly leaders = new Map<string, string>();
  readonly calls: string[] = [];
  /** How many subscriptions have started from a position. */
  resumed = 0;
  streams = 0;
  openStreams = 0;
  fault: "unreachable" | "stream" | "subscription" | undefined;

  constructor(readonly log: { head: number }) {}

  routes(router: ConnectRouter) {
    const { method } = sdk.ChatService;
    router.rpc(method.tailConversations, (requests, { signal }) => this.#tails(requests, signal));
    router.rpc(method.typing, () => {
      this.calls.push("typing");
      return {};
    });
    router.rpc(method.appendMessage, (_, { responseHeader }) => {
      const leader = this.leaders.get(CHAT);
      if (leader !== undefined) responseHeader.set("eunoe-leader", leader);
      this.calls.push("append");
      return { ack: {} };
    });
  }

  async *#tails(requests: AsyncIterable<sdk.TailConversationsRequest>, signal: AbortSignal) {
    this.streams++;
    if (this.fault === "stream") throw new ConnectError("no such method", Code.Unimplemented);
    const cursors: Cursor[] = [];
    this.#subscribe(requests, cursors).catch(() => undefined);
    this.openStreams++;
    signal.addEventListener("abort", () => this.openStreams--);
    while (!signal.aborted) {
      await sleep(2);
      if (cursors.length > 0) yield { events: cursors.flatMap((cursor) => this.#events(cursor)) };
    }
  }

  async #subscribe(requests: AsyncIterable<sdk.TailConversationsRequest>, cursors: Cursor[]) {
    for await (const { subscribe } of requests) {
      for (const { id, tail } of subscribe) {
        const position = tail!.start.value;
        if (position !== undefined) this.resumed++;
        cursors.push({ id, conversationId: tail!.conversation!.name.value!, seq: Number(position ?? this.log.head) });
      }
    }
  }

  #events(cursor: Cursor): sdk.SubscriptionEvent[] {
    const { id, named } = cursor;
    if (this.fault === "subscription") {
      const value = { code: Code.ResourceExhausted };
      return [create(sdk.SubscriptionEventSchema, { id, outcome: { case: "error", value } })];
    }
    if (named !== undefined && cursor.seq === this.log.head) return [];
    const event =
      named === undefined
        ? ({ case: "heartbeat", value: create(sdk.HeartbeatSchema) } as const)
        : ({ case: "message", value: { seq: BigInt(++cursor.seq) } } as const);
    cursor.named = this.leaders.get(cursor.conversationId) ?? "";
    const leader = cursor.named === named ? "" : cursor.named;
    const value = { event, position: String(cursor.seq) };
    return [create(sdk.SubscriptionEventSchema, { id, leader, outcome: { case: "tail", value } })];
  }
}

/** What a subscriber has been told. */
interface Seen {
  seqs: number[];
  states: Set<string>;
  errors: string[];
}

/** Two nodes and a client whose stream starts on `first`. The client's clock moves only with `step`. */
async function setUp(t: TestContext, streamsRequests = true) {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  t.mock.method(Math, "random", () => 0);
  const log = { head: 0 };
  const first = new TailNode(log);
  const second = new TailNode(log);
  for (const node of [first, second]) {
    const link = await serve(t, (router) => node.routes(router));
    const open = () => (node.fault === "unreachable" ? Promise.reject(connectFailed("no route")) : link.open());
    node.link = { ...link, streamsRequests, open };
  }
  const pool = new Pool([second.link, first.link], "acme", resolveTimeouts(), undefined);
  t.after(() => pool.close());
  const hub = new Hub(pool);
  const subscribers: Seen[] = [];

  async function until(condition: () => boolean, between: () => unknown = () => sleep(20)) {
    for (let steps = 0; !condition(); steps++) {
      assert.ok(steps < STEPS_MAX, `never happened: ${condition.toString()}`);
      await between();
    }
  }

  async function follow(...conversationIds: string[]) {
    for (const value of conversationIds) {
      const seen: Seen = { seqs: [], states: new Set(), errors: [] };
      subscribers.push(seen);
      hub.add({
        target: { conversation: create(sdk.ConversationNameSchema, { name: { case: "id", value } }), purpose: "p" },
        onEvent: (event) => event.case === "message" && seen.seqs.push(Number(event.value.seq)),
        onConnection: (state) => seen.states.add(state),
        onError: (error) => seen.errors.push(error.reason),
      });
      // A subscriber that is added while the stream opens would restart it on the next node.
      await until(() => seen.states.size > 0);
    }
  }

  /** Appends messages, and checks that every subscriber has got each once, in order and without a failure. */
  async function step(ms = STEP_MS) {
    now += ms;
    log.head += 3;
    await until(() => subscribers.every(({ seqs }) => seqs.length >= log.head));
    const seqs = Array.from({ length: log.head }, (_, index) => index + 1);
    for (const seen of subscribers) assert.deepEqual(seen, { seqs, states: new Set(["connected"]), errors: [] });
  }

  async function steps(ms?: number) {
    for (let count = 0; count < 10; count++) await step(ms);
  }

  const stepUntil = (condition: () => boolean) => until(condition, step);
  return { first, second, pool, follow, steps, stepUntil };
}

for (const streamsRequests of [true, false]) {
  const client = streamsRequests ? "Node.js" : "a browser";
  test(`the stream of ${client} follows the first leader and a later one`, async (t) => {
    const { first, second, follow, steps, stepUntil } = await setUp(t, streamsRequests);
    first.leaders.set(CHAT, second.link.address);
    await follow(CHAT);
    await stepUntil(() => second.resumed === 1 && first.openStreams === 0);
    await steps();
    first.leaders.clear();
    second.leaders.set(CHAT, first.link.address);
    await stepUntil(() => first.resumed === 1 && second.openStreams === 0);
    await steps();
    assert.deepEqual([first.resumed, second.resumed], [1, 1]);
  });
}

for (const fault of ["unreachable", "stream", "subscription"] as const) {
  test(`the stream stays until the leader serves it (${fault})`, async (t) => {
    const { first, second, follow, steps, stepUntil } = await setUp(t);
    first.leaders.set(CHAT, second.link.address);
    second.fault = fault;
    await follow(CHAT);
    await steps();
    assert.deepEqual([first.streams, second.resumed], [1, 0]);
    second.fault = undefined;
    await stepUntil(() => second.resumed === 1);
  });
}

test("a leader that has failed recently is not contacted", async (t) => {
  const { first, second, pool, follow, steps, stepUntil } = await setUp(t);
  first.leaders.set(CHAT, second.link.address);
  pool.penalise(second.link);
  await follow(CHAT);
  await steps(1_000);
  assert.equal(second.streams, 0);
  await stepUntil(() => second.resumed === 1);
});

test("a leader that is not an endpoint is not contacted", async (t) => {
  const { first, second, follow, steps } = await setUp(t);
  const stranger = new TailNode(first.log);
  const { address } = await serve(t, (router) => stranger.routes(router));
  first.leaders.set(CHAT, address);
  await follow(CHAT);
  await steps();
  assert.deepEqual([first.streams, second.streams, stranger.streams], [1, 0, 0]);
});

test("two nodes that name each other do not move the stream", async (t) => {
  const { first, second, follow, steps, stepUntil } = await setUp(t);
  first.leaders.set(CHAT, second.link.address);
  second.leaders.set(CHAT, first.link.address);
  await follow(CHAT);
  await stepUntil(() => second.streams > 0);
  await steps();
  assert.deepEqual([first.streams, second.streams], [1, 1]);
});

test("conversations with different leaders do not move the stream", async (t) => {
  const { first, second, follow, steps, stepUntil } = await setUp(t);
  first.leaders.set(CHAT, second.link.address);
  second.leaders.set(OTHER_CHAT, first.link.address);
  await follow(OTHER_CHAT, CHAT, CHAT);
  await steps();
  assert.deepEqual([first.streams, second.streams], [1, 0]);
  second.leaders.clear();
  first.leaders.set(OTHER_CHAT, second.link.address);
  await stepUntil(() => second.resumed === 3);
});

test("calls follow the hint of a subscription", async (t) => {
  const { first, second, pool, follow } = await setUp(t);
  const { chat } = createClient(pool);
  first.leaders.set(CHAT, second.link.address);
  await follow(CHAT);
  await chat.typing({ conversationId: CHAT });
  await chat.typing({ conversationId: CHAT });
  assert.deepEqual([first.calls, second.calls], [[], ["typing", "typing"]]);
});

test("appends follow each change of leader after one call", async (t) => {
  const { first, second, pool } = await setUp(t);
  const { chat } = createClient(pool);
  const message = { conversationId: CHAT, author: sdk.agent("a"), parts: [sdk.text("hi")], purpose: "p" };
  for (const leader of [second, first, second]) {
    const follower = leader === first ? second : first;
    leader.leaders.clear();
    follower.leaders.set(CHAT, leader.link.address);
    await chat.append(message);
    follower.calls.length = 0;
    await chat.append(message);
    await chat.append(message);
    assert.deepEqual(follower.calls, []);
  }
});
