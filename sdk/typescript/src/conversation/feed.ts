// One subscription for all handlers of a conversation. It starts now, and a handler reads earlier messages in pages.
import { acting, Actor, differ, type Person, personChanged } from "../calls/actor.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { isTemporary, pause } from "../calls/temporary.js";
import type { TokenEvent } from "../calls/tokens.js";
import { amend, type ErrorCode, type EunoeError, present } from "../error.js";
import type * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import type { Chat } from "../services/chat.js";
import { type ConversationEvents, notify } from "./events.js";
import type { ConnectionState, Hub, Subscriber } from "./hub.js";
import { type PlainMessage, plainParticipant } from "./plain.js";

/** A closed conversation has no subscription, but can still be annotated, redacted, erased or reopened. */
const CLOSED_POLL_MS = 15_000;
const UNREADABLE: readonly ErrorCode[] = ["NOT_FOUND", "PERMISSION_DENIED", "FAILED_PRECONDITION"];
/** The resumed subscription reports what was erased or withheld, but it may be long in coming. */
const FENCES = ["ERASED_MEANWHILE", "POLICY_CHANGED"];

export type FeedEvent = "message" | "change" | "reset" | "typing" | "closed";

/** The further events are only for the SDK's own handlers. */
interface FeedEvents extends Pick<ConversationEvents, FeedEvent> {
  token: TokenEvent;
  heartbeat: undefined;
  /** A node sends drafts and read markers only while this has a handler. */
  draft: pb.Draft;
  readMarker: pb.ReadMarker;
  /** A message of the subscription, also if no handler of `message` has caught up. */
  arrival: PlainMessage;
  resumed: undefined;
  fenced: undefined;
  stopped: undefined;
}

/** The settings of a handler. */
export interface Listening {
  /** Whether it stays after `closed`. */
  outlastsClosing?: boolean;
  /** For `message`: the last one that it does not need. Without this, it gets all. */
  after?: bigint;
  /** Whether `after` is the head of a page that this feed has just read. */
  hasPage?: boolean;
  /** Whether the sequence numbers have changed since it got the message `after`. */
  isRenumbered?: boolean;
  /** The last message that it has got, other than a private note. It has a number before and after such a change. */
  lastPublicId?: string | undefined;
}

/** Consecutive messages, and whether more follow in their direction. */
export interface Page {
  messages: pb.Message[];
  headSeq: bigint;
  hasMore: boolean;
}

interface Listener extends Listening {
  event: keyof FeedEvents;
  handler: (value: never) => void;
  /** The sequence number of the next message that it needs. */
  next: bigint;
  /** Resolves when it has caught up. */
  reading?: Promise<void> | undefined;
}

/** What has happened while a page was being read. */
interface Meanwhile {
  messages: Map<string, pb.Message>;
  /** Whether content was erased or withheld, or the token forgotten. */
  isOutdated: boolean;
}

/** Whether no message shows where a reader is in the new numbers. It continues with the subscription's next message. */
function isAdrift({ isRenumbered, lastPublicId }: Listener): boolean {
  return isRenumbered === true && lastPublicId === undefined;
}

function continueAt(reader: Listener, seq: bigint): void {
  reader.next = seq;
  reader.isRenumbered = false;
}

export class Feed implements Subscriber {
  readonly #listeners = new Set<Listener>();
  readonly #reads = new Set<Meanwhile>();
  readonly #stopped = new AbortController();
  /** Resolves with the first event. A page that is read afterwards leaves no gap. */
  readonly #started = Promise.withResolvers<void>();
  /** The last message of the subscription. */
  #head = 0n;
  /** How often the sequence numbers have changed. */
  renumberings = 0;

