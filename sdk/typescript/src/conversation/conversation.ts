// One conversation for one author, with plain values instead of protobuf messages.
import { acting, Actor, type Person } from "../calls/actor.js";
import { checkAppendOptions, checkKeys } from "../calls/keys.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import type { Client } from "../client.js";
import { type EunoeError, malformed } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { ErasureReason, ErasureState } from "../generated/eunoe/erasure/v1/erasure_pb.js";
import { byId } from "../input.js";
import { warn } from "../warn.js";
import { type ConversationEvents, type ConversationView, Handlers, notify } from "./events.js";
import { Feed, type FeedEvent } from "./feed.js";
import { fold } from "./fold.js";
import { Follower, type FollowOptions } from "./follow.js";
import type { ConnectionState, Hub } from "./hub.js";
import type { ConversationOptions } from "./open.js";
import {
  iso,
  type Label,
  label,
  type PlainAck,
  type PlainAttachment,
  type PlainMessage,
  plainMessage,
} from "./plain.js";
import { type AnnotationDraft, type Draft, draftOf, Sender } from "./sender.js";
import { Timeline } from "./timeline.js";

const EVENTS = ["message", "annotation", "change", "reset", "typing", "closed", "view", "connection", "error"];

/** The key of the last message's number when the conversation was opened. */
export const OPENED_AT = Symbol("openedAt");

/** An erasure that has started. The client's `erasures` follow it, and return its receipt. */
export interface PlainErasure {
  erasureId: string;
  /** Keep it: nothing else proves whom the receipt is about. */
  ticket: string;
  state: Label<typeof ErasureState>;
  /** Whether it exceeded the tenant's budget, and so waits until `holdEndTime` unless a DPO releases it. */
  braked?: boolean;
  /** Until then its keys are kept, and it can be cancelled. In ISO 8601, and absent without a hold. */
  holdEndTime?: string;
}

