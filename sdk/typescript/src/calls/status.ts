// Converts gRPC statuses and transport failures to EunoeError.
import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError } from "@connectrpc/connect";

import { type ErrorCode, EunoeError, interrupted, type Outcome, timedOut } from "../error.js";
import { BadRequestSchema, ErrorInfoSchema, RetryInfoSchema } from "../generated/details_pb.js";
import type { Status } from "../generated/google/rpc/status_pb.js";

const CLASSES: Record<Code, ErrorCode> = {
  [Code.Canceled]: "UNAVAILABLE",
  [Code.Unknown]: "UNAVAILABLE",
  [Code.InvalidArgument]: "INVALID_ARGUMENT",
  [Code.DeadlineExceeded]: "DEADLINE_EXCEEDED",
  [Code.NotFound]: "NOT_FOUND",
  [Code.AlreadyExists]: "ALREADY_EXISTS",
  [Code.PermissionDenied]: "PERMISSION_DENIED",
  [Code.ResourceExhausted]: "RESOURCE_EXHAUSTED",
  [Code.FailedPrecondition]: "FAILED_PRECONDITION",
  [Code.Aborted]: "ABORTED",
  [Code.OutOfRange]: "INVALID_ARGUMENT",
  [Code.Unimplemented]: "FAILED_PRECONDITION",
  [Code.Internal]: "INTERNAL",
  [Code.Unavailable]: "UNAVAILABLE",
  [Code.DataLoss]: "DATA_LOSS",
  [Code.Unauthenticated]: "UNAUTHENTICATED",
};
const FOREIGN_REASONS: Partial<Record<Code, string>> = {
  [Code.OutOfRange]: "OUT_OF_RANGE",
  [Code.Unimplemented]: "UNIMPLEMENTED",
};
/** The classes that leave the outcome open, unless a node states it. */
const LOST: readonly ErrorCode[] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "INTERNAL", "DATA_LOSS"];

interface Detail {
  type: string;
  value: Uint8Array;
}

/** Converts whatever a transport threw. */
export function fromThrown(thrown: unknown): EunoeError {
  if (thrown instanceof EunoeError) return thrown;
  const error = ConnectError.from(thrown);
  // Connect gives broken connections codes such as ABORTED and INVALID_ARGUMENT, which look like refusals.
  const isAnswer = error.metadata.has("grpc-status") || /^HTTP \d+$/.test(error.rawMessage);
  if (!isAnswer) {
    return error.code === Code.DeadlineExceeded
      ? timedOut()
      : interrupted("the connection to the node failed");
  }
  if (error.rawMessage === "HTTP 413") {
    const description = "a proxy refused the request as too large (HTTP 413); raise its limit on request bodies";
    return new EunoeError({ code: "INVALID_ARGUMENT", reason: "PROXY_BODY_LIMIT", description });
  }
  const details = error.details.filter((detail) => "type" in detail);
  return fromParts(error.code, error.rawMessage, details);
}

/** Converts the error for one message of a batch. */
export function fromStatus(status: Status): EunoeError {
  const details = status.details.map(({ typeUrl, value }) => ({ type: typeUrl.replace(/.*\//, ""), value }));
  return fromParts(status.code, status.message, details);
}

function fromParts(status: Code, message: string, details: Detail[]): EunoeError {
  const code = status in CLASSES ? CLASSES[status] : "INTERNAL";
  const info = find(details, ErrorInfoSchema);
  const delay = find(details, RetryInfoSchema)?.retryDelay;
  const retryAfterMs = delay && durationMs(delay);
  const violation = find(details, BadRequestSchema)?.fieldViolations[0];
  const field = violation?.field;
  const fromNode = info?.domain === "eunoe";
  const outcome = outcomeOf(code, fromNode ? info.metadata.outcome : undefined);
  const isPassing = code === "UNAVAILABLE" || code === "DEADLINE_EXCEEDED" || outcome === "unknown";
  const isFinal = code === "FAILED_PRECONDITION" || (fromNode && info.metadata.retry === "never");
  const retryable = retryAfterMs !== undefined || (!isFinal && isPassing);
  const reason = fromNode ? info.reason : (FOREIGN_REASONS[status] ?? code);
  // The text of a proxy could quote the request. A node's may start with the field, which the error names anyway.
  const description = fromNode ? violation?.description || message : "the call failed without a reason from a node";
  return new EunoeError({ code, reason, description, outcome, retryable, retryAfterMs, field, fromNode });
}

function outcomeOf(code: ErrorCode, stated: string | undefined): Outcome {
  if (stated === "no_effect" || stated === "partial") return stated;
  return stated !== undefined || LOST.includes(code) ? "unknown" : "no_effect";
}

function find<Schema extends DescMessage>(
  details: Detail[],
  schema: Schema,
): MessageShape<Schema> | undefined {
  const detail = details.find(({ type }) => type === `google.rpc.${schema.name}`);
  try {
    return detail && fromBinary(schema, detail.value);
  } catch {
    return undefined;
  }
}
