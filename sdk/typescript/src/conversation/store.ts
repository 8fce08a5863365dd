// The state behind `useConversation`: the conversation of whoever is signed in, and their unsent messages.
import { differ, type Person } from "../calls/actor.js";
import { checkKeys } from "../calls/keys.js";
import type { Pool } from "../calls/pool.js";
import { newRequestId } from "../calls/requests.js";
import type { TokenEvent } from "../calls/tokens.js";
import { type Client, poolOf } from "../client.js";
import { type EunoeError, malformed } from "../error.js";
import { outboxOf, type PendingMessage } from "../hook/outbox.js";
import { whoIsSignedIn } from "../hook/person.js";
import { persist, RETRY_MS, sleep } from "../hook/retry.js";
import { Unclaimed } from "../hook/unclaimed.js";
import { type Agreement, type LiveConversationOptions, STARTING, statusAfter, Visit } from "../hook/visit.js";
import { warn } from "../warn.js";
import type { OpenConversation } from "./conversation.js";
import { Handlers, type LiveView } from "./events.js";
import type { ConnectionState } from "./hub.js";
import type { Edit, MessageOrId, PlainEditAck } from "./revise.js";
import { type Draft, draftOf } from "./sender.js";

let hasWarnedOfConsent = false;

/** The result of `useConversation`. */
export interface LiveConversation extends LiveView {
  /** The conversation object, once it is open. */
  conversation: OpenConversation | undefined;
  connection: ConnectionState;
  /** Why the conversation cannot be opened or followed. It is never a temporary failure. */
  error: EunoeError | undefined;
  /** Oldest first. At most one has failed. */
  pending: readonly PendingMessage[];
  send(this: void, message: string | Draft): void;
  /** Sends the failed message again. It is stored at most once. */
  retry: () => void;
  /** Removes the failed message. */
  discard: () => void;
  loadOlder: () => Promise<void>;
  /** Tells the others that the person is typing, or has stopped. Call it at each keystroke. */
  setTyping: (active?: boolean) => void;
  /** Edits the person's own message. It fails with `EDITS_DIFFER` after an edit that was not shown. */
  edit: (message: MessageOrId, content: string | Edit) => Promise<PlainEditAck>;
  /** Deletes the content of the person's own message. */
  redact: (message: MessageOrId) => Promise<void>;
  /**
   * Opens the conversation again, for whoever is signed in. With `current`, that starts a new one after it has ended.
   * It first records a consent that the person has just given, even after a withdrawal.
   */
  reopen: { (agreement: Agreement): void; (): void };
}

export class Store {
  readonly #subscribers = new Handlers<undefined>();
  readonly #pool: Pool | undefined;
  /** It exists once the person is known, and outlasts an unmount for the sake of a late `send`. */
  #visit: Visit | undefined;
  /** Ends the search for the person. */
  #search: AbortController | undefined;
  /** The status, messages and consent from before the person is known. */
  #status = STARTING;
  readonly #unclaimed: Unclaimed;
  #agreement: Agreement | undefined;
  #wasMounted = false;
  #state: LiveConversation;

