// One tail from the first message, which hands its events to handlers and outlasts outages.
import { fromThrown } from "../calls/status.js";
import { amend, type EunoeError } from "../error.js";
import type * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import type { Chat } from "../services/chat.js";
import { type PlainMessage, plainMessage, type PlainParticipant, plainParticipant } from "./plain.js";

const PAUSE_MS = 1_000;

/** What the handler of each event gets. */
export interface ConversationEvents {
  /** Every message from the first, once and in order. */
  message: PlainMessage;
  /** An earlier message was edited or redacted. Replace your copy. */
  change: PlainMessage;
  /** Content was erased or is withheld. Discard your copies, and read the history again. */
  reset: { cause: "erased" | "withheld" };
  typing: { participant: PlainParticipant; active: boolean };
  /** The conversation is closed, and no event follows. */
  closed: undefined;
  /** Events have stopped. If the error is `retryable`, they continue by themselves once they can. */
  error: EunoeError;
}

export type FeedEvent = Exclude<keyof ConversationEvents, "error">;

export interface Listener {
  event: FeedEvent;
  handler: (value: never) => void;
}

export class Feed {
  readonly #listeners = new Set<Listener>();
  readonly #stopped = new AbortController();
  #lastSeq = 0n;

  constructor(
    chat: Chat,
    target: { conversation: pb.ConversationName; purpose: string },
    report: (error: EunoeError) => void,
  ) {
    void this.#run(chat, target, report).finally(() => this.stop());
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  /** Whether a new handler of `event` would miss nothing. */
  admits(event: FeedEvent): boolean {
    return !this.isStopped && (event !== "message" || this.#lastSeq === 0n);
  }

  /** Returns a function that removes the listener. The tail ends with its last listener. */
  add(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.stop();
    };
  }

  stop(): void {
    this.#listeners.clear();
    this.#stopped.abort();
  }

  async #run(...[chat, target, report]: ConstructorParameters<typeof Feed>): Promise<void> {
    const { signal } = this.#stopped;
    let start: pb.TailConversationRequest["start"] = { case: "afterSeq", value: 0n };
    for (;;) {
      try {
        const events: AsyncIterable<pb.TailConversationResponse> = await chat.tail({ ...target, start }, { signal });
        for await (const { event, position } of events) {
          if (position !== "") start = { case: "position", value: position };
          this.#dispatch(event);
        }
        return;
      } catch (thrown) {
        const error = fromThrown(thrown);
        if (error.reason === "CALL_CANCELLED") return;
        // A page that is offline cannot fetch a token either.
        const retryable = error.retryable || error.reason === "TOKEN_UNAVAILABLE";
        report(amend(error, { retryable }));
        if (!retryable) return;
        await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      }
    }
  }

  #dispatch(event: pb.TailConversationResponse["event"]): void {
    switch (event.case) {
      case "message":
        if (event.value.seq <= this.#lastSeq) return;
        this.#lastSeq = event.value.seq;
        return this.#emit("message", plainMessage(event.value));
      case "edited":
      case "redacted":
        return this.#emit("change", plainMessage(event.value));
      case "erased":
      case "withheld":
        return this.#emit("reset", { cause: event.case });
      case "typing": {
        const { participant, active } = event.value;
        return this.#emit("typing", { participant: plainParticipant(participant), active });
      }
      case "closed":
        return this.#emit("closed", undefined);
    }
  }

  #emit<Event extends FeedEvent>(name: Event, value: ConversationEvents[Event]): void {
    for (const { event, handler } of this.#listeners) if (event === name) notify(handler, value as never);
  }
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