  constructor(
    private readonly hub: Hub,
    readonly chat: Chat,
    /** It names no conversation until that is created. The feed then waits for `poll`. */
    readonly target: Subscriber["target"],
    readonly person: Person | undefined,
    private readonly plain: (message: pb.Message) => PlainMessage,
    private readonly report: { connection: (state: ConnectionState) => void; error: (error: EunoeError) => void },
  ) {
    if (!this.isWaiting) return;
    // The hub stops and dismisses only its subscribers.
    hub.pool.running.add(this.stop);
    hub.pool.tokens?.watchers.add(this.#onPerson);
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  /** Whether the conversation has yet to be created. */
  get isWaiting(): boolean {
    return this.target.conversation.name.value === "";
  }

  get wantsNotices(): boolean {
    return [...this.#listeners].some(({ event }) => event === "draft");
  }

  /** Returns a function that removes the handler. The feed stops with its last one. */
  on<Event extends keyof FeedEvents>(
    event: Event,
    handler: (value: FeedEvents[Event]) => void,
    settings: Listening = {},
  ): () => void {
    const listener: Listener = { ...settings, event, handler, next: (settings.after ?? 0n) + 1n };
    if (this.isStopped) return () => undefined;
    this.#listeners.add(listener);
    if (!settings.hasPage) this.poll();
    this.hub.renew(this);
    if (event === "message") this.#catchUp(listener, !settings.hasPage);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.stop();
      // A view removes its handlers one by one, and the feed usually stops with the last.
      else queueMicrotask(() => this.hub.renew(this));
    };
  }

  readonly stop = (): void => {
    if (this.isStopped) return;
    this.#stopped.abort();
    this.#emit("stopped", undefined);
    this.#listeners.clear();
    this.#started.resolve();
    this.hub.pool.running.delete(this.stop);
    this.hub.pool.tokens?.watchers.delete(this.#onPerson);
    this.hub.remove(this);
    this.report.connection("stopped");
  };

  readonly #onPerson = (person: Person): void => {
    if (this.isWaiting && differ(this.person, person)) this.end(personChanged());
  };

  /** Reports that nothing is readable, and stops. */
  end(error: EunoeError): void {
    if (this.isStopped) return;
    this.#emit("reset", { cause: "gone" });
    this.report.error(error);
    this.stop();
  }

  /** Subscribes now, also if the conversation is closed and waits for its next check. */
  poll(): void {
    if (!this.isStopped && !this.isWaiting) this.hub.add(this);
  }

  /** Repeats a read until it succeeds. Returns nothing once the feed has stopped. */
  async persist<T>(read: (options: CallOptions) => Promise<T>): Promise<T | undefined> {
    const { signal } = this.#stopped;
    for (await this.#started.promise; !signal.aborted; await pause(this.hub.pool, signal)) {
      try {
        return await read(acting({ signal }, new Actor(this.person)));
      } catch (thrown) {
        const error = fromThrown(thrown);
        if (error.reason === "CALL_CANCELLED") break;
        this.onError(amend(error, { retryable: isTemporary(this.hub.pool, error) }));
      }
    }
    return undefined;
  }

  /** Passes a page to `use`, with all events that the handlers have got meanwhile applied to it. */
  async read(
    fetch: (options: CallOptions) => Promise<Page>,
    use: (messages: PlainMessage[], page: Page) => void,
  ): Promise<void> {
    for (let isDone = false; !isDone; ) {
      const meanwhile: Meanwhile = { messages: new Map(), isOutdated: false };
      this.#reads.add(meanwhile);
      const page = await this.persist(fetch);
      this.#reads.delete(meanwhile);
      if (page === undefined || this.isStopped) return;
      isDone = !meanwhile.isOutdated;
      if (isDone) use(page.messages.map((it) => this.plain(meanwhile.messages.get(it.id) ?? it)), page);
    }
  }

  onConnection(state: ConnectionState): void {
    if (state === "stopped") this.stop();
    else if (!this.isStopped) this.report.connection(state);
  }

  onRenumbered(): void {
    this.renumberings++;
    this.#head = 0n;
    for (const reader of this.#readers()) {
      if (reader.lastPublicId === undefined && !reader.after) reader.next = 1n;
      else reader.isRenumbered = true;
      this.#catchUp(reader, true);
    }
  }

  onResumed(): void {
    this.#emit("resumed", undefined);
  }

  onInterrupted({ reason }: EunoeError): void {
    if (FENCES.includes(reason)) this.#emit("fenced", undefined);
  }

  onToken(event: TokenEvent): void {
    if (event === "forgotten") for (const meanwhile of this.#reads) meanwhile.isOutdated = true;
    this.#emit("token", event);
  }

  onError(error: EunoeError): void {
    if (this.isStopped) return;
    const isRefused = !error.retryable && error.fromNode && UNREADABLE.includes(error.code);
    if (isRefused || error.reason === "PERSON_CHANGED") return this.end(error);
    this.report.error(error);
    if (!error.retryable) this.stop();
  }

  onEvent(event: pb.TailConversationResponse["event"]): void {
    this.#started.resolve();
    if (event.case === "message" || event.case === "edited" || event.case === "redacted") {
      for (const { messages } of this.#reads) messages.set(event.value.id, event.value);
      if (event.case === "message") this.#onMessage(event.value);
      else this.#emit("change", this.plain(event.value));
    } else if (event.case === "erased" || event.case === "withheld") {
      for (const meanwhile of this.#reads) meanwhile.isOutdated = true;
      this.#emit("reset", { cause: event.case });
    } else if (event.case === "typing") {
      this.#emit("typing", { participant: plainParticipant(event.value.participant), active: event.value.active });
    } else if (event.case === "draft" || event.case === "readMarker") {
      this.#emit(event.case, event.value);
    } else if (event.case === "closed") {
      this.hub.add(this, CLOSED_POLL_MS);
      void this.#close();
    } else if (event.case === "heartbeat") {
      this.#emit("heartbeat", undefined);
    }
  }

  #readers(): Listener[] {
    return [...this.#listeners].filter(({ event }) => event === "message");
  }

  #onMessage(stored: pb.Message): void {
    const readers = this.#readers();
    const message = this.plain(stored);
    this.#head = stored.seq;
    this.#emit("arrival", message);
    // A node reports no change of a message that it has yet to send, but a page may have had it before the change.
    const isChanged = message.edits > 0 || message.redaction !== undefined;
    if (isChanged && readers.some(({ next }) => next > stored.seq)) this.#emit("change", message);
    for (const reader of readers) {
      if (isAdrift(reader)) continueAt(reader, stored.seq);
      this.#offer(reader, message);
      this.#catchUp(reader, false);
    }
  }

  #offer(reader: Listener, message: PlainMessage): void {
    if (reader.isRenumbered || BigInt(message.seq) !== reader.next || !this.#listeners.has(reader)) return;
    reader.next++;
    if (!message.private) reader.lastPublicId = message.id;
    notify(reader.handler, message as never);
  }

  /** Reads what a handler lacks. `hasMore` is set if the subscription cannot show whether it lacks any. */
  #catchUp(reader: Listener, hasMore: boolean): void {
    const lacksAny = (): boolean => hasMore || reader.isRenumbered === true || reader.next <= this.#head;
    const isBehind = (): boolean => this.#listeners.has(reader) && !isAdrift(reader) && lacksAny();
    const fetch = async (options: CallOptions): Promise<Page> => {
      if (reader.isRenumbered && reader.lastPublicId !== undefined) {
        const message = { case: "messageId", value: reader.lastPublicId } as const;
        const last = await this.chat.getMessage({ ...this.target, message }, options);
        continueAt(reader, present(last.message).seq + 1n);
      }
      const start = { case: "fromSeq", value: reader.next } as const;
      const page = await this.chat.listMessages({ ...this.target, start, pageSize: 1_000 }, options);
      return { ...page, hasMore: page.nextPageToken !== "" };
    };
    const readAll = async (): Promise<void> => {
      do {
        await this.read(fetch, (messages, page) => {
          const { tokens } = this.hub.pool;
          const forgets = tokens?.forgets;
          // A handler may sign the person out.
          for (const message of messages) if (forgets === tokens?.forgets) this.#offer(reader, message);
          hasMore = page.hasMore || forgets !== tokens?.forgets;
        });
      } while (isBehind() && !this.hub.pool.isClosed);
      reader.reading = undefined;
    };
    if (isBehind()) reader.reading ??= readAll();
  }

  async #close(): Promise<void> {
    const isReading = (listener: Listener): boolean => listener.reading !== undefined;
    for (let slow; (slow = [...this.#listeners].find(isReading)); ) await slow.reading;
    const ending = [...this.#listeners].filter((it) => !it.outlastsClosing);
    this.#emit("closed", undefined);
    for (const listener of ending) this.#listeners.delete(listener);
    if (this.#listeners.size === 0) this.stop();
  }

  #emit<Event extends keyof FeedEvents>(name: Event, value: FeedEvents[Event]): void {
    for (const { event, handler } of this.#listeners) if (event === name) notify(handler, value as never);
  }
}
