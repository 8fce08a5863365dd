// Shows a bot's answer while it is being written, and stores it once.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Pool } from "../calls/pool.js";
import { prepare } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { unary } from "../calls/unary.js";
import { amend, cancelled, EunoeError, malformed } from "../error.js";
import {
  ChatService,
  ContentState,
  type MessageInput,
  MessageInputSchema,
  type Part,
  ParticipantKind,
} from "../generated/eunoe/chat/v1/chat_pb.js";
import { text } from "../input.js";
import { Drafter } from "./drafter.js";

/** No message has more bytes, so an endless source fails instead of filling the memory. */
const LENGTH_MAX = 256 * 1024;
/** The refusals that a repeated answer can meet although the first one is stored. */
const MAY_BE_STORED = ["REQUEST_ID_REUSED", "EDITED_SINCE", "CONVERSATION_CLOSED"];

/** The pieces of an answer's text, in order. */
export type Chunks = AsyncIterable<string> | Iterable<string>;

/** The fields of a message that a draft may have. */
export interface AnswerInput
  extends Pick<
    MessageInitShape<typeof MessageInputSchema>,
    "conversationId" | "purpose" | "author" | "requestId" | "private" | "parentMessageId"
  > {
  /** Up to 3 further people whom the answer is about. Erasing any of them makes it unreadable. */
  about?: readonly string[] | undefined;
}

/** Sends drafts until `store` has returned. It gets the finished message, and awaits `check` just before its append. */
export async function streamAnswer<Ack>(
  pool: Pool,
  { about: given = [], ...fields }: AnswerInput,
  chunks: Chunks,
  options: CallOptions,
  store: (message: MessageInput, check: () => Promise<void>) => Promise<Ack>,
): Promise<Ack> {
  const message = prepare(MessageInputSchema, fields, pool.tenant);
  if (message.author?.kind !== ParticipantKind.BOT) throw malformed('must be a bot, such as bot("bot/1")', "author");
  if (message.parts.length > 0 || message.time || message.annotation) {
    throw malformed("an answer has only the text of its chunks, and no time or annotation");
  }
  if (!Array.isArray(given)) throw malformed("must be a list of references", "about");
  const about = [...(given as string[])];
  const source = new Source(chunks);
  const interrupt = (error: EunoeError): void =>
    source.interrupt(amend(error, { outcome: "no_effect", requestId: message.requestId }));
  const cancel = (): void => interrupt(cancelled(pool.isClosed));
  const drafter = new Drafter(pool, message, about, options, interrupt);
  options.signal?.addEventListener("abort", cancel);
  pool.running.add(cancel);
  if (options.signal?.aborted || pool.isClosed) cancel();
  else drafter.start();
  try {
    const whole = await source.read((soFar) => drafter.show(soFar));
    if (whole.trim() === "") throw emptyAnswer(message.requestId);
    return await store({ ...message, parts: [{ ...text(whole), about }] }, () => drafter.check());
  } catch (error) {
    await drafter.withdraw();
    const isOwn = error instanceof EunoeError && error.requestId === message.requestId;
    const parts = isOwn && MAY_BE_STORED.includes(error.reason) ? await storedParts(pool, message, options) : [];
    if (parts.length === 0) throw error;
    // A model words its answer anew each time. With the stored words, the node compares the author and the rest.
    return await store({ ...message, parts }, () => Promise.resolve());
  } finally {
    drafter.stop();
    options.signal?.removeEventListener("abort", cancel);
    pool.running.delete(cancel);
  }
}

/** Returns the content of the message that has this request id, if there is one and it is readable. */
async function storedParts(pool: Pool, input: MessageInput, options: CallOptions): Promise<Part[]> {
  const { conversationId, purpose, requestId } = input;
  const request = { conversationId, purpose, message: { case: "messageRef", value: requestId } } as const;
  try {
    const { response } = await unary(pool, ChatService.method.getMessage, request, options, { conversationId });
    return response.message?.state === ContentState.OK ? response.message.parts : [];
  } catch (thrown) {
    const error = fromThrown(thrown);
    if (error.code === "NOT_FOUND") return [];
    throw amend(error, { requestId });
  }
}

function emptyAnswer(requestId: string): EunoeError {
  const description = "the chunks have no text other than white space, so nothing was stored";
  return new EunoeError({ code: "INVALID_ARGUMENT", reason: "EMPTY_ANSWER", description, field: "chunks", requestId });
}

/** Reads chunks, and can be interrupted while it waits for one. */
class Source {
  readonly #iterator: AsyncIterator<unknown> | Iterator<unknown>;
  #interruption: EunoeError | undefined;
  #reject: ((error: EunoeError) => void) | undefined;

  constructor(chunks: Chunks) {
    const given = Object(chunks) as Partial<AsyncIterable<unknown> & Iterable<unknown>>;
    const iterator = given[Symbol.asyncIterator]?.() ?? given[Symbol.iterator]?.();
    if (iterator === undefined) throw malformed("must be an iterable or an async iterable of strings", "chunks");
    this.#iterator = iterator;
  }

  interrupt(error: EunoeError): void {
    this.#interruption ??= error;
    this.#reject?.(error);
  }

  /** Returns the whole text. After a failure, the source is closed. */
  async read(onText: (soFar: string) => void): Promise<string> {
    let whole = "";
    try {
      for (let next = await this.#next(); !next.done; next = await this.#next()) {
        if (typeof next.value !== "string") throw malformed("each chunk must be a string", "chunks");
        whole += next.value;
        if (whole.length > LENGTH_MAX) throw malformed("an answer has at most 256 KiB", "chunks");
        if (next.value !== "") onText(whole);
      }
      return whole;
    } catch (error) {
      // A generator closes only once its pending step has ended, which may take for ever.
      this.#close().catch(() => undefined);
      throw error;
    }
  }

  #next(): Promise<IteratorResult<unknown>> {
    return new Promise((resolve, reject) => {
      if (this.#interruption) return reject(this.#interruption);
      this.#reject = reject;
      Promise.resolve(this.#iterator.next()).then(resolve, reject);
    });
  }

  async #close(): Promise<void> {
    await this.#iterator.return?.();
  }
}
