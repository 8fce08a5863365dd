// The state behind `useConversation`: a conversation's view, and the messages that wait to be stored in it.
import { newRequestId } from "../calls/requests.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import type { EunoeError } from "../error.js";
import type { OpenConversation } from "./conversation.js";
import { type ConversationView, Handlers } from "./events.js";
import type { ConnectionState } from "./hub.js";
import type { ConversationOptions } from "./open.js";
import type { Draft } from "./sender.js";

const OPEN_RETRY_MS = 2_000;
const LOADING: ConversationView = { state: "loading", messages: [], hasOlder: false };

/** A message that is not in `messages` yet. */
export interface PendingMessage extends Draft {
  requestId: string;
  /** Why sending it has failed. It may still be stored. The later ones wait for `retry` or `discard`. */
  error?: EunoeError | undefined;
}

/** The result of `useConversation`. */
export interface LiveConversation extends ConversationView {
  /** The conversation object, once it is open. */
  conversation: OpenConversation | undefined;
  connection: ConnectionState;
  /** Why the conversation cannot be opened or followed. It is never a temporary failure. */
  error: EunoeError | undefined;
  /** Oldest first. At most one has failed. */
  pending: readonly PendingMessage[];
  send: (message: string | Draft) => void;
  /** Sends the failed message again. It is stored at most once. */
  retry: () => void;
  /** Removes the failed message. */
  discard: () => void;
  loadOlder: () => Promise<void>;
  /** Opens the conversation again. With `current`, that starts a new one after it has ended. */
  reopen: () => void;
}

export class Store {
  readonly #subscribers = new Handlers<undefined>();
  /** The sequence number of each pending message that is stored, by its request id. */
  readonly #stored = new Map<string, number>();
  #isOpening = false;
  #isSending = false;
  #state: LiveConversation = {
    ...LOADING,
    conversation: undefined,
    connection: "connecting",
    error: undefined,
    pending: [],
    send: (message) => {
      const draft = typeof message === "string" ? { text: message } : message;
      this.#set({ pending: [...this.#state.pending, { ...draft, requestId: draft.requestId ?? newRequestId() }] });
      void this.#flush();
    },
    retry: () => void this.#flush(),
    discard: () => {
      this.#set({ pending: this.#state.pending.filter(({ error }) => error === undefined) });
      void this.#flush();
    },
    loadOlder: async () => (this.#state.hasOlder ? this.#state.conversation?.loadOlder() : undefined),
    reopen: () => {
      this.#state.conversation?.stop();
      const pending = this.#state.pending.filter(({ requestId }) => !this.#stored.delete(requestId));
      this.#set({ ...LOADING, conversation: undefined, connection: "connecting", error: undefined, pending });
      void this.#open();
    },
  };

  constructor(
    private readonly client: Client,
    private readonly settings: ConversationOptions | undefined,
  ) {}

  readonly get = (): LiveConversation => this.#state;

  readonly subscribe = (onChange: () => void): (() => void) => {
    const [remove, { conversation }] = [this.#subscribers.add(onChange), this.#state];
    if (conversation === undefined) void this.#open();
    else if (this.#subscribers.size === 1) this.#follow(conversation);
    return () => {
      remove();
      if (this.#subscribers.size === 0) this.#state.conversation?.stop();
    };
  };

  async #open(): Promise<void> {
    if (this.#isOpening || this.settings === undefined) return;
    this.#isOpening = true;
    while (this.#subscribers.size > 0 && !this.#state.conversation && !this.#state.error) {
      try {
        const conversation = await this.client.conversation(this.settings);
        this.#set({ conversation });
        if (this.#subscribers.size > 0) this.#follow(conversation);
        void this.#flush();
      } catch (thrown) {
        const error = fromThrown(thrown);
        this.#set(error.retryable ? { connection: "offline" } : { state: "gone", connection: "stopped", error });
        if (error.retryable) await new Promise((resolve) => setTimeout(resolve, OPEN_RETRY_MS));
      }
    }
    this.#isOpening = false;
  }

  #follow(conversation: OpenConversation): void {
    conversation.on("connection", (connection) => this.#set({ connection }));
    conversation.on("error", (error) => error.retryable || this.#set({ error }));
    conversation.on("view", (view) => this.#set(view));
  }

  async #flush(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    for (;;) {
      const { conversation, pending } = this.#state;
      const next = pending.find(({ requestId }) => !this.#stored.has(requestId));
      if (conversation === undefined || next === undefined) break;
      const mark = (error?: EunoeError): void =>
        this.#set({ pending: this.#state.pending.map((it) => (it.requestId === next.requestId ? { ...it, error } : it)) });
      mark();
      try {
        const draft: PendingMessage = { ...next, error: undefined };
        this.#stored.set(next.requestId, (await conversation.send(draft)).seq);
        this.#set({});
      } catch (thrown) {
        mark(fromThrown(thrown));
        break;
      }
    }
    this.#isSending = false;
  }

  #set(change: Partial<LiveConversation>): void {
    const state = { ...this.#state, ...change };
    const shown = state.state === "gone" ? Infinity : (state.messages.at(-1)?.seq ?? 0);
    const isShown = ({ requestId }: PendingMessage): boolean => {
      const seq = this.#stored.get(requestId);
      return seq !== undefined && seq <= shown && this.#stored.delete(requestId);
    };
    this.#state = { ...state, pending: state.pending.filter((it) => !isShown(it)) };
    this.#subscribers.emit(undefined);
  }
}
