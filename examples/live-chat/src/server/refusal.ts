// Every failure becomes JSON with a stable reason and a sentence that a page can show.
import type { ErrorRequestHandler } from "express";

export class Refusal extends Error {
  constructor(
    readonly status: number,
    readonly reason: string,
    message: string,
  ) {
    super(message);
  }
}

function toRefusal(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  // The messages of Express's own errors quote the request.
  const status = error instanceof Error && "status" in error ? Number(error.status) : 500;
  if (status < 500) return new Refusal(status, "BAD_REQUEST", "the request cannot be parsed");
  console.error(error);
  return new Refusal(500, "INTERNAL", "the back end failed");
}

export const answerRefusal: ErrorRequestHandler = (error, _request, response, next) => {
  if (response.headersSent) return next(error);
  const { status, reason, message } = toRefusal(error);
  response.status(status).json({ reason, message });
};
