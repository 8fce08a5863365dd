/** The class of an error: the name of a gRPC status code. */
export type ErrorCode =
  | "INVALID_ARGUMENT"
  | "UNAUTHENTICATED"
  | "PERMISSION_DENIED"
  | "NOT_FOUND"
  | "ALREADY_EXISTS"
  | "FAILED_PRECONDITION"
  | "ABORTED"
  | "RESOURCE_EXHAUSTED"
  | "UNAVAILABLE"
  | "DEADLINE_EXCEEDED"
  | "DATA_LOSS"
  | "INTERNAL";

/** Whether a failed call changed anything. After `unknown`, repeat it with the same request id. */
export type Outcome = "no_effect" | "partial" | "unknown";

/** The properties of an {@link EunoeError}. */
export interface ErrorFacts {
  code: ErrorCode;
  reason: string;
  description: string;
  outcome?: Outcome;
  retryable?: boolean;
  retryAfterMs?: number | undefined;
  field?: string | undefined;
  requestId?: string | undefined;
  fromNode?: boolean;
}

/** Why a call failed. It contains no message content, token or subject reference. */
export class EunoeError extends Error {
  override readonly name = "EunoeError";
  readonly code: ErrorCode;
  /** A stable reason, for example `CONVERSATION_CLOSED`. */
  readonly reason: string;
  /** One sentence, without the reason and the outcome. */
  readonly description: string;
  /** What all attempts of the call together may have changed. */
  readonly outcome: Outcome;
  /** Whether a later call with the same request id can succeed. */
  readonly retryable: boolean;
  /** How long the node asked the caller to wait. */
  readonly retryAfterMs: number | undefined;
  /** The request field that was rejected. */
  readonly field: string | undefined;
  /** The request id of a call that has one, also if the SDK generated it. */
  readonly requestId: string | undefined;
  /** Whether the reason came from a node of the cluster. */
  readonly fromNode: boolean;

  constructor(facts: ErrorFacts) {
    const field = facts.field === undefined ? "" : ` (${facts.field})`;
    const doubt = facts.outcome === "unknown" ? "; it may or may not have taken effect" : "";
    super(`${facts.reason}${field}: ${facts.description}${doubt}`);
    this.code = facts.code;
    this.reason = facts.reason;
    this.description = facts.description;
    this.outcome = facts.outcome ?? "no_effect";
    this.retryable = facts.retryable ?? false;
    this.retryAfterMs = facts.retryAfterMs;
    this.field = facts.field;
    this.requestId = facts.requestId;
    this.fromNode = facts.fromNode ?? false;
  }
}

/** A node refused the caller's certificate in the handshake, so it read no request. */
export class RefusedCertificate extends EunoeError {
  constructor(reason: string, description: string) {
    super({ code: "UNAUTHENTICATED", reason, description });
  }
}

/** Returns a copy of `error` with some properties replaced. */
export function amend(error: EunoeError, changes: Partial<ErrorFacts>): EunoeError {
  return new EunoeError({ ...(error as ErrorFacts), ...changes });
}

/** Returns the outcome of two attempts together. */
export function combine(first: Outcome, second: Outcome): Outcome {
  return first === "unknown" || second === "no_effect" ? first : second;
}

/** The addresses, credentials or timeouts are unusable. */
export function badContext(description: string): EunoeError {
  return new EunoeError({ code: "INVALID_ARGUMENT", reason: "BAD_CONTEXT", description });
}

/** The SDK refused a request, and sent nothing. */
export function malformed(description: string, field?: string): EunoeError {
  return new EunoeError({ code: "INVALID_ARGUMENT", reason: "REQUEST_MALFORMED", description, field });
}

/** The caller has aborted the call's signal, or closed the client. */
export function cancelled(isClosed: boolean): EunoeError {
  const description = isClosed ? "the client is closed" : "the caller cancelled the call";
  return new EunoeError({ code: "ABORTED", reason: "CALL_CANCELLED", description });
}

/** The visitor of a deferred conversation was erased before its first message. */
export function erasedBeforeCreation(): EunoeError {
  const description = "the visitor was erased; open the conversation again to start a new one";
  return new EunoeError({ code: "FAILED_PRECONDITION", reason: "ERASED", description });
}

/** No request was sent, because the node could not be reached. */
export function connectFailed(description: string): EunoeError {
  return new EunoeError({ code: "UNAVAILABLE", reason: "CONNECT_FAILED", description, retryable: true });
}

/** The connection or the node failed while the request was in flight. */
export function interrupted(description: string): EunoeError {
  const [code, reason] = ["UNAVAILABLE", "INTERRUPTED"] as const;
  return new EunoeError({ code, reason, description, outcome: "unknown", retryable: true });
}

/** One attempt timed out. */
export function timedOut(): EunoeError {
  const [code, description] = ["DEADLINE_EXCEEDED", "no response within the deadline"] as const;
  return new EunoeError({ code, reason: code, description, outcome: "unknown", retryable: true });
}

/** The response violates the protocol. */
export function badAnswer(description: string): EunoeError {
  return new EunoeError({ code: "INTERNAL", reason: "BAD_ANSWER", description, outcome: "unknown" });
}

/** Returns a field that a node always sets. */
export function present<T>(field: T | undefined): T {
  if (field === undefined) throw badAnswer("the response lacks a required field");
  return field;
}
