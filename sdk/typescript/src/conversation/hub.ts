// The one stream on which a client follows all its conversations. It outlasts every temporary failure.
import { create, type MessageInitShape } from "@bufbuild/protobuf";

import { acting, Actor, differ, type Person, personChanged } from "../calls/actor.js";
import { type Attempt, Call } from "../calls/call.js";
import type { Link, Pool } from "../calls/pool.js";
import { conversationIdOf } from "../calls/requests.js";
import { fromStatus, fromThrown } from "../calls/status.js";
import { only } from "../calls/stream.js";
import { isTemporary, pause } from "../calls/temporary.js";
import type { TokenEvent } from "../calls/tokens.js";
import { amend, type EunoeError, interrupted, present } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { chooseGuide, leaderServes } from "./leaders.js";
import { Numbering } from "./numbering.js";

/** The most entries in each list of a request. */
const CHANGES_MAX = 1_000;
const RETRY_MS = 1_000;
/** A review visits every subscription, so not every response starts one. */
const REVIEW_MS = 1_000;
/** Limits how often the stream moves, and how often a leader that refuses it is asked. */
const TRIAL_PAUSE_MS = 10_000;

/** `offline` follows several failed attempts, and more are made. After `stopped`, none is. */
export type ConnectionState = "connecting" | "connected" | "offline" | "stopped";

/** Follows one conversation from the time of its first event. */
export interface Subscriber {
  readonly target: { conversation: pb.ConversationName; purpose: string };
  /** If it is set, the subscriber ends when another person is signed in. */
  readonly person?: Person | undefined;
  /** Whether it needs drafts and read markers. After a change, it must call `renew`. */
  readonly wantsNotices?: boolean;
  /** After `closed`, it must call `remove` or `add`. */
  onEvent(event: pb.TailConversationResponse["event"]): void;
  onConnection(state: ConnectionState): void;
  /** Precedes the event with which the sequence numbers change. */
  onRenumbered?(): void;
  /** Precedes the first event after an interruption, during which notices were lost. */
  onResumed?(): void;
  /** Its subscription has ended for a temporary reason, and will be resumed. */
  onInterrupted?(error: EunoeError): void;
  onToken?(event: TokenEvent): void;
  /** Unless the error is `retryable`, the subscriber has been removed. */
  onError(error: EunoeError): void;
}

interface Entry {
  readonly subscriber: Subscriber;
  readonly numbering: Numbering;
  position: string;
  /** Its id on the current stream. */
  id?: bigint | undefined;
  /** Runs while it waits to be subscribed again. */
  timer?: ReturnType<typeof setTimeout> | undefined;
  /** Whether it has had an event under that id. */
  isAnswered?: boolean;
  /** Whether it has asked for notices under that id. */
  hasNotices?: boolean;
  failures: number;
}

type Request = MessageInitShape<typeof pb.TailConversationsRequestSchema>;
type Responses = AsyncIterable<pb.TailConversationsResponse>;

export class Hub {
  readonly #entries = new Map<Subscriber, Entry>();
  readonly #subscribed = new Map<bigint, Entry>();
  #unsubscribed: bigint[] = [];
  #lastId = 0n;
  /** Ends the current stream. It exists while the hub runs. */
  #restart: AbortController | undefined;
  /** Sends changes on the current stream. A browser has none, because it sends only complete requests. */
  #send: (() => void) | undefined;
  /** The conversation to whose leader the stream has moved. After a failure, the nodes take turns again. */
  #guide: string | undefined;
  #reviewAt = 0;
  /** Whose token has opened the current stream. */
  #person: Person | undefined;
  /** Whom the last token has named. */
  #signedIn: Person | undefined;
  readonly #isShared: boolean;

