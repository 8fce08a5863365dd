import {
  create,
  type DescMessage,
  fromBinary,
  isMessage,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";

import { malformed } from "../error.js";
import { ConversationNameSchema } from "../generated/eunoe/chat/v1/chat_pb.js";
import { checkRequest } from "./keys.js";
import { resolveLabels } from "./labels.js";

/**
 * Copies a request, so that the caller cannot change it between attempts. Sets its tenant, and generates its
 * request id if that is empty.
 */
export function prepare<Schema extends DescMessage>(
  schema: Schema,
  request: MessageInitShape<Schema>,
  tenant: string,
): MessageShape<Schema> {
  checkRequest(schema, request);
  const resolved = resolveLabels(schema, request);
  let copy: MessageShape<Schema>;
  try {
    copy = fromBinary(schema, toBinary(schema, create(schema, resolved)));
  } catch (cause) {
    // The encoder's text quotes the value.
    const field =
      cause instanceof Error ? /^cannot encode field ([\w.]+)/.exec(cause.message)?.[1] : undefined;
    throw malformed(`a field of ${schema.name} has the wrong type or is out of range`, field);
  }
  if ("tenant" in copy) Object.assign(copy, { tenant });
  if (requestIdOf(copy) === "") Object.assign(copy, { requestId: newRequestId() });
  return copy;
}

/** Returns the request id of a request that has such a field. */
export function requestIdOf(request: object): string | undefined {
  return "requestId" in request && typeof request.requestId === "string" ? request.requestId : undefined;
}

/** Returns the id by which a request names its conversation. */
export function conversationIdOf(request: object): string | undefined {
  if ("conversation" in request && isMessage(request.conversation, ConversationNameSchema)) {
    const { name } = request.conversation;
    return name.case === "id" ? name.value : undefined;
  }
  const id = "conversationId" in request ? request.conversationId : undefined;
  return typeof id === "string" ? id : undefined;
}

/** Returns 32 random hex digits. */
export function newRequestId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
