// The hook's state and the conversation object, with events, acks, losses, reconnections and remounts in any order.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as settle } from "node:timers/promises";

import * as fc from "fast-check";

import { Pool } from "../src/calls/pool.js";
import { resolveTimeouts } from "../src/calls/settings.js";
import { Tokens } from "../src/calls/tokens.js";
import { type Client, createClient } from "../src/client.js";
import * as sdk from "../src/common.js";
import { mount } from "./mounted.js";
import { CHAT, SteppedNode } from "./stepped-node.js";

const TOKEN = `e30.${Buffer.from('{"iss":"i","sub":"v"}').toString("base64url")}.c2ln`;
const SETTINGS = { purpose: "support", id: CHAT };
const CALL_MS = 3_000;
/** A page has room for the messages of all steps. */
const STEPS_MAX = 50;
const HEALING_ROUNDS = 400;

/** One page and its node. */
class Run {
  readonly sent: string[] = [];
  readonly node = new SteppedNode();
  readonly client: Client;
  page: ReturnType<typeof mount>;

  constructor(
    readonly tick: (ms: number) => Promise<void>,
    token: sdk.TokenSource,
  ) {
    this.client = createClient(new Pool([this.node.link], "shop", resolveTimeouts({ callMs: CALL_MS }), new Tokens(token)));
    this.page = mount(this.client, SETTINGS);
  }

  remount() {
    this.page.unmount();
    this.page = mount(this.client, SETTINGS);
  }

  send() {
    this.sent.push(`text ${this.sent.length}`);
    this.page.get().send(this.sent.at(-1)!);
  }

  /** Checks the states since the last step. */
  check() {
    const stored = this.node.messages.map((it) => sdk.plainMessage(it));
    for (const { state, messages, pending } of this.page.states.splice(0)) {
      if (state === "loading") continue;
      assert.equal(state, "open");
      const own = messages.filter(({ author }) => author.kind === "visitor").map(({ text }) => text);
      assert.deepEqual([...own, ...pending.map(({ text }) => text)], this.sent);
      assert.deepEqual(messages, stored.filter(({ id }) => messages.some((it) => it.id === id)));
    }
  }
}

const STEPS = {
  send: (run: Run) => run.send(),
  store: ({ node }: Run) => node.store(),
  ack: ({ node }: Run) => node.ack(),
  lose: ({ node }: Run) => node.loseAppends(),
  event: ({ node }: Run) => node.report(1),
  answer: ({ node }: Run) => node.answer(),
  reconnect: ({ node }: Run) => node.breakStream(),
  remount: (run: Run) => run.remount(),
  reopen: ({ page }: Run) => page.get().reopen(),
  retry: ({ page }: Run) => page.get().retry(),
  reply: ({ node }: Run) => void node.write(sdk.agent("a"), [sdk.text("reply")]),
  echo: ({ node, sent }: Run) => void node.write(sdk.agent("a"), [sdk.text(sent.at(-1) ?? "")]),
  wait: ({ tick }: Run) => tick(1_000),
  timeOut: ({ tick }: Run) => tick(CALL_MS),
  async load({ node, tick }: Run) {
    for (let read = 0; read < 4; read++) await tick(50).then(() => node.answer());
  },
};

function fakeClock(t: TestContext) {
  let now = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  Object.defineProperty(performance, "now", { value: () => now, configurable: true });
  t.after(() => Reflect.deleteProperty(performance, "now"));
  return async (ms: number) => {
    now += ms;
    t.mock.timers.tick(ms);
    await settle();
  };
}

/** Lets everything arrive, except for the acks if they are lost for good. */
async function heal(run: Run, losesAcks: boolean) {
  const { node, page } = run;
  const isDone = ({ state, pending, messages } = page.get()) =>
    state === "open" && pending.length === 0 && messages.length === node.messages.length;
  for (let round = 0; round < HEALING_ROUNDS && !isDone(); round++) {
    node.store();
    if (losesAcks) node.loseAppends();
    else node.ack();
    node.answer();
    node.report(STEPS_MAX);
    await run.tick(250);
    page.get().retry();
    run.check();
  }
}

test("a page shows the stored messages and the unsent ones, each once", async (t) => {
  const tick = fakeClock(t);
  const names = Object.keys(STEPS) as (keyof typeof STEPS)[];
  const step = fc.constantFrom(...names, "send", "store", "event", "event", "load");
  const scenario = fc.record({
    steps: fc.array(step, { maxLength: STEPS_MAX, size: "max" }),
    ending: fc.constantFrom("acks arrive", "acks are lost"),
    hasFunction: fc.boolean(),
  });
  const property = fc.asyncProperty(scenario, async ({ steps, ending, hasFunction }) => {
    const run = new Run(tick, hasFunction ? () => TOKEN : TOKEN);
    try {
      for (const name of steps) {
        await STEPS[name](run);
        await tick(0);
        run.check();
      }
      await heal(run, ending === "acks are lost");
      const { messages, pending } = run.page.get();
      assert.deepEqual([messages, pending], [run.node.messages.map((it) => sdk.plainMessage(it)), []]);
      assert.deepEqual(messages.filter(({ author }) => author.kind === "visitor").map(({ text }) => text), run.sent);
    } finally {
      run.page.unmount();
      run.client.close();
    }
  });
  await fc.assert(property, { numRuns: Number(process.env.EUNOE_RUNS ?? 300) });
});

test("another person's message with the same text is not held back for ever if every send is lost", async (t) => {
  const run = new Run(fakeClock(t), TOKEN);
  for (const name of ["event", "load", "send", "load", "echo"] as const) await STEPS[name](run);
  for (let round = 0; round < HEALING_ROUNDS && run.page.get().messages.length === 0; round++) {
    for (const name of ["lose", "event", "load"] as const) await STEPS[name](run);
  }
  const { messages, pending } = run.page.get();
  assert.deepEqual(messages.map(({ author }) => author.kind), ["agent"]);
  assert.deepEqual([run.node.messages.length, pending[0]?.error?.outcome], [1, "unknown"]);
  run.client.close();
});
