// What a conversation object reports to its handlers.
import type { EunoeError } from "../error.js";
import type { ConnectionState } from "./hub.js";
import type { PlainDraft, PlainMessage, PlainParticipant, PlainReadMarker } from "./plain.js";

/** What a page shows of a conversation. Each change gives a new object. */
export interface ConversationView {
  /** `gone` while it is erased or may not be read. It then has no messages, and is checked every 15 seconds. */
  state: "loading" | "open" | "closed" | "gone";
  /** The newest messages without a gap, oldest first, each with its current content and annotations. */
  messages: readonly PlainMessage[];
  /** Whether `loadOlder` has more. */
  hasOlder: boolean;
}

/** A view with what the participants are doing. */
export interface LiveView extends ConversationView {
  /** The answers that bots are writing. Each leaves in the view in which its message arrives. */
  drafts: readonly PlainDraft[];
  /** Who else is typing now. */
  typing: readonly PlainParticipant[];
  /** The highest marker of each participant who has one. */
  readMarkers: readonly PlainReadMarker[];
}

const EMPTY = { messages: [], hasOlder: false, drafts: [], typing: [], readMarkers: [] };
export const LOADING: LiveView = { state: "loading", ...EMPTY };
export const GONE: LiveView = { state: "gone", ...EMPTY };
/** The view of a conversation that its first message will create. */
export const NOT_CREATED: LiveView = { state: "open", ...EMPTY };

/** What the handler of each event gets. */
export interface ConversationEvents {
  /** Every message from the first, once and in order, except for annotations. */
  message: PlainMessage;
  /** Likewise, every message that is an annotation of its `parentId`. */
  annotation: PlainMessage;
  /** An earlier message was edited or redacted. Replace your copy. */
  change: PlainMessage;
  /** Discard your copies. Content was erased, is withheld or is readable again, so read it again. After `gone`, none is readable. */
  reset: { cause: "erased" | "withheld" | "gone" };
  typing: { participant: PlainParticipant; active: boolean };
  /** The conversation is closed, and none of the events above follows. */
  closed: undefined;
  /** The current view, and then each new one. It starts with the newest page, and applies all the events above. */
  view: LiveView;
  connection: ConnectionState;
  /** Events have stopped. If the error is `retryable`, they continue by themselves once they can. */
  error: EunoeError;
}

/** Calls a handler. As with an `EventTarget`, its exception is uncaught, and does not affect the others. */
export function notify<Value>(handler: (value: Value) => void, value: Value): void {
  try {
    handler(value);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

/** The handlers of one event. */
export class Handlers<Value> {
  readonly #entries = new Set<{ handler: (value: Value) => void }>();

  get size(): number {
    return this.#entries.size;
  }

  add(handler: (value: Value) => void): () => void {
    const entry = { handler };
    this.#entries.add(entry);
    return () => void this.#entries.delete(entry);
  }

  emit(value: Value): void {
    for (const { handler } of this.#entries) notify(handler, value);
  }

  clear(): void {
    this.#entries.clear();
  }
}
