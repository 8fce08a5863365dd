// One conversation for one author, with plain values instead of protobuf messages.
import { acting, Actor, type Person } from "../calls/actor.js";
import { checkAppendOptions, checkKeys } from "../calls/keys.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { withToken } from "../calls/temporary.js";
import type { Client } from "../client.js";
import { amend, EunoeError, malformed } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { ErasureReason, ErasureState } from "../generated/eunoe/erasure/v1/erasure_pb.js";
import { attachment, byId, text } from "../input.js";
import { warn } from "../warn.js";
import { type ConversationEvents, type ConversationView, Handlers, notify } from "./events.js";
import { Feed, type FeedEvent } from "./feed.js";
import { fold } from "./fold.js";
import type { ConnectionState, Hub } from "./hub.js";
import type { ConversationOptions } from "./open.js";
import { type Label, label, type PlainAck, plainAck, type PlainMessage, plainMessage } from "./plain.js";
import { Timeline } from "./timeline.js";

const EVENTS = ["message", "annotation", "change", "reset", "typing", "closed", "view", "connection", "error"];

/** A message to send. */
export interface Draft {
  /** It may be empty if there are files. */
  text: string;
  /** Files to attach, such as those of a file input. */
  files?: readonly (Blob & { name: string })[] | undefined;
  /** Makes it a note that the visitor never sees. Only agents and bots write notes. */
  private?: boolean | undefined;
  /** Puts it in the thread of this message, which must have no parent itself. */
  parentId?: string | undefined;
  /** To repeat a failed `send`, pass its error's `requestId`. The message is then stored at most once. */
  requestId?: string | undefined;
}

/** An annotation to set. */
export interface AnnotationDraft extends Pick<Draft, "private" | "requestId"> {
  /** At most 64 bytes, such as `vote`. */
  name: string;
  /** At most 256 bytes. */
  value: string;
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
  /** Resolves after the waiting messages, with whether one of them failed and may yet be stored. */
  #queue: Promise<boolean> | undefined;

