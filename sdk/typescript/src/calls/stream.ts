// A server stream that is reopened on another node when it fails.
import type { DescMessage, DescMethodStreaming, MessageInitShape, MessageShape } from "@bufbuild/protobuf";

import { amend, type EunoeError, interrupted } from "../error.js";
import { acting, actorOf, differ, type Person, personChanged } from "./actor.js";
import { Call } from "./call.js";
import type { Pool } from "./pool.js";
import { conversationIdOf } from "./requests.js";
import type { CallOptions } from "./settings.js";
import type { TokenEvent } from "./tokens.js";

/** Interprets the responses of a stream, and decides where it resumes. */
export interface Cursor<Request, Response> {
  /** Returns the request that opens the stream, or opens it again. It may be called at any time. */
  request(): Request;
  /**
   * Returns what to do with a response. `skip` counts as progress, and `ignore` does not. `last` delivers it
   * and ends the stream. Throwing counts as a failure of the node.
   */
  accept(response: Response): "deliver" | "last" | "skip" | "ignore";
  /** Whether the stream is complete when the node ends it without an error. */
  endsByItself?: boolean;
  /** Overrides whether an error is retried. */
  retries?: (error: EunoeError) => boolean;
}

/** Retries a stream that a change of policy ended. The node checks the new stream against the new policy. */
export function retriesAfterPolicyChange(error: EunoeError): boolean {
  return error.retryable || error.reason === "POLICY_CHANGED";
}

/** Yields the responses that `cursor` accepts. Nothing is sent before the first one is read. */
export async function* resumable<I extends DescMessage, O extends DescMessage>(
  pool: Pool,
  method: DescMethodStreaming<I, O>,
  cursor: Cursor<MessageShape<I>, MessageShape<O>>,
  options?: CallOptions,
): AsyncGenerator<MessageShape<O>, void> {
  const conversationId = conversationIdOf(cursor.request());
  const actor = actorOf(options);
  const call = new Call(pool, acting(options, actor), { conversationId, retries: cursor.retries });
  const unresponsive = (): EunoeError => interrupted("the node stopped responding");
  let responses: AsyncIterator<MessageShape<O>> | undefined;
  // Between attempts there is nothing to drop, and the next one asks who is signed in.
  let isRecovering = false;
  const onPerson = (person: Person): void => {
    if (!isRecovering && differ(actor.person, person)) call.drop(personChanged());
  };
  const onToken = (event: TokenEvent): void => {
    if (!isRecovering && event === "forgotten") call.drop(tokenIsForgotten());
  };
  pool.tokens?.watchers.add(onPerson);
  pool.tokens?.observers.add(onToken);
  try {
    for (;;) {
      let response: MessageShape<O>;
      let verdict;
      try {
        responses ??= await open(pool, call, method, cursor.request());
        const next = await call.wait(responses.next(), pool.timeouts.silenceMs, unresponsive);
        if (next.done && cursor.endsByItself) return;
        if (next.done) throw interrupted("the node ended the stream");
        response = next.value;
        verdict = cursor.accept(response);
      } catch (error) {
        responses = undefined;
        isRecovering = true;
        await call.recover(error);
        isRecovering = false;
        continue;
      }
      if (verdict !== "ignore") call.progress();
      if (verdict === "deliver" || verdict === "last") yield response;
      if (verdict === "last") return;
    }
  } finally {
    pool.tokens?.watchers.delete(onPerson);
    pool.tokens?.observers.delete(onToken);
    call.end();
  }
}

/** With `retryAfterMs`, the node is not penalised and the backoff does not apply. */
function tokenIsForgotten(): EunoeError {
  return amend(interrupted("the stream's token was forgotten"), { retryAfterMs: 0 });
}

async function open<I extends DescMessage, O extends DescMessage>(
  pool: Pool,
  call: Call,
  method: DescMethodStreaming<I, O>,
  request: MessageShape<I>,
): Promise<AsyncIterator<MessageShape<O>>> {
  const { transport, headers, signal } = await call.start();
  // A stream has no deadline. Only silence ends it.
  const opening = transport.stream(method, signal, undefined, headers, only(request as MessageInitShape<I>));
  const { message } = await call.wait(opening, pool.timeouts.attemptMs);
  return message[Symbol.asyncIterator]();
}

/** The input of a stream that has one request. */
export async function* only<T>(item: T): AsyncGenerator<T, void> {
  yield await Promise.resolve(item);
}