/** The result of `client.conversation`. */
export class OpenConversation {
  readonly id: string;
  /** The title when the conversation was opened. */
  readonly title: string;
  readonly [OPENED_AT]: number;
  readonly #client: Client;
  readonly #sender: Sender;
  readonly #followers = new Set<Follower>();
  /** By attachment id. */
  readonly #contentTypes = new Map<string, string>();
  readonly #target: { conversation: pb.ConversationName; purpose: string };
  readonly #author: pb.Participant | undefined;
  /** The person who opened it, unless it has an `author`. */
  readonly #person: Person | undefined;
  readonly #visitors: string[];
  readonly #erasureRequestId = newRequestId();
  readonly #hub: Hub;
  readonly #handlers = {
    view: new Handlers<ConversationView>(),
    connection: new Handlers<ConnectionState>(),
    error: new Handlers<EunoeError>(),
  };
  #connection: ConnectionState = "stopped";
  #feed: Feed | undefined;
  #timeline: Timeline | undefined;

  constructor(client: Client, hub: Hub, stored: pb.Conversation, settings: ConversationOptions, opener?: Person) {
    const { purpose, author } = settings;
    this.id = stored.id;
    this.title = stored.title;
    this[OPENED_AT] = Number(stored.headSeq);
    this.#client = client;
    this.#sender = new Sender(hub.pool, client.chat, { conversationId: stored.id, purpose, author });
    this.#hub = hub;
    this.#person = author === undefined ? opener : undefined;
    this.#target = { conversation: byId(stored.id), purpose };
    this.#author = author;
    const people = author?.kind === pb.ParticipantKind.VISITOR ? [author] : stored.participants;
    this.#visitors = people.filter(({ kind }) => kind === pb.ParticipantKind.VISITOR).map((it) => it.subject);
  }

  /** The state of the stream of events. It is `stopped` while no handler needs one. */
  get connection(): ConnectionState {
    return this.#connection;
  }

  /**
   * Appends a message. Concurrent calls are stored in their order: if one fails but can be repeated, those that
   * wait behind it fail with `EARLIER_REFUSED`.
   */
  async send(message: string | Draft | PlainMessage, options?: CallOptions): Promise<PlainAck> {
    checkAppendOptions(options);
    return this.#sender.send(draftOf(message), this.#bind(options));
  }

  /**
   * Sets the author's value of a name on a message, such as a reaction or a rating. An empty value takes it back.
   * A closed conversation accepts it. It is stored in order with the calls of `send`.
   */
  async annotate(messageId: string, annotation: AnnotationDraft, options?: CallOptions): Promise<PlainAck> {
    checkAppendOptions(options);
    const ack = await this.#sender.annotate(messageId, annotation, this.#bind(options));
    this.#feed?.poll();
    return ack;
  }

  /** Returns all messages, oldest first, each with its annotations. Replies are in line. */
  async history(options?: CallOptions): Promise<PlainMessage[]> {
    return fold(await this.#list({ case: undefined }, options));
  }

  /** Like `history`, without the replies. */
  roots(options?: CallOptions): Promise<PlainMessage[]> {
    return this.#list({ case: "rootsOnly", value: true }, options);
  }

  /** Like `history`, with only the replies to a message. */
  thread(messageId: string, options?: CallOptions): Promise<PlainMessage[]> {
    return this.#list({ case: "repliesTo", value: messageId }, options);
  }

  /**
   * Yields the history and then each new message, once and in order, without annotations. It waits out temporary
   * failures, and ends when the conversation is closed, or with `stop`.
   */
  async *follow(settings: FollowOptions = {}): AsyncGenerator<PlainMessage, void> {
    checkKeys({ name: "the options of follow", keys: ["afterSeq", "signal"] }, settings);
    const { afterSeq = 0, signal } = settings;
    if (!Number.isSafeInteger(afterSeq) || afterSeq < 0) throw malformed("must be a message's seq, or 0", "afterSeq");
    if (signal?.aborted) return;
    const follower = new Follower(this.#runningFeed(), afterSeq);
    const stop = (): void => follower.stop();
    const removers = [
      this.on("error", (error) => error.retryable || follower.stop(error)),
      this.on("connection", (state) => state === "stopped" && stop()),
    ];
    this.#followers.add(follower);
    signal?.addEventListener("abort", stop);
    try {
      yield* follower.messages();
    } finally {
      for (const remove of removers) remove();
      this.#followers.delete(follower);
      signal?.removeEventListener("abort", stop);
    }
  }

  /** Calls `handler` for each such event, until the returned function is called. */
  on<Event extends keyof ConversationEvents>(
    event: Event,
    handler: (value: ConversationEvents[Event]) => void,
  ): () => void {
    const name: keyof ConversationEvents = event;
    if (!EVENTS.includes(name)) throw malformed(`the event must be one of ${EVENTS.join(", ")}`);
    if (name === "view") return this.#watch(handler as (view: ConversationView) => void);
    if (name === "error" || name === "connection") return this.#handlers[name].add(handler as () => void);
    if (name !== "message" && name !== "annotation") return this.#runningFeed().on<FeedEvent>(name, handler as () => void);
    return this.#runningFeed().on("message", (message) => {
      if ((message.annotation === undefined) === (name === "message")) handler(message as never);
    });
  }

  /** Adds the previous page to the `view`. It waits out a temporary failure. */
  async loadOlder(): Promise<void> {
    if (this.#timeline === undefined) throw malformed("loadOlder needs a handler of the event view");
    await this.#timeline.loadOlder();
  }

  /** Returns the content of a message's attachment. For an id, it has a type if this object has seen the message. */
  async download(attachment: string | Pick<PlainAttachment, "id" | "contentType">, options?: CallOptions): Promise<Blob> {
    const { id, contentType } = typeof attachment === "string" ? { id: attachment, contentType: "" } : { ...attachment };
    if (typeof id !== "string") throw malformed("must be one of a message's attachments, or its id", "attachment");
    const chunks = [];
    const request = { ...this.#target, attachmentId: id };
    for await (const chunk of this.#client.chat.download(request, this.#bind(options))) chunks.push(chunk);
    return new Blob(chunks, { type: contentType || (this.#contentTypes.get(id) ?? "") });
  }

  /** Records that the author has read up to a message, by default the newest. */
  async markRead(seq = 0, options?: CallOptions): Promise<void> {
    const request = { ...this.#target, subject: this.#author?.subject, seq: BigInt(seq) };
    await this.#client.desk.markRead(request, this.#bind(options));
  }

  /** Removes all handlers, and ends `follow`. The conversation stays open, and this object usable. */
  stop(): void {
    for (const follower of this.#followers) follower.stop();
    for (const handlers of Object.values(this.#handlers)) handlers.clear();
    this.#timeline?.stop();
    this.#feed?.stop();
    this.#timeline = undefined;
  }

  /** Closes the conversation permanently and for everyone, after the messages that wait to be sent. */
  async closeConversation(options?: CallOptions): Promise<void> {
    await this.#sender.queue;
    await this.#client.chat.closeConversation(this.#target, this.#bind(options));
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
    await this.#sender.queue;
    const { erasure, ticket } = await this.#client.erasures.request({ ...request, target }, this.#bind(options));
    const { id: erasureId, state, braked, holdEndTime } = erasure;
    return {
      erasureId,
      ticket,
      state: label(ErasureState, state),
      ...(braked && { braked }),
      ...(holdEndTime && { holdEndTime: iso(holdEndTime) }),
    };
  }

  #bind(options: CallOptions | undefined): CallOptions {
    return this.#person === undefined ? acting(options) : acting(options, new Actor(this.#person));
  }

  async #list(view: pb.ListMessagesRequest["view"], options?: CallOptions): Promise<PlainMessage[]> {
    const all: PlainMessage[] = [];
    const request = { ...this.#target, view, pageSize: 1_000 };
    for await (const message of this.#client.chat.messages(request, this.#bind(options))) all.push(this.#plain(message));
    return all;
  }

  readonly #plain = (stored: pb.Message): PlainMessage => {
    const message = plainMessage(stored);
    for (const { id, contentType } of message.attachments ?? []) this.#contentTypes.set(id, contentType);
    return message;
  };

  #runningFeed(): Feed {
    if (this.#feed?.isStopped === false) return this.#feed;
    const connection = (state: ConnectionState): void => {
      if (state !== this.#connection) this.#handlers.connection.emit((this.#connection = state));
    };
    const error = (cause: EunoeError): void => {
      if (this.#handlers.error.size === 0) warn(`a conversation's events have stopped: ${cause.message}`);
      this.#handlers.error.emit(cause);
    };
    const report = { connection, error };
    const feed = new Feed(this.#hub, this.#client.chat, this.#target, this.#person, this.#plain, report);
    this.#feed = feed;
    connection("connecting");
    return feed;
  }

  #watch(handler: (view: ConversationView) => void): () => void {
    const { view: handlers } = this.#handlers;
    const remove = handlers.add(handler);
    if (this.#timeline?.feed.isStopped !== false) {
      this.#timeline?.stop();
      this.#timeline = new Timeline(this.#runningFeed(), (view) => handlers.emit(view));
    }
    notify(handler, this.#timeline.view);
    return () => {
      remove();
      if (handlers.size > 0) return;
      this.#timeline?.stop();
      this.#timeline = undefined;
    };
  }
}
