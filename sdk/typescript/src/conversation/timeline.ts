// Keeps the view of a conversation current, and deletes the content that Eunoe no longer serves.
import { ContentState, ConversationState, Order } from "../generated/eunoe/chat/v1/chat_pb.js";
import type { ConversationView } from "./events.js";
import type { Feed } from "./feed.js";
import { fold } from "./fold.js";
import type { PlainMessage } from "./plain.js";

const PAGE_SIZE = 50;
const PAGE_SIZE_MAX = 1_000;
const LASTING = { outlastsClosing: true };
const GONE: ConversationView = { state: "gone", messages: [], hasOlder: false };

export class Timeline {
  view: ConversationView = { state: "loading", messages: [], hasOlder: false };
  /** The messages without a gap, annotations included. */
  #rows: readonly PlainMessage[] = [];
  readonly #removers: (() => void)[];
  #removeReader: (() => void) | undefined;
  /** Counts the resets, each of which outdates the reads in progress. */
  #resets = 0;
  #isClosed = false;
  #older: Promise<void> | undefined;

  constructor(
    readonly feed: Feed,
    private readonly show: (view: ConversationView) => void,
  ) {
    this.#removers = [
      feed.on("change", (changed) => this.#set({}, this.#rows.map((it) => (it.id === changed.id ? changed : it))), LASTING),
      feed.on("reset", ({ cause }) => this.#reset(cause === "gone"), LASTING),
      feed.on("closed", () => this.#close(), LASTING),
    ];
    void this.#load(PAGE_SIZE);
  }

  stop(): void {
    this.#resets++;
    for (const remove of [this.#removeReader, ...this.#removers]) remove?.();
  }

  loadOlder(): Promise<void> {
    return (this.#older ??= this.#readOlder().finally(() => (this.#older = undefined)));
  }

  /** Reads pages until one has more than annotations. */
  async #readOlder(): Promise<void> {
    const resets = this.#resets;
    for (let first, isDone = false; !isDone && this.view.hasOlder && (first = this.#rows[0]); ) {
      const start = { case: "fromSeq", value: BigInt(first.seq - 1) } as const;
      isDone = true;
      await this.feed.read({ start, order: Order.BACKWARD, pageSize: PAGE_SIZE }, (older, { nextPageToken }) => {
        if (resets !== this.#resets) return;
        isDone = older.some(({ annotation }) => annotation === undefined);
        this.#set({ hasOlder: nextPageToken !== "" }, [...older.reverse(), ...this.#rows]);
      });
    }
  }

  async #load(pageSize: number): Promise<void> {
    const [{ chat, target }, resets] = [this.feed, this.#resets];
    const found = await this.feed.persist((options) => chat.getConversation(target, options));
    if (found === undefined || resets !== this.#resets) return;
    if (found.conversation?.contentState !== ContentState.OK) return this.#set(GONE, []);
    this.#isClosed ||= found.conversation.state !== ConversationState.OPEN;
    await this.feed.read({ order: Order.BACKWARD, pageSize }, (newest, { headSeq, nextPageToken }) => {
      if (resets !== this.#resets) return;
      this.#removeReader = this.feed.on(
        "message",
        (message) => {
          // A closed conversation accepts annotations.
          this.#isClosed &&= message.annotation !== undefined;
          this.#set({ state: this.#isClosed ? "closed" : "open" }, [...this.#rows, message]);
        },
        { ...LASTING, after: headSeq },
      );
      const state = this.#isClosed ? "closed" : "open";
      this.#set({ state, hasOlder: nextPageToken !== "" }, newest.reverse());
    });
    if (resets !== this.#resets || this.view.messages.length > 0) return;
    // A reset may have outdated a read that is still in progress.
    await this.#older;
    await this.loadOlder();
  }

  /** The event does not name the content, so this drops all of it before it reads what remains. */
  #reset(isGone: boolean): void {
    const pageSize = Math.min(PAGE_SIZE_MAX, Math.max(PAGE_SIZE, this.#rows.length));
    this.#resets++;
    this.#removeReader?.();
    this.#set(isGone ? GONE : { hasOlder: false }, []);
    if (!isGone) void this.#load(pageSize);
  }

  #close(): void {
    this.#isClosed = true;
    if (this.view.state === "open") this.#set({ state: "closed" });
  }

  #set(change: Partial<ConversationView>, rows?: readonly PlainMessage[]): void {
    this.#rows = rows ?? this.#rows;
    this.show((this.view = { ...this.view, ...change, ...(rows && { messages: fold(rows) }) }));
  }
}