  constructor(client: Client, hub: Hub, stored: pb.Conversation, settings: ConversationOptions, opener?: Person) {
    const { purpose, author } = settings;
    this.id = stored.id;
    this.title = stored.title;
    this.#client = client;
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
  async send(message: string | Draft, options?: CallOptions): Promise<PlainAck> {
    const draft = typeof message === "string" ? { text: message } : { ...message };
    checkKeys({ name: "the message", keys: ["text", "files", "private", "parentId", "requestId"], isOfMessage: true }, draft);
    checkAppendOptions(options);
    if (typeof draft.text !== "string") throw malformed("a message needs a text", "text");
    return this.#enqueue(draft, options);
  }

  /**
   * Sets the author's value of a name on a message, such as a reaction or a rating. An empty value takes it back.
   * A closed conversation accepts it. It is stored in order with the calls of `send`.
   */
  async annotate(messageId: string, annotation: AnnotationDraft, options?: CallOptions): Promise<PlainAck> {
    checkKeys({ name: "the annotation", keys: ["name", "value", "private", "requestId"], isOfMessage: true }, annotation);
    checkAppendOptions(options);
    const { name, value, private: isPrivate, requestId } = annotation;
    if (typeof value !== "string") throw malformed('an annotation needs a value; "" takes it back', "value");
    const draft = { text: "", parentId: messageId, private: isPrivate, requestId };
    const ack = await this.#enqueue(draft, options, { name, value });
    this.#feed?.poll();
    return ack;
  }

  async #enqueue(draft: Draft, options?: CallOptions, annotation?: AnnotationDraft): Promise<PlainAck> {
    const sent = this.#append(this.#queue, draft, this.#bind(options), annotation);
    const queue = sent.then(() => false, blocksLater);
    this.#queue = queue;
    try {
      return await sent;
    } finally {
      if (this.#queue === queue) this.#queue = undefined;
    }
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

  /** Returns the content of a message's attachment. */
  async download(attachmentId: string, options?: CallOptions): Promise<Blob> {
    const chunks = [];
    const request = { ...this.#target, attachmentId };
    for await (const chunk of this.#client.chat.download(request, this.#bind(options))) chunks.push(chunk);
    return new Blob(chunks);
  }

  /** Records that the author has read up to a message, by default the newest. */
  async markRead(seq = 0, options?: CallOptions): Promise<void> {
    const request = { ...this.#target, subject: this.#author?.subject, seq: BigInt(seq) };
    await this.#client.desk.markRead(request, this.#bind(options));
  }

  /** Removes all handlers. The conversation stays open. */
  stop(): void {
    for (const handlers of Object.values(this.#handlers)) handlers.clear();
    this.#feed?.stop();
    this.#timeline = undefined;
  }

  /** Closes the conversation permanently and for everyone, after the messages that wait to be sent. */
  async closeConversation(options?: CallOptions): Promise<void> {
    await this.#queue;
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
    await this.#queue;
    const { erasure, ticket } = await this.#client.erasures.request({ ...request, target }, this.#bind(options));
    return { erasureId: erasure.id, ticket, state: label(ErasureState, erasure.state) };
  }

  #bind(options: CallOptions | undefined): CallOptions {
    return acting(options, new Actor(this.#person));
  }

  async #list(view: pb.ListMessagesRequest["view"], options?: CallOptions): Promise<PlainMessage[]> {
    const all: PlainMessage[] = [];
    const request = { ...this.#target, view, pageSize: 1_000 };
    for await (const message of this.#client.chat.messages(request, this.#bind(options))) all.push(plainMessage(message));
    return all;
  }

  async #append(
    earlier: Promise<boolean> | undefined,
    draft: Draft,
    options?: CallOptions,
    annotation?: AnnotationDraft,
  ): Promise<PlainAck> {
    const requestId = draft.requestId || newRequestId();
    if (await earlier) {
      const description = "an earlier message of this conversation failed; repeat that one first";
      throw new EunoeError({ code: "ABORTED", reason: "EARLIER_REFUSED", description, retryable: true, requestId });
    }
    const { chat } = this.#client;
    const { pool } = this.#hub;
    const { files = [] } = draft;
    const address = { conversationId: this.id, purpose: this.#target.purpose, author: this.#author };
    const parts = annotation || (draft.text === "" && files.length > 0) ? [] : [text(draft.text)];
    try {
      for (const [number, file] of files.entries()) {
        const header = { ...address, requestId: `${requestId}/${String(number)}` };
        const id = await withToken(pool, () => chat.upload(header, file, options), options);
        parts.push(attachment({ id, name: file.name, contentType: file.type || "application/octet-stream" }));
      }
      const message = { ...address, requestId, parts, annotation, private: draft.private, parentMessageId: draft.parentId };
      return plainAck(await withToken(pool, () => chat.append(message, options), options));
    } catch (thrown) {
      throw amend(fromThrown(thrown), { requestId });
    }
  }

  #runningFeed(): Feed {
    if (this.#feed?.isStopped === false) return this.#feed;
    const connection = (state: ConnectionState): void => {
      if (state !== this.#connection) this.#handlers.connection.emit((this.#connection = state));
    };
    const error = (cause: EunoeError): void => {
      if (this.#handlers.error.size === 0) warn(`a conversation's events have stopped: ${cause.message}`);
      this.#handlers.error.emit(cause);
    };
    const feed = new Feed(this.#hub, this.#client.chat, this.#target, this.#person, { connection, error });
    this.#feed = feed;
    connection("connecting");
    return feed;
  }

  #watch(handler: (view: ConversationView) => void): () => void {
    const { view: handlers } = this.#handlers;
    const remove = handlers.add(handler);
    if (this.#timeline?.feed.isStopped !== false) {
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

function blocksLater(thrown: unknown): boolean {
  const { retryable, outcome } = fromThrown(thrown);
  return retryable || outcome !== "no_effect";
}
