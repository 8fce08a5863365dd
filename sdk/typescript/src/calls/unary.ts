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
 * Makes a unary call, and retries it on other nodes with the same request id. With the plan's `conversationId`,
 * later calls go to the leader that the response names, or else to the node that answered. Without it, a call follows a
 * known hint, and does not change it.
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