  readonly #actions = {
    send: (message) => {
      const draft = draftOf(message);
      const pending = { ...draft, requestId: draft.requestId || newRequestId() };
      if (this.#visit) {
        this.#visit.outbox.add(pending);
        return this.#visit.outbox.retry(isOwn);
      }
      this.#unclaimed.add(pending);
      if (this.#wasMounted && this.#subscribers.size === 0) this.#handOver();
      this.#publish();
    },
    retry: () => this.#visit?.outbox.retry(),
    discard: () => this.#visit?.outbox.discard(),
    loadOlder: async () => (this.#state.hasOlder ? this.#state.conversation?.loadOlder() : undefined),
    // It may be an event's handler.
    setTyping: (active) => this.#state.conversation?.typing(active !== false),
    edit: async (message, content) => {
      const shown = this.#state.messages.find(({ id }) => id === message);
      return this.#opened().edit(shown ?? message, content);
    },
    redact: async (message) => this.#opened().redact(message),
    reopen: (argument?: Partial<Agreement> | null) => {
      if (this.#wasMounted && this.#subscribers.size === 0) return;
      // A click's event is no plain object, and has no consent.
      if (argument?.constructor === Object) checkKeys({ name: "the agreement", keys: ["notice", "consent"] }, argument);
      if (argument?.consent) this.#agreement = { notice: argument.notice, consent: argument.consent };
      if (this.#visit) this.#enter(this.#visit.person, { retriesAll: true });
      else if (this.#status.error) this.#identify();
    },
  } satisfies Partial<LiveConversation>;

  constructor(
    private readonly client: Client,
    private settings: LiveConversationOptions | undefined,
  ) {
    this.#pool = poolOf(client);
    this.#unclaimed = new Unclaimed(this.#pool?.tokens);
    this.#state = this.#snapshot();
    if (settings?.consent === undefined || hasWarnedOfConsent) return;
    hasWarnedOfConsent = true;
    warn("the option consent of useConversation is deprecated; call reopen({ consent }) when the person agrees");
  }

  readonly get = (): LiveConversation => this.#state;

  readonly subscribe = (onChange: () => void): (() => void) => {
    const remove = this.#subscribers.add(onChange);
    if (this.#subscribers.size === 1) {
      this.#wasMounted = true;
      this.#unclaimed.noteMount();
      this.#pool?.tokens?.watchers.add(this.#onPerson);
      this.#pool?.tokens?.observers.add(this.#onToken);
      this.#identify();
    }
    return () => {
      remove();
      if (this.#subscribers.size === 0) this.#unmount();
    };
  };

  #opened(): OpenConversation {
    const { conversation } = this.#state;
    if (conversation === undefined) throw malformed("the conversation is not open");
    return conversation;
  }

  #unmount(): void {
    this.#pool?.tokens?.watchers.delete(this.#onPerson);
    this.#pool?.tokens?.observers.delete(this.#onToken);
    this.#search?.abort();
    this.#visit?.stop();
    this.#status = STARTING;
    if (this.#agreement) warn("a consent is not recorded, because no token has shown who gave it");
    this.#agreement = undefined;
    this.#handOver();
    this.#publish();
  }

  /** Shows nothing until the token function has said who is signed in. */
  #identify(delayMs = 0): void {
    const pool = this.#pool;
    if (this.settings === undefined) return;
    this.#leave();
    if (!pool?.tokens?.canChange) return this.#enter(pool?.tokens?.person);
    const { signal } = (this.#search = new AbortController());
    const search = async (): Promise<void> => {
      if (delayMs > 0) await sleep(delayMs, signal);
      const person = await whoIsSignedIn(this.client, pool, signal);
      if (!signal.aborted) this.#enter(person);
    };
    const report = (error: EunoeError): void => {
      this.#status = { ...this.#status, ...statusAfter(error) };
      this.#publish();
    };
    void persist(search, report, signal);
    this.#publish();
  }

  readonly #onPerson = (person: Person): void => {
    if (!this.#visit || !this.settings || !differ(this.#visit.person, person)) return;
    // The consent was the previous person's.
    this.settings = { ...this.settings, consent: undefined };
    // A function that names a new person each time must not be asked in a tight loop.
    if (this.#visit.view.state === "loading") this.#identify(RETRY_MS);
    else this.#enter(person);
  };

  readonly #onToken = (event: TokenEvent): void => {
    const pool = this.#pool;
    if (event !== "forgotten") return this.#publish();
    if (!this.#visit || !pool) return;
    // A visit may have no stream that would ask. The answer reaches `#onPerson`.
    this.#search?.abort();
    const { signal } = (this.#search = new AbortController());
    const search = async (): Promise<void> => {
      await sleep(0, signal);
      await whoIsSignedIn(this.client, pool, signal);
    };
    void persist(search, () => undefined, signal);
  };

  #leave(): void {
    const visit = this.#visit;
    this.#visit = undefined;
    this.#status = STARTING;
    visit?.stop();
  }

  #enter(person: Person | undefined, { retriesAll = false } = {}): void {
    if (this.settings === undefined) return;
    this.#leave();
    const visit = new Visit(this.client, this.settings, person, () => this.#publish());
    const agreement = this.#agreement;
    this.#agreement = undefined;
    if (retriesAll || visit.outbox.readers.size === 0) visit.outbox.conversation = undefined;
    // A message that a node has refused waits for the person's decision.
    visit.outbox.retry((error) => (retriesAll ? isOwn(error) : error.retryable));
    for (const message of this.#unclaimed.claim(person)) visit.outbox.add(message);
    this.#visit = visit;
    visit.start(agreement);
  }

  /** Puts the messages of an unknown person in their outbox, once it is known whose that is. */
  #handOver(): void {
    const { client, settings } = this;
    if (settings === undefined) return this.#unclaimed.drop();
    this.#unclaimed.claimLater((person, messages) => {
      for (const message of messages) outboxOf(client, person, settings).add(message);
    });
  }

  #snapshot(): LiveConversation {
    const isSignedOut = this.#pool?.tokens?.isSignedOut === true;
    const visit = this.#subscribers.size > 0 && !isSignedOut ? this.#visit : undefined;
    const { view, conversation, connection, error } = visit ?? this.#status;
    const shown = visit?.outbox.shownTo(visit) ?? { pending: isSignedOut ? [] : this.#unclaimed.messages };
    return { ...view, ...shown, conversation, connection, error, ...this.#actions };
  }

  #publish(): void {
    this.#state = this.#snapshot();
    this.#subscribers.emit(undefined);
  }
}

/** A message that has met another person's token may be theirs, so only `retry` sends it. */
function isOwn({ reason }: EunoeError): boolean {
  return reason !== "PERSON_CHANGED";
}
