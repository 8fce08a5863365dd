// Stores the messages of one conversation object in the order of the calls.
import { create } from "@bufbuild/protobuf";
import { base64Decode } from "@bufbuild/protobuf/wire";

import { checkKeys } from "../calls/keys.js";
import type { Pool } from "../calls/pool.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { withToken } from "../calls/temporary.js";
import { amend, EunoeError, malformed } from "../error.js";
import { type Part, type Participant, PartSchema } from "../generated/eunoe/chat/v1/chat_pb.js";
import { attachment, text } from "../input.js";
import { type Chunks, streamAnswer } from "../services/answer.js";
import { append, type Chat } from "../services/chat.js";
import { warn } from "../warn.js";
import { type PlainAck, plainAck, type PlainPart } from "./plain.js";
import { isVisitor } from "./visitor.js";

const DRAFT_KEYS = ["text", "parts", "files", "private", "parentId", "requestId"];
const PART_KEYS = { text: ["text"], data: ["contentType", "base64"], quote: ["messageId"] };

/** A part that can be sent as it was read. */
export type DraftPart = Extract<PlainPart, { type: keyof typeof PART_KEYS }>;

/** A message to send. */
export interface Draft {
  /** It may be empty if there are parts or files. */
  text: string;
  /** Follow the text. */
  parts?: readonly DraftPart[] | undefined;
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

/** The options of `streamAnswer`. */
export interface AnswerOptions extends Pick<Draft, "private" | "parentId" | "requestId"> {
  /** Up to 3 further people whom the answer is about. Erasing any of them makes it unreadable. */
  about?: readonly string[] | undefined;
}

/** Where and as whom a message is stored. */
export interface Address {
  conversationId: string;
  purpose: string;
  author: Participant | undefined;
}

interface Outgoing extends Omit<Draft, "text" | "parts"> {
  parts: Part[];
  annotation?: { name: string; value: string };
  /** Runs when it is the message's turn, and prevents the append by failing. */
  check?: () => Promise<void>;
}

/** Copies the argument of `send`. */
export function draftOf(message: string | Draft): Draft {
  return typeof message === "string" ? { text: message } : { ...message };
}

export class Sender {
  /** Resolves after the waiting messages, with whether one of them failed and may yet be stored. */
  queue: Promise<boolean> | undefined;

  constructor(
    private readonly pool: Pool,
    private readonly chat: Chat,
    /** Creates the conversation if it does not exist yet. */
    private readonly locate: (options: CallOptions) => Promise<Address>,
  ) {}

  send(draft: Draft, options: CallOptions): Promise<PlainAck> {
    checkKeys({ name: "the message", keys: DRAFT_KEYS }, draft);
    const { files = [] } = draft;
    const parts = partsOf(draft);
    const isBlank = ({ content }: Part): boolean => content.case === "text" && content.value.trim() === "";
    if (files.length === 0 && parts.every(isBlank)) warn("a message has nothing but blank text, and is stored anyway");
    return this.#enqueue({ ...draft, parts }, options);
  }

  /** The finished answer takes its place in the order of the calls when the chunks end. */
  answer(address: Address, chunks: Chunks, settings: AnswerOptions, options: CallOptions): Promise<PlainAck> {
    const keys = ["requestId", "about", "private", "parentId"];
    checkKeys({ name: "the answer's options", keys }, settings);
    const { requestId, about, private: isPrivate, parentId } = settings;
    const input = { ...address, requestId, about, private: isPrivate, parentMessageId: parentId };
    return streamAnswer(this.pool, input, chunks, options, ({ parts, requestId: id }, check) =>
      this.#enqueue({ parts, requestId: id, private: isPrivate, parentId, check }, options),
    );
  }

  annotate(parentId: string, draft: AnnotationDraft, options: CallOptions): Promise<PlainAck> {
    checkKeys({ name: "the annotation", keys: ["name", "value", "private", "requestId"] }, draft);
    const { name, value, private: isPrivate, requestId } = draft;
    if (typeof value !== "string") throw malformed('an annotation needs a value; "" takes it back', "value");
    return this.#enqueue({ parts: [], annotation: { name, value }, parentId, private: isPrivate, requestId }, options);
  }

  async #enqueue(message: Outgoing, options: CallOptions): Promise<PlainAck> {
    const sent = this.#append(this.queue, message, options);
    const queue = sent.then(() => false, blocksLater);
    this.queue = queue;
    try {
      return await sent;
    } finally {
      if (this.queue === queue) this.queue = undefined;
    }
  }

  async #append(earlier: Promise<boolean> | undefined, outgoing: Outgoing, options: CallOptions): Promise<PlainAck> {
    const requestId = outgoing.requestId || newRequestId();
    if (await earlier) {
      const description = "an earlier message of this conversation failed; repeat that one first";
      throw new EunoeError({ code: "ABORTED", reason: "EARLIER_REFUSED", description, retryable: true, requestId });
    }
    const { pool, chat } = this;
    const { parts, annotation, files = [], parentId: parentMessageId } = outgoing;
    try {
      const address = await this.locate(options);
      for (const [number, file] of files.entries()) {
        const header = { ...address, requestId: `${requestId}/${String(number)}` };
        const id = await withToken(pool, () => chat.upload(header, file, options), options);
        parts.push(attachment({ id, name: file.name, contentType: file.type || "application/octet-stream" }));
      }
      await outgoing.check?.();
      const message = { ...address, requestId, parts, annotation, private: outgoing.private, parentMessageId };
      const asVisitor = isVisitor(address.author);
      return plainAck(await withToken(pool, () => append(pool, message, options, { asVisitor }), options));
    } catch (thrown) {
      throw amend(fromThrown(thrown), { requestId });
    }
  }
}

/** Returns the parts of a message other than its files. */
export function partsOf(draft: Pick<Draft, "text" | "parts" | "files">): Part[] {
  if (typeof draft.text !== "string") throw malformed('a message needs a text, which may be ""', "text");
  const { parts: given = [], files = [] } = draft;
  if (!Array.isArray(given)) throw malformed("must be a list of parts", "parts");
  const hasMore = given.length + files.length > 0;
  return [...(draft.text === "" && hasMore ? [] : [text(draft.text)]), ...given.map(partOf)];
}

function partOf(part: DraftPart | undefined): Part {
  if (!part || !Object.hasOwn(PART_KEYS, part.type)) {
    throw malformed('a part must have the type "text", "data" or "quote"; send an attachment in files', "parts");
  }
  const keys = PART_KEYS[part.type];
  checkKeys({ name: "the part", keys: ["type", ...keys] }, part);
  if (keys.some((key) => typeof Reflect.get(part, key) !== "string")) {
    throw malformed(`a ${part.type} part needs ${keys.join(" and ")} as text`, "parts");
  }
  if (part.type === "text") return text(part.text);
  if (part.type === "quote") return create(PartSchema, { content: { case: "quotedMessageId", value: part.messageId } });
  const value = { contentType: part.contentType, value: bytesOf(part.base64) };
  return create(PartSchema, { content: { case: "data", value } });
}

function bytesOf(base64: string): Uint8Array {
  try {
    return base64Decode(base64);
  } catch {
    throw malformed("a data part's base64 is not Base64", "parts");
  }
}

function blocksLater(thrown: unknown): boolean {
  const { retryable, outcome } = fromThrown(thrown);
  return retryable || outcome !== "no_effect";
}
