// One conversation for one author, with plain values instead of protobuf messages.
import { acting, Actor, type Person, subOf } from "../calls/actor.js";
import { checkKeys } from "../calls/keys.js";
import { enumValue } from "../calls/labels.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { withToken } from "../calls/temporary.js";
import type { Client } from "../client.js";
import { erasedBeforeCreation, type EunoeError, malformed, present } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { ErasureReason, ErasureState } from "../generated/eunoe/erasure/v1/erasure_pb.js";
import { agent, byId, visitor } from "../input.js";
import type { Chunks } from "../services/answer.js";
import { warn } from "../warn.js";
import { type ConversationEvents, Handlers, type LiveView, notify } from "./events.js";
import { Feed, type FeedEvent } from "./feed.js";
import { fold } from "./fold.js";
import { Follower, type FollowOptions } from "./follow.js";
import { type ConnectionState, Hub } from "./hub.js";
import { type ConversationOptions, createDeferred, type Deferral } from "./open.js";
import {
  iso,
  type Label,
  label,
  type PlainAck,
  type PlainAttachment,
  type PlainMessage,
  plainMessage,
} from "./plain.js";
import { Recheck } from "./recheck.js";
import {
  type Edit,
  editFields,
  type MessageOrId,
  nameOf,
  type PlainEditAck,
  plainEditAck,
  type RedactionLabel,
} from "./revise.js";
import { type Address, type AnnotationDraft, type AnswerOptions, type Draft, draftOf, Sender } from "./sender.js";
import { Timeline } from "./timeline.js";
import { Typist } from "./typist.js";
import { findVisitor, seenBy } from "./visitor.js";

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
  /** With `deferCreation`, it is empty until the first `send` has created the conversation. */
  readonly id: string = "";
  /** The title when the conversation was opened. */
  readonly title: string = "";
  readonly [OPENED_AT]: number = 0;
  readonly #client: Client;
  readonly #sender: Sender;
  readonly #followers = new Set<Follower>();
  /** By attachment id. */
  readonly #contentTypes = new Map<string, string>();
  readonly #target: { conversation: pb.ConversationName; purpose: string };
  readonly #author: pb.Participant | undefined;
  /** The person who opened it, unless it has an `author`. */
  readonly #person: Person | undefined;
  readonly #settings: ConversationOptions;
  /** The participants when the conversation was opened, and an author whom `typing` has added. */
  #participants: pb.Participant[];
  readonly #typist: Typist;
  readonly #erasureRequestId = newRequestId();
  /** A repeated `erase` must not choose another visitor. */
  #toErase: string | undefined;
  readonly #hub: Hub;
  readonly #handlers = {
    view: new Handlers<LiveView>(),
    connection: new Handlers<ConnectionState>(),
    error: new Handlers<EunoeError>(),
  };
  #connection: ConnectionState = "stopped";
  #feed: Feed | undefined;
  #timeline: Timeline | undefined;
  /** It runs while the view is `gone`. */
  readonly #recheck: Recheck;
  /** It exists while a first message may create the conversation. */
  #deferral: Deferral | undefined;

  constructor(
    client: Client,
    hub: Hub,
    found: pb.Conversation | Deferral,
    settings: ConversationOptions,
    opener?: Person,
  ) {
    const { purpose, author } = settings;
    this.#settings = { ...settings };
    this.#client = client;
    this.#sender = new Sender(hub.pool, client.chat, (options) => this.#locate(options));
    this.#hub = hub;
    const notice = (active: boolean, signal: AbortSignal): Promise<unknown> =>
      client.chat.typing({ conversationId: this.id, participant: this.#self(), active }, this.#bind({ signal }));
    this.#typist = new Typist(hub.pool, notice, (signal) => this.#join({ signal }));
    const isReadable = async (signal: AbortSignal): Promise<boolean> =>
      (await this.#read({ signal })).contentState === pb.ContentState.OK;
    this.#recheck = new Recheck(hub.pool, isReadable, () => void this.#startView());
    this.#person = author === undefined ? opener : undefined;
    this.#target = { conversation: seenBy(author, byId("")), purpose };
    this.#author = author;
    this.#participants = [visitor(subOf(opener) ?? "")];
    if ("id" in found) this.#adopt(found);
    else this.#deferral = found;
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
    this.#typist.noteMessage();
    return this.#sender.send(draftOf(message), this.#bind(options));
  }

  /**
   * Shows the text of a bot, who must be the `author`, as drafts while it arrives, and then appends all of it as one
   * message. If `chunks` fails or has no text, the call is cancelled or a node refuses a draft for good, it stores
   * nothing and throws.
   */
  async streamAnswer(chunks: Chunks, settings: AnswerOptions = {}, options?: CallOptions): Promise<PlainAck> {
    return this.#sender.answer(this.#address(), chunks, settings, this.#bind(options));
  }

  /**
   * Replaces all content of the author's message. Given the message instead of its id, it fails with `EDITS_DIFFER`
   * if that has been edited since.
   */
  async edit(message: MessageOrId, content: string | Edit, options?: CallOptions): Promise<PlainEditAck> {
    const request = { ...this.#target, author: this.#author, ...editFields(message, content) };
    return plainEditAck(await this.#client.chat.editMessage(request, this.#bind(options)));
  }

  /** Deletes the content of a message, which keeps its place. A token and a visitor's object delete only their own. */
  async redact(message: MessageOrId, reason: RedactionLabel = "withdrawn", options?: CallOptions): Promise<void> {
    const fields = { message: nameOf(message), reason: enumValue(pb.RedactionReasonSchema, reason, "reason") };
    await this.#client.chat.redactMessage({ ...this.#target, ...fields }, this.#bind(options));
    this.#feed?.poll();
  }

  /** Tells the others that the author is typing, or has stopped. Call it at each keystroke. A refusal is a warning. */
  typing(active = true): void {
    if (this.id !== "") this.#typist.note(active);
  }

  /**
   * Sets the author's value of a name on a message, such as a reaction or a rating. An empty value takes it back.
   * A closed conversation accepts it. It is stored in order with the calls of `send`.
   */
  async annotate(messageId: string, annotation: AnnotationDraft, options?: CallOptions): Promise<PlainAck> {
    if (this.id === "") throw malformed("the conversation has no message yet", "messageId");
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
    const remove = this.on("error", (error) => error.retryable || follower.stop(error));
    this.#followers.add(follower);
    signal?.addEventListener("abort", stop);
    try {
      yield* follower.messages();
    } finally {
      remove();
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
    if (name === "view") return this.#watch(handler as (view: LiveView) => void);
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
    if (this.id === "") return;
    const request = { ...this.#target, subject: this.#author?.subject, seq: BigInt(seq) };
    await this.#client.desk.markRead(request, this.#bind(options));
  }

  /** Removes all handlers, and ends `follow`. The conversation stays open, and this object usable. */
  stop(): void {
    for (const follower of this.#followers) follower.stop();
    for (const handlers of Object.values(this.#handlers)) handlers.clear();
    this.#stopView();
    this.#feed?.stop();
  }

  /** Closes the conversation permanently and for everyone, after the messages that wait to be sent. */
  async closeConversation(options?: CallOptions): Promise<void> {
    await this.#sender.queue;
    if (this.id === "") return;
    await this.#client.chat.closeConversation(this.#target, this.#bind(options));
  }

  /**
   * Erases the visitor at their request, with all their conversations in this tenant, not only this one. The
   * visitor is the `author` or the token's person if that is one, and otherwise the conversation's only visitor.
   */
  async erase(settings: { urgent?: boolean } = {}, options?: CallOptions): Promise<PlainErasure> {
    checkKeys({ name: "the erasure's options", keys: ["urgent"] }, settings);
    // A message that arrived after the erasure could store the visitor again.
    await this.#sender.queue;
    const read = async (): Promise<pb.Conversation | undefined> => (this.id === "" ? undefined : this.#read(options));
    this.#toErase ??= await findVisitor(this.#self(), this.#participants, read);
    const { urgent } = settings;
    const request = { requestId: this.#erasureRequestId, reason: ErasureReason.SUBJECT_REQUEST, urgent };
    const target = { case: "subject", value: this.#toErase } as const;
    // More messages may have been sent during the read.
    await this.#sender.queue;
    const { erasure, ticket } = await this.#client.erasures.request({ ...request, target }, this.#bind(options));
    if (this.id === "") this.#abandon();
    const { id: erasureId, state, braked, holdEndTime } = erasure;
    return {
      erasureId,
      ticket,
      state: label(ErasureState, state),
      ...(braked && { braked }),
      ...(holdEndTime && { holdEndTime: iso(holdEndTime) }),
    };
  }

  #adopt({ id, title, headSeq, participants }: pb.Conversation): void {
    Object.assign(this, { id, title, [OPENED_AT]: Number(headSeq) });
    this.#target.conversation = seenBy(this.#author, byId(id));
    this.#participants = participants;
  }

  #address(): Address {
    return { conversationId: this.id, purpose: this.#target.purpose, author: this.#author };
  }

  /** The sender makes one such call at a time. */
  async #locate(options: CallOptions): Promise<Address> {
    if (this.id !== "") return this.#address();
    const create = async (): Promise<pb.Conversation | undefined> =>
      this.#deferral && createDeferred(this.#client, this.#settings, this.#deferral, options);
    const stored = await withToken(this.#hub.pool, create, options);
    if (stored === undefined) {
      this.#abandon();
      throw erasedBeforeCreation();
    }
    this.#adopt(stored);
    if (this.#feed?.isStopped === false) {
      this.#feed.onConnection("connecting");
      this.#feed.poll();
    }
    return this.#address();
  }

  /** Adds the author, as their first message would. That restores nobody who was removed. */
  async #join(options: CallOptions): Promise<boolean> {
    const participant = this.#author;
    const isAuthor = ({ subject }: pb.Participant): boolean => subject === participant?.subject;
    // One who took part at the opening has been removed or erased since.
    if (participant === undefined || this.#participants.some(isAuthor)) return false;
    const { state, formerParticipants } = await this.#read(options);
    if (state !== pb.ConversationState.OPEN || formerParticipants.some(isAuthor)) return false;
    await this.#client.desk.addParticipant({ ...this.#target, participant }, this.#bind(options));
    this.#participants = [...this.#participants, participant];
    return true;
  }

  /** Ends a conversation that was never created, because creating it would store an erased visitor again. */
  #abandon(): void {
    this.#deferral = undefined;
    this.#feed?.end(erasedBeforeCreation());
  }

  /** Only an agent's token can open a conversation before its person takes part. */
  #self(): pb.Participant | undefined {
    const subject = subOf(this.#person);
    if (subject === undefined) return this.#author;
    return this.#participants.find((it) => it.subject === subject) ?? agent(subject);
  }

  #bind(options: CallOptions | undefined): CallOptions {
    return this.#person === undefined ? acting(options) : acting(options, new Actor(this.#person));
  }

  async #read(options: CallOptions | undefined): Promise<pb.Conversation> {
    return present((await this.#client.chat.getConversation(this.#target, this.#bind(options))).conversation);
  }

  async #list(view: pb.ListMessagesRequest["view"], options?: CallOptions): Promise<PlainMessage[]> {
    const all: PlainMessage[] = [];
    if (this.id === "") return all;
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
      this.#recheck.noteError(cause);
      if (this.#handlers.error.size === 0) warn(`a conversation's events have stopped: ${cause.message}`);
      this.#handlers.error.emit(cause);
    };
    const report = { connection, error };
    const hub = this.#target.conversation.asVisitor === "" ? this.#hub : new Hub(this.#hub.pool, { isShared: false });
    const feed = new Feed(hub, this.#client.chat, this.#target, this.#person, this.#plain, report);
    this.#feed = feed;
    if (!feed.isWaiting) connection("connecting");
    // The caller has yet to add its handler.
    else if (this.#deferral === undefined) queueMicrotask(() => this.#abandon());
    return feed;
  }

  #watch(handler: (view: LiveView) => void): () => void {
    const { view: handlers } = this.#handlers;
    const remove = handlers.add(handler);
    const timeline = this.#timeline?.feed.isStopped === false ? this.#timeline : this.#startView();
    notify(handler, timeline.view);
    return () => {
      remove();
      if (handlers.size === 0) this.#stopView();
    };
  }

  #startView(): Timeline {
    this.#stopView();
    const show = (view: LiveView): void => {
      if (view.state === "gone" && this.id !== "") this.#recheck.start();
      else this.#recheck.stop();
      this.#handlers.view.emit(view);
    };
    return (this.#timeline = new Timeline(this.#runningFeed(), this.#self()?.subject, show));
  }

  #stopView(): void {
    this.#recheck.stop();
    this.#timeline?.stop();
    this.#timeline = undefined;
  }
}
