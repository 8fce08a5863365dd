// One person's unsent messages for one conversation. They belong to the client, and outlast every component.
import { acting, Actor, type Person } from "../calls/actor.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import { OPENED_AT, type OpenConversation } from "../conversation/conversation.js";
import type { ConversationView } from "../conversation/events.js";
import type { ConversationOptions } from "../conversation/open.js";
import type { PlainMessage } from "../conversation/plain.js";
import type { Draft } from "../conversation/sender.js";
import { seenBy } from "../conversation/visitor.js";
import type { EunoeError } from "../error.js";
import { byId } from "../input.js";
import { mayBe } from "./lookalike.js";
import { sleep } from "./retry.js";

/** An ack usually follows its event at once, so a node is asked about a message only after this time. */
const LOOKUP_MS = 1_000;

/** A message that is not in `messages` yet. */
export interface PendingMessage extends Draft {
  requestId: string;
  /** Why sending it has failed. It may still be stored. The later ones wait for `retry` or `discard`. */
  error?: EunoeError | undefined;
}

/** A mounted component's view. */
export interface Reader {
  readonly conversation: OpenConversation | undefined;
  readonly view: ConversationView;
  onChange(): void;
}

interface Entry {
  message: PendingMessage;
  /** Set while it is, or may be, stored: in this conversation, after this sequence number. */
  place?: { id: string; after: number } | undefined;
  /** Set once it is known to be stored. */
  seq?: number;
  /** Ends the call that is sending it. */
  sending?: AbortController;
  isInvestigated?: boolean;
}

const outboxes = new WeakMap<Client, Map<string, Outbox>>();

/** Options that differ only in what they record or give a new conversation have the same outbox. */
export function outboxOf(client: Client, person: Person | undefined, settings: ConversationOptions): Outbox {
  const { purpose, current, name, id, ref, author } = settings;
  const key = JSON.stringify([person, purpose, Boolean(current), name, id, ref, author?.subject, author?.kind]);
  const all = outboxes.get(client) ?? new Map<string, Outbox>();
  const outbox = all.get(key) ?? new Outbox(client, settings, acting(undefined, new Actor(person)));
  outboxes.set(client, all.set(key, outbox));
  return outbox;
}

export class Outbox {
  readonly readers = new Set<Reader>();
  /** The consents in the hook's options with which the conversation has been opened, as JSON. */
  readonly usedConsents = new Set<string>();
  /** Where messages go. Without it, they wait. */
  conversation: OpenConversation | undefined;
  #entries: Entry[] = [];
  #newest: { id: string; seq: number } | undefined;
  #isSending = false;

  constructor(
    private readonly client: Client,
    private readonly settings: Pick<ConversationOptions, "purpose" | "author">,
    /** Binds calls to the outbox's person. */
    readonly options: CallOptions,
  ) {}

  /** Whether a message can be sent as soon as there is a conversation. */
  get hasWork(): boolean {
    const next = this.#next();
    return next !== undefined && next.message.error === undefined;
  }

  /** Returns what a reader shows, which has each message in only one of the lists. */
  shownTo(reader: Reader): { messages: readonly PlainMessage[]; pending: PendingMessage[] } {
    const { messages } = reader.view;
    const held = this.#entries.flatMap((entry) => lookalikes(entry, reader));
    return {
      messages: held.length === 0 ? messages : messages.filter((it) => !held.includes(it)),
      pending: this.#entries.filter((entry) => !isPassed(entry, reader)).map(({ message }) => message),
    };
  }

