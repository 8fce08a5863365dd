// Every failure becomes JSON with a stable reason and a sentence that a page can show.
import { type ErrorCode, EunoeError } from "@eunoe/client";
import type { ErrorRequestHandler } from "express";
import { ZodError } from "zod";

export class Refusal extends Error {
  constructor(
    readonly status: number,
    readonly reason: string,
    message: string,
  ) {
    super(message);
  }
}

const STATUSES: Partial<Record<ErrorCode, number>> = {
  INVALID_ARGUMENT: 400,
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  FAILED_PRECONDITION: 409,
  RESOURCE_EXHAUSTED: 429,
};

function toRefusal(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  if (error instanceof EunoeError) {
    const status = STATUSES[error.code];
    if (status !== undefined) return new Refusal(status, error.reason, error.description);
    // The cause concerns the operator, not the visitor. The SDK's errors contain no personal data.
    console.error(error.message);
    return new Refusal(503, error.reason, "the service is not available");
  }
  if (error instanceof ZodError) {
    const causes = error.issues.map(({ path, message }) => `${path.join(".") || "request"}: ${message}`);
    return new Refusal(400, "BAD_REQUEST", causes.join("; "));
  }
  // The messages of Express's own errors quote the request.
  const status = error instanceof Error && "status" in error ? Number(error.status) : 500;
  if (status === 413) return new Refusal(413, "TOO_LARGE", "the request is too large");
  if (status < 500) return new Refusal(status, "BAD_REQUEST", "the request cannot be parsed");
  console.error(error);
  return new Refusal(500, "INTERNAL", "the back end failed");
}

export const answerRefusal: ErrorRequestHandler = (error, _request, response, next) => {
  if (response.headersSent) return next(error);
  const { status, reason, message } = toRefusal(error);
  response.status(status).json({ reason, message });
};
