// A tail that resumes on another node without a gap or a repeat.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Pool } from "../calls/pool.js";
import { prepare } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { resumable, retriesAfterPolicyChange } from "../calls/stream.js";
import { unary } from "../calls/unary.js";
import { Numbering } from "../conversation/numbering.js";
import { interrupted, present } from "../error.js";
import {
  ChatService,
  TailConversationRequestSchema,
  type TailConversationResponse,
} from "../generated/eunoe/chat/v1/chat_pb.js";

/** Fixes the start of a tail, and returns its events. */
export async function openTail(
  pool: Pool,
  init: MessageInitShape<typeof TailConversationRequestSchema>,
  options?: CallOptions,
): Promise<AsyncGenerator<TailConversationResponse, void>> {
  const request = prepare(TailConversationRequestSchema, init, pool.tenant);
  if (request.start.case === undefined) {
    // If the node resolved "now", reconnecting before the first event would move the start.
    const { conversation, purpose } = request;
    const { response } = await unary(
      pool,
      ChatService.method.getConversation,
      { conversation, purpose },
      options,
    );
    request.start = { case: "afterSeq", value: present(response.conversation).headSeq };
  }
  let lastSeq = request.start.case === "afterSeq" ? request.start.value : undefined;
  const numbering = new Numbering();
  const accept = (response: TailConversationResponse): "deliver" | "last" | "skip" | "ignore" => {
    if (numbering.changesWith(response)) lastSeq = undefined;
    const { event, position } = response;
    if (event.case === "message") {
      const { seq } = event.value;
      if (lastSeq !== undefined && seq <= lastSeq) return "ignore";
      if (lastSeq !== undefined && seq > lastSeq + 1n) throw interrupted("the node skipped a message");
      lastSeq = seq;
    }
    if (position !== "") request.start = { case: "position", value: position };
    if (event.case === "heartbeat" || event.case === undefined) return "skip";
    return event.case === "closed" ? "last" : "deliver";
  };
  const cursor = { request: () => request, accept, retries: retriesAfterPolicyChange };
  return resumable(pool, ChatService.method.tailConversation, cursor, options);
}
