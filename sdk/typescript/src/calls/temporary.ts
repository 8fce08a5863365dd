// Which failures a long-running reader waits out, and how.
import { amend, combine, type ErrorCode, type EunoeError, type Outcome } from "../error.js";
import type { Pool } from "./pool.js";
import type { CallOptions } from "./settings.js";
import { fromThrown } from "./status.js";

const PAUSE_MS = 500;
/** A node that gives one of these has examined the request, and will give it again. */
const REFUSALS: readonly ErrorCode[] = ["INVALID_ARGUMENT", "PERMISSION_DENIED", "NOT_FOUND", "ALREADY_EXISTS", "DATA_LOSS"];
/** The token function failed, or returned something else, such as a gateway's error page. */
const NO_TOKEN = ["TOKEN_UNAVAILABLE", "BAD_CONTEXT", "TOKEN_MALFORMED"];

/** Whether the same read may succeed later. */
export function isTemporary(pool: Pool, error: EunoeError): boolean {
  if (error.retryable) return true;
  if (error.reason === "PERSON_CHANGED") return false;
  if (error.code === "UNAUTHENTICATED" || error.reason === "BAD_CONTEXT") return pool.tokens?.canChange === true;
  if (["CALL_CANCELLED", "REQUEST_MALFORMED", "UNIMPLEMENTED"].includes(error.reason)) return false;
  // A proxy without a backend may answer with any status.
  return !error.fromNode || !(REFUSALS.includes(error.code) || error.code === "FAILED_PRECONDITION");
}

/** Waits before another attempt. It ends early if the caller cancels or the client is closed. */
export function pause(pool: Pool, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      pool.running.delete(end);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, PAUSE_MS * (1 + Math.random()));
    pool.running.add(end);
    signal?.addEventListener("abort", end);
  });
}

/** Repeats an idempotent call while the token function fails, for as long as a call retries other failures. */
export async function withToken<T>(pool: Pool, call: () => Promise<T>, options?: CallOptions): Promise<T> {
  const until = performance.now() + pool.timeouts.callMs;
  for (let outcome: Outcome = "no_effect"; ; await pause(pool, options?.signal)) {
    try {
      return await call();
    } catch (thrown) {
      const error = fromThrown(thrown);
      const lacksToken = NO_TOKEN.includes(error.reason) && pool.tokens?.canChange === true;
      outcome = combine(outcome, error.outcome);
      if (!lacksToken || performance.now() >= until) throw amend(error, { outcome, retryable: error.retryable || lacksToken });
    }
  }
}
