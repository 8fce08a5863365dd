// One conversation for one author, with plain values instead of protobuf messages.
import { checkAppendOptions, checkKeys } from "../calls/keys.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import { EunoeError, malformed } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { ErasureReason, ErasureState } from "../generated/eunoe/erasure/v1/erasure_pb.js";
import { byId, text } from "../input.js";
import { warn } from "../warn.js";
import { type ConversationEvents, Feed, notify } from "./feed.js";
import type { ConversationOptions } from "./open.js";
import { type Label, label, type PlainAck, plainAck, type PlainMessage, plainMessage } from "./plain.js";

const EVENTS: readonly (keyof ConversationEvents)[] = ["message", "change", "reset", "typing", "closed", "error"];

/** A message to send. */
export interface Draft {
  text: string;
  /** Makes it a note that the visitor never sees. Only agents and bots write notes. */
  private?: boolean | undefined;
  /** To repeat a failed `send`, pass its error's `requestId`. The message is then stored at most once. */
  requestId?: string | undefined;
}

/** An erasure that has started. The client's `erasures` follow it, and return its receipt. */
export interface PlainErasure {
  erasureId: string;
  /** Keep it: nothing else proves whom the receipt is about. */
  ticket: string;
  state: Label<typeof ErasureState>;
}

/** The result of `client.conversation`. */
export class OpenConversation {
  readonly id: string;
  /** The title when the conversation was opened. */
  readonly title: string;
  readonly #client: Client;
  readonly #target: { conversation: pb.ConversationName; purpose: string };
  readonly #author: pb.Participant | undefined;
  readonly #visitors: string[];
  readonly #erasureRequestId = newRequestId();
  readonly #errorHandlers = new Set<{ handler: (error: EunoeError) => void }>();
  #feeds: Feed[] = [];
  /** Resolves after the waiting messages, with whether one of them failed and may yet be stored. */
  #queue: Promise<boolean> | undefined;

  constructor(client: Client, stored: pb.Conversation, { purpose, author }: ConversationOptions) {
    ({ id: this.id, title: this.title } = stored);
    this.#client = client;
    this.#target = { conversation: byId(stored.id), purpose };
    this.#author = author;
    const people = author?.kind === pb.ParticipantKind.VISITOR ? [author] : stored.participants;
    this.#visitors = people.filter(({ kind }) => kind === pb.ParticipantKind.VISITOR).map((it) => it.subject);
  }

  /**
   * Appends a message. Concurrent calls are stored in their order: if one fails but can be repeated, those that
   * wait behind it fail with `EARLIER_REFUSED`.
   */
  async send(message: string | Draft, options?: CallOptions): Promise<PlainAck> {
    const draft = typeof message === "string" ? { text: message } : { ...message };
    checkKeys({ name: "the message", keys: ["text", "private", "requestId"], isOfMessage: true }, draft);
    checkAppendOptions(options);
    if (typeof draft.text !== "string") throw malformed("a message needs a text", "text");
    const sent = this.#append(this.#queue, draft, options);
    const queue = sent.then(() => false, blocksLater);
    this.#queue = queue;
    try {
      return await sent;
    } finally {
      if (this.#queue === queue) this.#queue = undefined;
    }
  }

  /** Returns all messages, oldest first. */
  async history(options?: CallOptions): Promise<PlainMessage[]> {
    const all: PlainMessage[] = [];
    const request = { ...this.#target, pageSize: 1_000 };
    for await (const message of this.#client.chat.messages(request, options)) all.push(plainMessage(message));
    return all;
  }

  /** Calls `handler` for each such event, until the returned function is called. */
  on<Event extends keyof ConversationEvents>(
    event: Event,
    handler: (value: ConversationEvents[Event]) => void,
  ): () => void {
    const name: keyof ConversationEvents = event;
    if (!EVENTS.includes(name)) throw malformed(`the event must be one of ${EVENTS.join(", ")}`);
    if (name === "error") {
      const entry = { handler: handler as (error: EunoeError) => void };
      this.#errorHandlers.add(entry);
      return () => void this.#errorHandlers.delete(entry);
    }
    this.#feeds = this.#feeds.filter((feed) => !feed.isStopped);
    let feed = this.#feeds.find((it) => it.admits(name));
    if (feed === undefined) {
      feed = new Feed(this.#client.chat, this.#target, (error) => this.#report(error));
      this.#feeds.push(feed);
    }
    return feed.add({ event: name, handler });
  }

  /** Removes all handlers. The conversation stays open. */
  stop(): void {
    for (const feed of this.#feeds) feed.stop();
    this.#errorHandlers.clear();
  }

  /** Closes the conversation permanently and for everyone, after the messages that wait to be sent. */
  async closeConversation(options?: CallOptions): Promise<void> {
    await this.#queue;
    await this.#client.chat.closeConversation(this.#target, options);
  }

  /**
   * Erases the visitor at their request, with all their conversations in this tenant, not only this one. The
   * visitor is the `author` if that is one, and otherwise the conversation's only visitor.
   */
  async erase(settings: { urgent?: boolean } = {}, options?: CallOptions): Promise<PlainErasure> {
    checkKeys({ name: "the erasure's options", keys: ["urgent"] }, settings);
    const [subject, ...others] = this.#visitors;
    if (!subject || others.length > 0) {
      throw malformed("the conversation does not name exactly one visitor; open it with one as author", "author");
    }
    const { urgent } = settings;
    const request = { requestId: this.#erasureRequestId, reason: ErasureReason.SUBJECT_REQUEST, urgent };
    const target = { case: "subject", value: subject } as const;
    // A message that arrived after the erasure could store the visitor again.
    await this.#queue;
    const { erasure, ticket } = await this.#client.erasures.request({ ...request, target }, options);
    return { erasureId: erasure.id, ticket, state: label(ErasureState, erasure.state) };
  }

  async #append(earlier: Promise<boolean> | undefined, draft: Draft, options?: CallOptions): Promise<PlainAck> {
    const { requestId } = draft;
    if (await earlier) {
      const description = "an earlier message of this conversation failed; repeat that one first";
      throw new EunoeError({ code: "ABORTED", reason: "EARLIER_REFUSED", description, retryable: true, requestId });
    }
    const address = { conversationId: this.id, purpose: this.#target.purpose, author: this.#author };
    const message = { ...address, requestId, parts: [text(draft.text)], private: draft.private };
    return plainAck(await this.#client.chat.append(message, options));
  }

  #report(error: EunoeError): void {
    if (this.#errorHandlers.size === 0) warn(`a conversation's events have stopped: ${error.message}`);
    for (const { handler } of this.#errorHandlers) notify(handler, error);
  }
}

function blocksLater(thrown: unknown): boolean {
  const { retryable, outcome } = fromThrown(thrown);
  return retryable || outcome !== "no_effect";
}
