// Keeps the view of a conversation current, and deletes the content that Eunoe no longer serves.
import type { CallOptions } from "../calls/settings.js";
import type { TokenEvent } from "../calls/tokens.js";
import { ContentState, ConversationState } from "../generated/eunoe/chat/v1/chat_pb.js";
import { readBackward } from "./backward.js";
import { type ConversationView, GONE, LOADING } from "./events.js";
import type { Feed } from "./feed.js";
import { fold } from "./fold.js";
import type { PlainMessage } from "./plain.js";

const PAGE_SIZE = 50;
/** The most messages that are read again after a reset. */
const RELOAD_MAX = 1_000;
/** How long the view may show content that a reset has outdated. */
const OUTDATED_MS = 1_000;
const LASTING = { outlastsClosing: true };

export class Timeline {
  view = LOADING;
  /** The messages without a gap, annotations included. */
  #rows: readonly PlainMessage[] = [];
  readonly #removers: (() => void)[];
  #removeReader: (() => void) | undefined;
  /** Counts the resets, each of which outdates the reads in progress. */
  #resets = 0;
  /** Runs while the view is outdated. */
  #outdated: ReturnType<typeof setTimeout> | undefined;
  /** How many messages the newest read asks for. */
  #count = PAGE_SIZE;
  #isClosed = false;
  /** Counts the events `closed`, each of which outdates a read of the state. */
  #closings = 0;
  #isStopped = false;
  #loading: Promise<void>;
  #older: Promise<void> | undefined;

  constructor(
    readonly feed: Feed,
    private readonly show: (view: ConversationView) => void,
  ) {
    this.#removers = [
      feed.on("change", (changed) => this.#set({}, this.#rows.map((it) => (it.id === changed.id ? changed : it))), LASTING),
      feed.on("reset", ({ cause }) => this.#reset(cause === "gone"), LASTING),
      feed.on("token", (event) => this.#onToken(event), LASTING),
      feed.on("closed", () => this.#close(), LASTING),
      feed.on("heartbeat", () => void this.#noticeReopening(), LASTING),
    ];
    this.#loading = this.#load();
  }

  stop(): void {
    this.#resets++;
    this.#isStopped = true;
    clearTimeout(this.#outdated);
    for (const remove of [this.#removeReader, ...this.#removers]) remove?.();
  }

  loadOlder(): Promise<void> {
    return (this.#older ??= this.#readOlder().finally(() => (this.#older = undefined)));
  }

  /** Starts again after a reset. */
  async #readOlder(): Promise<void> {
    if (!this.view.hasOlder) return;
    for (let isDone = false; !isDone; ) {
      const resets = this.#resets;
      await this.#loading;
      if (resets !== this.#resets) continue;
      const [first] = this.#rows;
      if (first === undefined || !this.view.hasOlder || this.#isStopped || this.feed.isStopped) return;
      await this.feed.read(
        (options) => readBackward(this.feed, PAGE_SIZE, BigInt(first.seq - 1), options),
        (older, { hasMore }) => {
          isDone = resets === this.#resets;
          if (isDone) this.#set({ hasOlder: hasMore }, [...older.reverse(), ...this.#rows]);
        },
      );
    }
  }

  async #load(): Promise<void> {
    const { feed } = this;
    const resets = this.#resets;
    const orDrop =
      <T>(read: (options: CallOptions) => Promise<T>) =>
      (options: CallOptions): Promise<T> =>
        read(options).catch((error: unknown) => {
          if (resets === this.#resets && this.#outdated !== undefined) this.#replace(LOADING, []);
          throw error;
        });
    const closings = this.#closings;
    const found = await feed.persist(orDrop((options) => feed.chat.getConversation(feed.target, options)));
    if (found === undefined || resets !== this.#resets) return;
    if (found.conversation?.contentState !== ContentState.OK) return this.#replace(GONE, []);
    if (closings === this.#closings) this.#isClosed = found.conversation.state !== ConversationState.OPEN;
    await feed.read(
      orDrop((options) => readBackward(feed, this.#count, undefined, options)),
      (newest, { headSeq, hasMore }) => {
        if (resets !== this.#resets) return;
        const listening = { ...LASTING, after: headSeq, hasPage: true };
        this.#removeReader = feed.on("message", (message) => this.#append(message), listening);
        this.#replace({ state: this.#isClosed ? "closed" : "open", hasOlder: hasMore }, newest.reverse());
      },
    );
  }

  #append(message: PlainMessage): void {
    // A closed conversation accepts annotations.
    this.#isClosed &&= message.annotation !== undefined;
    this.#set({ state: this.#isClosed ? "closed" : "open" }, [...this.#rows, message]);
  }

  /** The event does not name the content, so this reads all of it again. */
  #reset(isGone: boolean): void {
    this.#outdate();
    if (isGone) return this.#replace(GONE, []);
    if (this.view.state !== "loading") this.#outdated ??= setTimeout(() => this.#replace(LOADING, []), OUTDATED_MS);
    this.#loading = this.#load();
  }

  #onToken(event: TokenEvent): void {
    if (event === "signedIn") this.#reset(false);
    if (event !== "signedOut") return;
    this.#outdate();
    this.#replace(LOADING, []);
  }

  /** Stops adding to the view, and notes how much of it to read again. */
  #outdate(): void {
    this.#resets++;
    this.#removeReader?.();
    this.#count = Math.min(RELOAD_MAX, Math.max(this.#count, this.view.messages.length));
  }

  /** No event reports a reopening, but each check of a closed conversation starts with a heartbeat. */
  async #noticeReopening(): Promise<void> {
    if (!this.#isClosed) return;
    const { feed } = this;
    const closings = this.#closings;
    const isCurrent = (): boolean => closings === this.#closings && !this.#isStopped;
    // The event `closed` often arrives with the heartbeat, and saves the read.
    const found = await feed.persist(async (options) =>
      isCurrent() ? feed.chat.getConversation(feed.target, options) : undefined,
    );
    if (found?.conversation?.state !== ConversationState.OPEN || !isCurrent()) return;
    this.#isClosed = false;
    if (this.view.state === "closed") this.#set({ state: "open" });
  }

  #close(): void {
    this.#closings++;
    this.#isClosed = true;
    if (this.view.state === "open") this.#set({ state: "closed" });
  }

  #replace(change: Partial<ConversationView>, rows: readonly PlainMessage[]): void {
    clearTimeout(this.#outdated);
    this.#outdated = undefined;
    this.#set(change, rows);
  }

  #set(change: Partial<ConversationView>, rows?: readonly PlainMessage[]): void {
    this.#rows = rows ?? this.#rows;
    this.show((this.view = { ...this.view, ...change, ...(rows && { messages: fold(rows) }) }));
  }
}
