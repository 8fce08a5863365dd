// AppendMessages for any number of messages, split to fit the limits and retried in order.
import { toBinary } from "@bufbuild/protobuf";

import { Call } from "../calls/call.js";
import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { fromStatus, fromThrown } from "../calls/status.js";
import { unary } from "../calls/unary.js";
import { amend, badAnswer, combine, EunoeError, type Outcome } from "../error.js";
import {
  type Ack,
  type AppendResult,
  ChatService,
  type MessageInput,
  MessageInputSchema,
} from "../generated/eunoe/chat/v1/chat_pb.js";

const MESSAGES_MAX = 1_000;
/** 4 MiB, less space for the tenant. */
const BYTES_MAX = 4 * 1024 * 1024 - 1024;
/** An upper bound on the tag and length before each message. */
const FRAMING_BYTES = 16;

interface Entry {
  message: MessageInput;
  bytes: number;
  /** What the attempts so far may have done with this message. */
  outcome: Outcome;
  result?: Ack | EunoeError;
}

/** Appends messages that have request ids. Returns an ack or an error for each, in their order. */
export async function appendBatch(
  pool: Pool,
  messages: MessageInput[],
  options?: CallOptions,
): Promise<(Ack | EunoeError)[]> {
  const entries = messages.map((message): Entry => {
    const bytes = toBinary(MessageInputSchema, message).length + FRAMING_BYTES;
    return { message, bytes, outcome: "no_effect" };
  });
  const refused = new Set<string>();
  const call = new Call(pool, options);
  let failure = badAnswer("a message has no result");
  try {
    for (let chunk = nextChunk(entries, refused); chunk.length > 0; chunk = nextChunk(entries, refused)) {
      const cause = record(chunk, await send(pool, chunk, options), refused);
      if (chunk.some((entry) => entry.result !== undefined)) call.progress();
      if (cause) await call.recover(cause);
    }
  } catch (error) {
    failure = fromThrown(error);
  } finally {
    call.end();
  }
  return entries.map((entry) => entry.result ?? errorFor(entry, failure));
}

function errorFor({ outcome, message }: Entry, error: EunoeError): EunoeError {
  return amend(error, { outcome, requestId: message.requestId });
}

function nextChunk(entries: Entry[], refused: Set<string>): Entry[] {
  const chunk: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    if (entry.result !== undefined) continue;
    if (refused.has(entry.message.conversationId)) {
      const description = "an earlier message of this conversation was rejected";
      entry.result = errorFor(
        entry,
        new EunoeError({ code: "ABORTED", reason: "EARLIER_REFUSED", description }),
      );
      continue;
    }
    bytes += entry.bytes;
    // An oversized message is sent alone, so that the node's error names its field.
    if (chunk.length === MESSAGES_MAX || (bytes > BYTES_MAX && chunk.length > 0)) break;
    chunk.push(entry);
  }
  return chunk;
}

async function send(pool: Pool, chunk: Entry[], options?: CallOptions): Promise<AppendResult[]> {
  const messages = chunk.map((entry) => entry.message);
  const conversationId = messages[0]?.conversationId;
  const note = (outcome: Outcome): void => {
    for (const entry of chunk) entry.outcome = combine(entry.outcome, outcome);
  };
  try {
    const method = ChatService.method.appendMessages;
    const { response, earlier } = await unary(pool, method, { messages }, options, { conversationId });
    note(earlier);
    if (response.results.length !== chunk.length) throw badAnswer("there is not one result per message");
    // A node that stored nothing sends no hint, even if it is not the leader.
    if (response.results[0]?.result.case !== "ack") pool.learn(conversationId, undefined);
    return response.results;
  } catch (error) {
    note(fromThrown(error).outcome);
    throw error;
  }
}

/** Records the results. If some messages must be sent again, returns the error that decides the backoff. */
function record(chunk: Entry[], results: AppendResult[], refused: Set<string>): EunoeError | undefined {
  const resent = new Set<string>();
  let cause: EunoeError | undefined;
  for (const [index, entry] of chunk.entries()) {
    const result = results[index]?.result;
    if (result?.case === "ack") {
      entry.result = result.value;
      continue;
    }
    const error = result?.case === "error" ? fromStatus(result.value) : badAnswer("a result is empty");
    const { conversationId } = entry.message;
    entry.outcome = combine(entry.outcome, error.outcome);
    if (!refused.has(conversationId) && (resent.has(conversationId) || error.retryable)) {
      resent.add(conversationId);
      cause ??= error;
      continue;
    }
    entry.result = errorFor(entry, error);
    // No retry can store an expired message, so the later ones need not wait for it.
    if (error.reason !== "ALREADY_EXPIRED") refused.add(conversationId);
  }
  return cause;
}
