// Opens and follows one person's conversation, from a mount, a `reopen` or their sign-in until the next of these.
import type { Person } from "../calls/actor.js";
import { newRequestId } from "../calls/requests.js";
import { withToken } from "../calls/temporary.js";
import { type Client, poolOf } from "../client.js";
import { type Consent, giveConsent } from "../conversation/consent.js";
import type { OpenConversation } from "../conversation/conversation.js";
import { GONE, type LiveView, LOADING, NOT_CREATED } from "../conversation/events.js";
import type { ConnectionState } from "../conversation/hub.js";
import { checkSettings, type ConversationOptions, findDeferral } from "../conversation/open.js";
import type { EunoeError } from "../error.js";
import { warn } from "../warn.js";
import { type Outbox, outboxOf, type Reader } from "./outbox.js";
import { persist } from "./retry.js";

/** The options of `useConversation`. */
export interface LiveConversationOptions extends ConversationOptions {
  /** @deprecated Pass it to `reopen` when the person agrees. Here, it covers only purposes without a decision. */
  consent?: Consent | undefined;
}

/** A consent that the person has just given. */
export interface Agreement {
  /** Default: the `notice` of the hook's options. */
  notice?: string | undefined;
  consent: Consent;
}

/** How the hook is doing, apart from its messages. */
export interface Status {
  conversation: OpenConversation | undefined;
  view: LiveView;
  connection: ConnectionState;
  error: EunoeError | undefined;
}

export const STARTING: Status = { conversation: undefined, view: LOADING, connection: "connecting", error: undefined };

export function statusAfter(error: EunoeError): Partial<Status> {
  return error.retryable ? { connection: "offline" } : { view: GONE, connection: "stopped", error };
}

export class Visit implements Reader, Status {
  conversation = STARTING.conversation;
  view = STARTING.view;
  connection = STARTING.connection;
  error = STARTING.error;
  readonly outbox: Outbox;
  readonly #stopped = new AbortController();
  readonly #consentRequestId = newRequestId();
  #agreement: Agreement | undefined;
  #isDeferred = false;

  constructor(
    private readonly client: Client,
    private readonly settings: LiveConversationOptions,
    readonly person: Person | undefined,
    private readonly publish: () => void,
  ) {
    this.outbox = outboxOf(client, person, settings);
  }

  start(agreement: Agreement | undefined): void {
    this.#agreement = agreement;
    this.outbox.readers.add(this);
    this.outbox.update();
    void this.#open();
  }

  /** Messages that can be sent are still sent. */
  stop(): void {
    this.#stopped.abort();
    this.outbox.readers.delete(this);
    this.outbox.conversation ??= [...this.outbox.readers].find((it) => it.conversation)?.conversation;
    this.conversation?.stop();
    this.outbox.update();
  }

  onChange(): void {
    if (this.#isDeferred && this.outbox.hasWork) {
      this.#isDeferred = false;
      this.connection = "connecting";
      void this.#open();
    }
    this.publish();
  }

  async #open(): Promise<void> {
    await persist(() => this.#attempt(), (error) => this.#set(statusAfter(error)), this.#stopped.signal);
    if (this.#agreement && !this.error) warn("a consent may not be recorded: its conversation or its person has changed");
  }

  async #attempt(): Promise<void> {
    const { client, outbox } = this;
    const { deferCreation, consent, ...settings } = this.settings;
    checkSettings(this.settings);
    if (this.#agreement) await this.#record(this.#agreement);
    if (deferCreation && !outbox.hasWork) {
      const deferral = await this.#call(() => findDeferral(client, this.settings, outbox.options));
      if (deferral && !outbox.hasWork) {
        this.#isDeferred = true;
        return this.#set({ view: NOT_CREATED, connection: "stopped" });
      }
    }
    const key = JSON.stringify([settings.notice, consent]);
    const opening = { ...settings, consent: outbox.usedConsents.has(key) ? undefined : consent };
    const conversation = await client.conversation(opening, outbox.options);
    outbox.usedConsents.add(key);
    if (!this.#stopped.signal.aborted || outbox.readers.size === 0) outbox.conversation = conversation;
    this.#set({ conversation });
    if (!this.#stopped.signal.aborted) this.#follow(conversation);
  }

  async #record({ notice = this.settings.notice ?? "", consent }: Agreement): Promise<void> {
    const settings = { ...consent, notice, subject: this.settings.author?.subject };
    await this.#call(() => giveConsent(this.client, settings, this.outbox.options, this.#consentRequestId));
    this.#agreement = undefined;
  }

  #call<T>(call: () => Promise<T>): Promise<T> {
    const pool = poolOf(this.client);
    return pool ? withToken(pool, call) : call();
  }

  #follow(conversation: OpenConversation): void {
    conversation.on("connection", (connection) => this.#set({ connection }));
    conversation.on("error", (error) => error.retryable || this.#set({ error }));
    conversation.on("view", (view) => {
      // The refusal has ended.
      if (this.view.state === "gone" && view.state !== "gone") this.error = undefined;
      // The first message must not take the page back to `loading`.
      if (view.state !== "loading" || this.view !== NOT_CREATED) this.#set({ view });
    });
  }

  #set(change: Partial<Status>): void {
    Object.assign(this, change);
    this.outbox.update();
  }
}
