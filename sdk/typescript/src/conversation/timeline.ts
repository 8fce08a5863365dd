// Keeps the view of a conversation current, and deletes the content that Eunoe no longer serves.
import type { CallOptions } from "../calls/settings.js";
import type { TokenEvent } from "../calls/tokens.js";
import { ContentState, ConversationState, type Draft, type ReadMarker } from "../generated/eunoe/chat/v1/chat_pb.js";
import { Activity } from "./activity.js";
import { readBackward } from "./backward.js";
import { GONE, type LiveView, LOADING, NOT_CREATED } from "./events.js";
import type { Feed } from "./feed.js";
import { fold } from "./fold.js";
import { advance } from "./markers.js";
import { plainDraft, type PlainMessage, type PlainParticipant, type PlainReadMarker } from "./plain.js";

const PAGE_SIZE = 50;
/** The most messages that are read again after a reset. */
const RELOAD_MAX = 1_000;
/** How long the view may show content that a reset has outdated. */
const OUTDATED_MS = 1_000;
const LASTING = { outlastsClosing: true };

export class Timeline {
  view: LiveView;
  /** The messages without a gap, annotations included. */
  #rows: readonly PlainMessage[] = [];
  readonly #removers: (() => void)[];
  #removeReader: (() => void) | undefined;
  readonly #activity: Activity;
  #markers: readonly PlainReadMarker[] = [];
  /** Whether the view is loaded and not outdated. Otherwise a draft's message may be missing, so notices wait. */
  #isCurrent = false;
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
    /** The reader's reference. */
    self: string | undefined,
    private readonly show: (view: LiveView) => void,
  ) {
    this.view = feed.isWaiting ? NOT_CREATED : LOADING;
    this.#activity = new Activity(self, () => this.#showNotices());
    this.#removers = [
      feed.on("change", (changed) => this.#set({}, this.#rows.map((it) => (it.id === changed.id ? changed : it))), LASTING),
      feed.on("reset", ({ cause }) => this.#reset(cause === "gone"), LASTING),
      feed.on("token", (event) => this.#onToken(event), LASTING),
      feed.on("closed", () => this.#close(), LASTING),
      feed.on("heartbeat", () => void this.#noticeReopening(), LASTING),
      feed.on("draft", (draft) => this.#onDraft(draft), LASTING),
      feed.on("typing", ({ participant, active }) => this.#onTyping(participant, active), LASTING),
      feed.on("arrival", (message) => this.#isCurrent || this.#activity.onMessage(message), LASTING),
      feed.on("readMarker", (marker) => this.#advance([marker]), LASTING),
      feed.on("resumed", () => void this.#readMarkers(), LASTING),
      feed.on("fenced", () => this.#dropActivity(), LASTING),
      feed.on("stopped", () => this.#dropActivity(), LASTING),
    ];
    this.#loading = this.#load();
  }

  stop(): void {
    this.#resets++;
    this.#isStopped = true;
    clearTimeout(this.#outdated);
    this.#activity.clear();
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
    this.#advance(found.conversation.readMarkers);
    if (closings === this.#closings) this.#isClosed = found.conversation.state !== ConversationState.OPEN;
    await feed.read(
      orDrop((options) => readBackward(feed, this.#count, undefined, options)),
      (newest, { headSeq, hasMore }) => {
        if (resets !== this.#resets) return;
        const listening = { ...LASTING, after: headSeq, hasPage: true };
        this.#removeReader = feed.on("message", (message) => this.#append(message), listening);
        this.#isCurrent = true;
        this.#activity.onPage(newest);
        this.#replace({ state: this.#isClosed ? "closed" : "open", hasOlder: hasMore }, newest.reverse());
      },
    );
  }

  #append(message: PlainMessage): void {
    // A closed conversation accepts annotations.
    this.#isClosed &&= message.annotation !== undefined;
    this.#activity.onMessage(message);
    this.#set({ state: this.#isClosed ? "closed" : "open" }, [...this.#rows, message]);
  }

  #onDraft(draft: Draft): void {
    if (this.#rows.some(({ id }) => id === draft.messageId)) return;
    this.#activity.onDraft(plainDraft(draft), draft.number);
    this.#showNotices();
  }

  #onTyping(participant: PlainParticipant, active: boolean): void {
    this.#activity.onTyping(participant, active);
    this.#showNotices();
  }

  #advance(markers: readonly ReadMarker[]): void {
    this.#markers = advance(this.#markers, markers);
    this.#showNotices();
  }

  /** Leaves out a closed conversation, whose subscription is resumed for each check. */
  async #readMarkers(): Promise<void> {
    if (this.#isClosed) return;
    const { feed } = this;
    const resets = this.#resets;
    const found = await feed.persist(async (options) =>
      resets === this.#resets ? feed.chat.getConversation(feed.target, options) : undefined,
    );
    if (resets === this.#resets) this.#advance(found?.conversation?.readMarkers ?? []);
  }

  #dropActivity(): void {
    this.#activity.clear();
    this.#showNotices();
  }

  #notices(): Pick<LiveView, "drafts" | "typing" | "readMarkers"> {
    const { drafts, typing } = this.#activity;
    return { drafts, typing, readMarkers: this.#markers };
  }

  #showNotices(): void {
    const { drafts, typing, readMarkers } = this.#notices();
    const { view } = this;
    const isShown = drafts === view.drafts && typing === view.typing && readMarkers === view.readMarkers;
    if (this.#isCurrent && !isShown && !this.#isStopped) this.#set({});
  }

  /** The event does not name the content, so this reads all of it again. */
  #reset(isGone: boolean): void {
    this.#outdate();
    if (isGone) return this.#replace(GONE, []);
    if (this.view.drafts.length + this.view.typing.length > 0) this.#set({ drafts: [], typing: [] });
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
    this.#isCurrent = false;
    this.#activity.clear();
    this.#markers = [];
    this.#removeReader?.();
    this.#count = Math.min(RELOAD_MAX, Math.max(this.#count, this.view.messages.length));
  }

  /** No event reports a reopening, but each check of a closed conversation starts with a heartbeat. */
  async #noticeReopening(): Promise<void> {
    if (!this.#isClosed) return;
    const { feed } = this;
    const closings = this.#closings;
    const resets = this.#resets;
    const isCurrent = (): boolean => closings === this.#closings && !this.#isStopped;
    // The event `closed` often arrives with the heartbeat, and saves the read.
    const found = await feed.persist(async (options) =>
      isCurrent() ? feed.chat.getConversation(feed.target, options) : undefined,
    );
    if (found?.conversation?.state !== ConversationState.OPEN || !isCurrent()) return;
    this.#isClosed = false;
    if (this.view.state === "closed") this.#set({ state: "open" });
    if (resets === this.#resets) this.#advance(found.conversation.readMarkers);
  }

  #close(): void {
    this.#closings++;
    this.#isClosed = true;
    this.#activity.clear();
    if (this.view.state === "open") this.#set({ state: "closed" });
  }

  #replace(change: Partial<LiveView>, rows: readonly PlainMessage[]): void {
    clearTimeout(this.#outdated);
    this.#outdated = undefined;
    this.#set(change, rows);
  }

  #set(change: Partial<LiveView>, rows?: readonly PlainMessage[]): void {
    this.#rows = rows ?? this.#rows;
    const notices = this.#isCurrent && this.#notices();
    this.show((this.view = { ...this.view, ...change, ...notices, ...(rows && { messages: fold(rows) }) }));
  }
}