  add(message: PendingMessage): void {
    if (!this.#entries.some((it) => it.message.requestId === message.requestId)) this.#entries.push({ message });
    this.update();
  }

  /** Sends the failed message again, if its error matches, and then the later ones. */
  retry(matches: (error: EunoeError) => boolean = () => true): void {
    const next = this.#next();
    if (next?.message.error && matches(next.message.error)) next.message = { ...next.message, error: undefined };
    this.update();
  }

  discard(): void {
    this.#entries = this.#entries.filter(({ message }) => message.error === undefined);
    this.update();
  }

  /** Acts on a change of the entries, the conversation or a reader's view. */
  update(): void {
    const readers = [...this.readers];
    const isDone = (entry: Entry): boolean => entry.seq !== undefined && readers.every((it) => isPassed(entry, it));
    this.#entries = this.#entries.filter((entry) => !isDone(entry));
    for (const reader of readers) reader.onChange();
    const next = this.#next();
    if (next && !next.isInvestigated && this.#newestLookalike(next) > 0) void this.#investigate(next);
    if (next && this.hasWork && this.conversation && !this.#isSending) void this.#send(next, this.conversation);
  }

  #next(): Entry | undefined {
    return this.#entries.find(({ seq }) => seq === undefined);
  }

  async #send(entry: Entry, conversation: OpenConversation): Promise<void> {
    this.#isSending = true;
    const { id } = conversation;
    let isInDoubt = entry.place !== undefined;
    try {
      // A request id protects against a second copy only within one conversation.
      const earlier = entry.place && entry.place.id !== id ? await this.#lookUp(entry, entry.place.id) : undefined;
      if (earlier === undefined && entry.place?.id !== id) {
        entry.place = { id, after: this.#headOf(conversation) };
        isInDoubt = false;
      }
      entry.sending = new AbortController();
      const draft: PendingMessage = { ...entry.message, error: undefined };
      const options = { ...this.options, signal: entry.sending.signal };
      this.#settle(entry, earlier ?? (await conversation.send(draft, options)).seq);
    } catch (thrown) {
      const error = fromThrown(thrown);
      if (entry.seq === undefined) {
        entry.message = { ...entry.message, error };
        if (!isInDoubt && error.outcome === "no_effect") entry.place = undefined;
      }
    }
    this.#isSending = false;
    this.update();
  }

  #settle(entry: Entry, seq: number): void {
    entry.seq = seq;
    entry.message = { ...entry.message, error: undefined };
    entry.sending?.abort();
    this.#newest = entry.place && { id: entry.place.id, seq };
  }

  /** Returns the newest message that is known to exist. */
  #headOf(conversation: OpenConversation): number {
    const readers = [...this.readers].filter((it) => it.conversation?.id === conversation.id);
    const shown = readers.map(({ view }) => view.messages.at(-1)?.seq ?? 0);
    const sent = this.#newest?.id === conversation.id ? this.#newest.seq : 0;
    return Math.max(conversation[OPENED_AT], sent, ...shown);
  }

  #newestLookalike(entry: Entry): number {
    if (!this.#entries.includes(entry)) return 0;
    return Math.max(0, ...[...this.readers].flatMap((reader) => lookalikes(entry, reader)).map(({ seq }) => seq));
  }

  /** Finds out whether a message that is held back is this one, for as long as one is held back. */
  async #investigate(entry: Entry): Promise<void> {
    entry.isInvestigated = true;
    for (let waits = entry.message.error === undefined; ; waits = true) {
      if (waits) await sleep(LOOKUP_MS);
      const suspect = this.#newestLookalike(entry);
      const { place, message } = entry;
      if (suspect === 0 || place === undefined) break;
      let seq;
      try {
        seq = await this.#lookUp(entry, place.id);
      } catch {
        continue;
      }
      if (entry.place !== place || entry.seq !== undefined) continue;
      if (seq !== undefined) this.#settle(entry, seq);
      else if (message.error && message === entry.message) place.after = suspect;
      this.update();
    }
    entry.isInvestigated = false;
  }

  /** Returns the sequence number of a stored message. It fails unless a node has answered. */
  async #lookUp({ message: { requestId } }: Entry, id: string): Promise<number | undefined> {
    const message = { case: "messageRef", value: requestId } as const;
    const { purpose, author } = this.settings;
    try {
      const found = await this.client.chat.getMessage({ conversation: seenBy(author, byId(id)), purpose, message }, this.options);
      return found.message && Number(found.message.seq);
    } catch (thrown) {
      const { code, reason, retryable } = fromThrown(thrown);
      if (retryable || code === "UNAUTHENTICATED" || reason === "BAD_CONTEXT") throw thrown;
      return undefined;
    }
  }
}

/** The messages of a view that may be the entry's, while its outcome is unknown. */
function lookalikes({ message, place, seq }: Entry, { conversation, view }: Reader): PlainMessage[] {
  if (place === undefined || seq !== undefined || place.id !== conversation?.id) return [];
  return view.messages.filter((it) => it.seq > place.after && mayBe(it, message));
}

/** Whether the entry is stored, and the reader has shown it or never will. */
function isPassed({ place, seq }: Entry, { conversation, view }: Reader): boolean {
  if (seq === undefined) return false;
  if (view.state === "gone") return true;
  if (view.state === "loading") return false;
  return place?.id !== conversation?.id || seq <= (view.messages.at(-1)?.seq ?? 0);
}
