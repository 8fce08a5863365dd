import { badContext } from "../error.js";
import { checkKeys } from "./keys.js";

/** The client's timeouts, in milliseconds. */
export interface Timeouts {
  /** The TCP and TLS handshakes with one node. Not used in browsers. Default: 5,000. */
  connectMs: number;
  /** One attempt of a call. It is sent to the node as the deadline. Default: 10,000. */
  attemptMs: number;
  /** A whole call with its retries. For a stream, how long it retries without progress. Default: 30,000. */
  callMs: number;
  /** The silence after which a stream resumes on another node. Heartbeats reset it. Default: 30,000. */
  silenceMs: number;
}

/** The options that every call takes as its last argument. */
export interface CallOptions {
  /** Ends the call or the stream with the reason `CALL_CANCELLED`. */
  signal?: AbortSignal | undefined;
  /** A W3C Trace Context header. Its ids reach the cluster's trace collector, so they must be random. */
  traceparent?: string | undefined;
}

/** Timers fire immediately if their delay is longer. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Applies the defaults. */
export function resolveTimeouts(given: Partial<Timeouts> = {}): Timeouts {
  const { connectMs = 5_000, attemptMs = 10_000, callMs = 30_000, silenceMs = 30_000 } = given;
  const timeouts = { connectMs, attemptMs, callMs, silenceMs };
  checkKeys({ name: "the timeouts", keys: Object.keys(timeouts) }, given);
  for (const [name, ms] of Object.entries(timeouts)) checkTimeout(name, ms);
  return timeouts;
}

/** Fails unless a timer can wait for `ms`. */
function checkTimeout(name: string, ms: number): void {
  if (!(ms >= 1 && ms <= TIMER_MS_MAX)) {
    throw badContext(`${name} must be from 1 to ${String(TIMER_MS_MAX)} milliseconds`);
  }
}
