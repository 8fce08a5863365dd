import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";

import type { Outcome } from "../error.js";
import { Call, type Plan } from "./call.js";
import type { Pool } from "./pool.js";
import { conversationIdOf, prepare, requestIdOf } from "./requests.js";
import type { CallOptions } from "./settings.js";

/** A response, and what earlier attempts may have changed. */
export interface Answer<Response> {
  response: Response;
  earlier: Outcome;
}

/**
 * Makes a unary call, and retries it on other nodes with the same request id. Only a call whose response has a
 * leader hint sets the plan's `conversationId`. Others follow a known hint, and do not change it.
 */
export async function unary<I extends DescMessage, O extends DescMessage>(
  pool: Pool,
  method: DescMethodUnary<I, O>,
  init: MessageInitShape<I>,
  options?: CallOptions,
  plan: Plan = {},
): Promise<Answer<MessageShape<O>>> {
  const request = prepare(method.input, init, pool.tenant);
  const ids = { conversationId: conversationIdOf(request), requestId: requestIdOf(request) };
  const call = new Call(pool, options, { ...ids, ...plan });
  call.startBudget();
  try {
    for (;;) {
      try {
        const { link, transport, headers, signal } = await call.start();
        const ms = call.attemptMs();
        const sent = transport.unary(method, signal, ms, headers, request as MessageInitShape<I>);
        const { header, message } = await call.wait(sent, ms);
        pool.learn(plan.conversationId, header.get("eunoe-leader") ?? link.address);
        return { response: message, earlier: call.outcome };
      } catch (error) {
        await call.recover(error);
      }
    }
  } finally {
    call.end();
  }
}