  /**
   * A subscription cannot read as a visitor. A hub that is not shared uses `TailConversation` instead. It has one
   * subscriber, and ends with that one's removal.
   */
  constructor(
    readonly pool: Pool,
    { isShared = true } = {},
  ) {
    this.#isShared = isShared;
    pool.running.add(this.#onClose);
    pool.tokens?.watchers.add(this.#onPerson);
    pool.tokens?.observers.add(this.#onToken);
  }

  readonly #onClose = (): void => {
    for (const { timer } of this.#entries.values()) clearTimeout(timer);
    for (const subscriber of [...this.#entries.keys()]) subscriber.onConnection("stopped");
    this.#entries.clear();
  };

  readonly #onPerson = (person: Person): void => {
    if (differ(this.#person, person)) this.#restart?.abort();
    if (person !== this.#signedIn) this.#dismissAllBut(person);
    this.#signedIn = person;
  };

  readonly #onToken = (event: TokenEvent): void => {
    if (event === "forgotten") this.#reconnect();
    for (const subscriber of [...this.#entries.keys()]) subscriber.onToken?.(event);
  };

  /** Subscribes after a delay. A known subscriber continues from its position. */
  add(subscriber: Subscriber, delayMs = 0): void {
    if (this.pool.isClosed) return subscriber.onConnection("stopped");
    const entry = this.#entries.get(subscriber) ?? { subscriber, numbering: new Numbering(), position: "", failures: 0 };
    this.#entries.set(subscriber, entry);
    if (!this.#isShared) this.#guide = conversationIdOf(subscriber.target);
    if (entry.id === undefined) this.#later(entry, delayMs);
  }

  remove(subscriber: Subscriber): void {
    if (!this.#isShared) {
      this.pool.running.delete(this.#onClose);
      this.pool.tokens?.watchers.delete(this.#onPerson);
      this.pool.tokens?.observers.delete(this.#onToken);
    }
    const entry = this.#entries.get(subscriber);
    if (entry === undefined) return;
    this.#entries.delete(subscriber);
    clearTimeout(entry.timer);
    this.#unsubscribe(entry);
    this.#update();
  }

  /** Subscribes again from the same position, if the subscriber now wants other events. */
  renew(subscriber: Subscriber): void {
    const entry = this.#entries.get(subscriber);
    if (entry?.id === undefined || entry.hasNotices === subscriber.wantsNotices) return;
    this.#unsubscribe(entry);
    this.#update();
  }

  #unsubscribe(entry: Entry): void {
    if (entry.id !== undefined && this.#subscribed.delete(entry.id)) this.#unsubscribed.push(entry.id);
    entry.id = undefined;
  }

  #later(entry: Entry, delayMs: number, changesNode = false): void {
    clearTimeout(entry.timer);
    entry.timer = setTimeout(() => {
      entry.timer = undefined;
      if (changesNode) this.#restart?.abort();
      this.#update();
    }, delayMs);
    this.#update();
  }

  /** Drops the stream. The next one asks who is signed in, also for those that wait, such as a closed conversation. */
  #reconnect(): void {
    this.#restart?.abort();
    for (const entry of this.#entries.values()) if (entry.timer !== undefined) this.#later(entry, 0);
  }

  #dismissAllBut(person: Person | undefined): void {
    const others = [...this.#entries.values()].filter(({ subscriber }) => differ(subscriber.person, person));
    for (const entry of others) this.#report(entry, personChanged());
  }

  #wanted(): Entry[] {
    return [...this.#entries.values()].filter(({ timer }) => timer === undefined);
  }

  /** Makes the stream match the entries. */
  #update(): void {
    const wanted = this.#wanted();
    if (wanted.length === 0) return this.#restart?.abort();
    if (this.#restart === undefined) return void this.#run();
    if (this.#unsubscribed.length === 0 && wanted.every(({ id }) => id !== undefined)) return;
    // A new stream asks who is signed in.
    const hasStranger = wanted.some(({ subscriber }) => differ(subscriber.person, this.#person));
    if (this.#send && !hasStranger) this.#send();
    else this.#restart.abort();
  }

  async #run(): Promise<void> {
    while (this.#wanted().length > 0) {
      const { signal } = (this.#restart = new AbortController());
      const retries = (error: EunoeError): boolean => isTemporary(this.pool, error);
      const call = new Call(this.pool, { signal }, { conversationId: this.#guide, retries, isForAnyone: true });
      try {
        for (;;) {
          await this.#stream(call).catch((thrown: unknown) => {
            if (!signal.aborted) for (const entry of this.#wanted()) this.#noteFailure(entry, fromThrown(thrown));
            return call.recover(thrown);
          });
        }
      } catch (thrown) {
        if (signal.aborted || this.pool.isClosed) continue;
        const error = fromThrown(thrown);
        for (const entry of this.#wanted()) this.#report(entry, error);
        if (this.#wanted().length > 0) await pause(this.pool, signal);
      } finally {
        call.end();
      }
    }
    this.#restart = undefined;
  }

  async #stream(call: Call): Promise<never> {
    const { attemptMs, silenceMs } = this.pool.timeouts;
    try {
      const attempt = await call.start();
      const { link, person } = attempt;
      if (differ(person, this.pool.tokens?.person)) throw interrupted("another person has signed in");
      this.#person = person;
      const forgets = this.pool.tokens?.forgets;
      this.#dismissAllBut(person);
      const opening = this.#isShared ? this.#openShared(attempt) : this.#openSingle(attempt);
      const responses = (await call.wait(opening, attemptMs))[Symbol.asyncIterator]();
      for (;;) {
        const next = await call.wait(responses.next(), silenceMs, () => interrupted("the node stopped responding"));
        if (next.done) throw interrupted("the node ended the stream");
        call.progress();
        for (const event of next.value.events) if (forgets === this.pool.tokens?.forgets) this.#deliver(event, link);
        if (this.#isShared && performance.now() >= this.#reviewAt) void this.#review(attempt);
      }
    } finally {
      for (const entry of this.#subscribed.values()) entry.id = undefined;
      this.#subscribed.clear();
      this.#unsubscribed = [];
      this.#send = undefined;
      this.#person = undefined;
    }
  }

  async #openShared({ link, transport, headers, signal }: Attempt): Promise<Responses> {
    const requests = this.#requests(link.streamsRequests, signal);
    return (await transport.stream(pb.ChatService.method.tailConversations, signal, undefined, headers, requests)).message;
  }

  /** Opens the only subscriber's tail, and gives its events the form of a subscription's. */
  async #openSingle({ transport, headers, signal }: Attempt): Promise<Responses> {
    const [entry] = this.#wanted();
    if (entry === undefined || signal.aborted) throw interrupted("the attempt has ended");
    const { id, tail } = this.#subscription(entry);
    const request = only({ ...present(tail), tenant: this.pool.tenant });
    const { message } = await transport.stream(pb.ChatService.method.tailConversation, signal, undefined, headers, request);
    async function* responses(): Responses {
      for await (const value of message) {
        yield create(pb.TailConversationsResponseSchema, { events: [{ id, outcome: { case: "tail", value } }] });
      }
    }
    return responses();
  }

  /** Moves the stream if another node is a better place for it. Events keep arriving until that node has answered. */
  async #review({ link, signal, person }: Attempt): Promise<void> {
    this.#reviewAt = performance.now() + REVIEW_MS;
    const entries = [...this.#subscribed.values()];
    const seats = entries.map(({ subscriber: { target }, isAnswered }) => ({
      target,
      leader: isAnswered ? this.pool.leaderOf(conversationIdOf(target)) : link,
    }));
    const guide = chooseGuide(this.pool, link, seats);
    if (guide === undefined) return;
    this.#reviewAt = Infinity;
    const isServed = await leaderServes(this.pool, guide, acting({ signal }, new Actor(person)));
    this.#reviewAt = performance.now() + TRIAL_PAUSE_MS;
    if (!isServed || signal.aborted) return;
    this.#guide = conversationIdOf(guide.target);
    this.#restart?.abort();
  }

  async *#requests(staysOpen: boolean, signal: AbortSignal): AsyncGenerator<Request, void> {
    let changed: PromiseWithResolvers<void> | undefined;
    signal.addEventListener("abort", () => changed?.resolve());
    while (!signal.aborted) {
      changed = Promise.withResolvers();
      if (staysOpen) this.#send = changed.resolve;
      const added = this.#wanted().filter(({ id }) => id === undefined);
      const subscribe = added.map((entry) => this.#subscription(entry));
      const unsubscribe = this.#unsubscribed.splice(0);
      while (subscribe.length + unsubscribe.length > 0) {
        const { tenant } = this.pool;
        yield { tenant, subscribe: subscribe.splice(0, CHANGES_MAX), unsubscribe: unsubscribe.splice(0, CHANGES_MAX) };
      }
      if (!staysOpen) return;
      await changed.promise;
    }
  }

  #subscription(entry: Entry): pb.Subscription {
    entry.id = ++this.#lastId;
    entry.isAnswered = false;
    this.#subscribed.set(entry.id, entry);
    const start = entry.position === "" ? undefined : ({ case: "position", value: entry.position } as const);
    const { target, wantsNotices } = entry.subscriber;
    entry.hasNotices = wantsNotices;
    const tail = { ...target, start, drafts: wantsNotices, readMarkers: wantsNotices };
    return create(pb.SubscriptionSchema, { id: entry.id, tail });
  }

  #deliver({ id, outcome, leader }: pb.SubscriptionEvent, link: Link): void {
    const entry = this.#subscribed.get(id);
    if (entry === undefined || outcome.case === undefined) return;
    if (outcome.case === "error" || outcome.value.event.case === "closed") {
      this.#subscribed.delete(id);
      entry.id = undefined;
    }
    if (outcome.case === "tail") {
      // Only on the first event does the lack of a hint mean that this node leads.
      if (this.#isShared && (leader !== "" || !entry.isAnswered)) {
        this.pool.learn(conversationIdOf(entry.subscriber.target), leader || link.address);
      }
      if (!entry.isAnswered && entry.position !== "") entry.subscriber.onResumed?.();
      entry.isAnswered = true;
      entry.position = outcome.value.position || entry.position;
      entry.failures = 0;
      entry.subscriber.onConnection("connected");
      if (entry.numbering.changesWith(outcome.value)) entry.subscriber.onRenumbered?.();
      return entry.subscriber.onEvent(outcome.value.event);
    }
    const error = fromStatus(outcome.value);
    if (!isTemporary(this.pool, error)) return this.#report(entry, error);
    this.#later(entry, error.retryAfterMs ?? (entry.failures === 0 ? 0 : RETRY_MS), error.code === "UNAVAILABLE");
    this.#noteFailure(entry, error);
  }

  #noteFailure(entry: Entry, error: EunoeError): void {
    this.#guide = undefined;
    entry.subscriber.onInterrupted?.(error);
    entry.subscriber.onConnection(++entry.failures > 2 ? "offline" : "connecting");
  }

  #report({ subscriber }: Entry, error: EunoeError): void {
    const retryable = isTemporary(this.pool, error);
    if (!retryable) this.remove(subscriber);
    subscriber.onError(amend(error, { retryable }));
  }
}
