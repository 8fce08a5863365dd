// One call or stream with all its attempts: the choice of a node, the backoff, and when to give up.
import type { Transport } from "@connectrpc/connect";

import {
  amend,
  badContext,
  cancelled,
  combine,
  connectFailed,
  type EunoeError,
  type Outcome,
  RefusedCertificate,
  timedOut,
} from "../error.js";
import { type Actor, actorOf, type Person, personOf } from "./actor.js";
import { checkCallOptions } from "./keys.js";
import type { Link, Pool } from "./pool.js";
import type { CallOptions } from "./settings.js";
import { fromThrown } from "./status.js";
import { tokenIsLate, type Tokens } from "./tokens.js";

const BACKOFF_MIN_MS = 20;
const BACKOFF_MAX_MS = 1_000;
/** Another node may accept a refused certificate, but waiting does not help it. */
const REFUSED_RETRIES_MAX = 6;
const REFUSED_MS_MAX = 2_000;

/** How a call is routed and retried. */
export interface Plan {
  /** The conversation whose leader is tried first. */
  conversationId?: string | undefined;
  /** Reported in errors. */
  requestId?: string | undefined;
  /** Overrides whether an error is retried. */
  retries?: (error: EunoeError) => boolean;
  /** Lets each attempt act as whoever is signed in. Otherwise all act as the person of the first. */
  isForAnyone?: boolean;
  /** Shortens each attempt of a unary call. A node that fails it is avoided for that much longer. */
  attemptMs?: number;
}

/** What one attempt needs to send its request. */
export interface Attempt {
  link: Link;
  transport: Transport;
  headers: Headers;
  signal: AbortSignal;
  /** Whom the attempt's token names. */
  person: Person | undefined;
}

/** Use it as: `start`, `wait` for the response, `recover` and repeat after a failure, and always `end`. */
export class Call {
  /** What the failed attempts may have changed. */
  outcome: Outcome = "no_effect";
  readonly #pool: Pool;
  readonly #options: CallOptions;
  readonly #plan: Plan;
  readonly #actor: Actor | undefined;
  #attempt = new AbortController();
  #link: Link | undefined;
  #avoid: Link | undefined;
  #token: string | undefined;
  /** The token that has just replaced a rejected one. */
  #renewed: string | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #until: number | undefined;
  #backoffMs = BACKOFF_MIN_MS;
  #hasRenewed = false;
  #refusedAt: number[] = [];
  #lastRejection: EunoeError | undefined;

  constructor(pool: Pool, options: CallOptions = {}, plan: Plan = {}) {
    checkCallOptions(options);
    const { traceparent } = options;
    if (traceparent !== undefined && !/^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/.test(traceparent)) {
      throw badContext("traceparent is not a W3C trace context of version 00");
    }
    this.#pool = pool;
    this.#options = options;
    this.#plan = plan;
    this.#actor = plan.isForAnyone ? undefined : actorOf(options);
    options.signal?.addEventListener("abort", this.#cancel);
    pool.running.add(this.#cancel);
  }

  /** Starts the retry budget, unless it runs already. For a stream, only a failure starts it. */
  startBudget(): void {
    this.#until ??= performance.now() + this.#pool.timeouts.callMs;
  }

  /** Returns the time for the next attempt of a unary call. */
  attemptMs(): number {
    const { attemptMs = Infinity } = this.#plan;
    return Math.ceil(Math.max(1, Math.min(this.#remainingMs(), this.#pool.timeouts.attemptMs, attemptMs)));
  }

  /** Gets the token for an attempt, and returns whom it names. */
  async identify(): Promise<Person | undefined> {
    if (this.#isCancelled()) throw this.#cancelled();
    const { tokens } = this.#pool;
    this.#token = this.#renewed ?? (tokens && (await this.#awaitToken(tokens)));
    this.#renewed = undefined;
    const person = this.#token === undefined ? undefined : personOf(this.#token);
    this.#actor?.admit(person);
    return person;
  }

  /** Starts an attempt on the best node that can be reached. */
  async start(): Promise<Attempt> {
    const person = await this.identify();
    const headers = new Headers();
    if (this.#token !== undefined) headers.set("authorization", `Bearer ${this.#token}`);
    if (this.#options.traceparent !== undefined) headers.set("traceparent", this.#options.traceparent);
    const late = (): EunoeError =>
      amend(connectFailed("no node could be reached in time"), { code: "DEADLINE_EXCEEDED" });
    const [link, transport] = await this.wait(this.#reach(), this.#remainingMs(), late);
    this.#link = link;
    return { link, transport, headers, signal: this.#attempt.signal, person };
  }

  /** Waits for `work`, unless the attempt times out or the call is cancelled. */
  async wait<T>(work: Promise<T>, ms: number, late: () => EunoeError = timedOut): Promise<T> {
    const { signal } = this.#attempt;
    const finished = new AbortController();
    const aborted = new Promise<never>((_, reject) => {
      const fail = (): void => {
        reject(signal.reason as Error);
      };
      if (signal.aborted) fail();
      signal.addEventListener("abort", fail, { signal: finished.signal });
    });
    this.extend(ms, late);
    try {
      return await Promise.race([aborted, work]);
    } finally {
      clearTimeout(this.#timer);
      finished.abort(null);
    }
  }

  /** Restarts the timer of the current `wait`. */
  extend(ms: number, late: () => EunoeError = timedOut): void {
    const attempt = this.#attempt;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      attempt.abort(late());
    }, ms);
  }

  /** Resets the retry budget. */
  progress(): void {
    this.#until = this.#lastRejection = undefined;
    this.#backoffMs = BACKOFF_MIN_MS;
    this.#hasRenewed = false;
    this.#refusedAt = [];
  }

  /** Ends the failed attempt and waits for the backoff. Throws the call's error if there will be no retry. */
  async recover(thrown: unknown): Promise<void> {
    this.startBudget();
    const link = this.#link;
    const error = fromThrown(thrown);
    this.outcome = combine(this.outcome, error.outcome);
    if (this.#isCancelled()) throw this.#report(this.#cancelled());
    this.#attempt.abort();
    this.#attempt = new AbortController();
    this.#avoid = link;
    this.#link = undefined;
    const isNodeAtFault = !error.fromNode || (error.code === "UNAVAILABLE" && error.outcome === "no_effect");
    if (link && error.retryable && error.retryAfterMs === undefined && isNodeAtFault)
      this.#pool.penalise(link, this.#plan.attemptMs);
    if (link && error.code === "UNAUTHENTICATED" && (await this.#renewToken())) return;
    const isRefusal = error instanceof RefusedCertificate;
    if (isRefusal || (error.fromNode && error.code !== "DEADLINE_EXCEEDED")) this.#lastRejection = error;
    const retries = isRefusal ? this.#retriesRefusal() : (this.#plan.retries?.(error) ?? error.retryable);
    const delayMs = this.#nextBackoffMs(error);
    if (!retries || delayMs >= this.#remainingMs()) {
      // The last attempt often times out before a node can give a reason.
      throw this.#report(error.code === "DEADLINE_EXCEEDED" ? (this.#lastRejection ?? error) : error);
    }
    await this.#sleep(delayMs);
  }

  /** Fails the current attempt with `error`. */
  drop(error: EunoeError): void {
    this.#attempt.abort(amend(error, { outcome: this.#link ? "unknown" : "no_effect" }));
  }

  /** Releases the stream and the timers. */
  end(): void {
    clearTimeout(this.#timer);
    this.#attempt.abort();
    this.#options.signal?.removeEventListener("abort", this.#cancel);
    this.#pool.running.delete(this.#cancel);
  }

  readonly #cancel = (): void => {
    this.drop(this.#cancelled());
  };

  #isCancelled(): boolean {
    return this.#pool.isClosed || this.#options.signal?.aborted === true;
  }

  #cancelled(): EunoeError {
    return cancelled(this.#pool.isClosed);
  }

  #report(error: EunoeError): EunoeError {
    const lacksTenant = error.code === "INVALID_ARGUMENT" && error.field === "tenant" && this.#pool.tenant === "";
    const description = lacksTenant ? 'the client has no tenant; connect with one, such as tenant: "acme"' : error.description;
    return amend(error, { description, outcome: this.outcome, requestId: this.#plan.requestId });
  }

  #remainingMs(): number {
    if (this.#until === undefined) return this.#pool.timeouts.callMs;
    return Math.max(0, this.#until - performance.now());
  }

  #retriesRefusal(): boolean {
    const now = performance.now();
    const count = this.#refusedAt.push(now);
    return count <= REFUSED_RETRIES_MAX && now - Math.min(...this.#refusedAt) < REFUSED_MS_MAX;
  }

  #nextBackoffMs({ reason, retryAfterMs }: EunoeError): number {
    const delayMs = this.#backoffMs * (1 + Math.random());
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MAX_MS);
    if (retryAfterMs === undefined) return delayMs;
    // A node that stays overloaded is asked ever less often.
    return retryAfterMs + (reason === "OVERLOADED" ? delayMs : Math.random() * 2 * BACKOFF_MIN_MS);
  }

  /** Returns early if the call is cancelled, which the next `start` reports. */
  async #sleep(ms: number): Promise<void> {
    await this.wait(new Promise<never>(() => undefined), ms).catch(() => undefined);
    this.#attempt = new AbortController();
  }

  async #reach(): Promise<[Link, Transport]> {
    const { signal } = this.#attempt;
    let failure: unknown;
    for (const link of this.#pool.order(this.#avoid, this.#plan.conversationId)) {
      if (signal.aborted) break;
      try {
        return [link, await link.open()];
      } catch (error) {
        if (!(failure instanceof RefusedCertificate)) failure = error;
        this.#pool.penalise(link, this.#pool.timeouts.connectMs);
      }
    }
    throw failure;
  }

  #awaitToken(tokens: Tokens): Promise<string> {
    const asking = tokens.get();
    return this.wait(asking, this.#pool.timeouts.attemptMs, () => {
      tokens.abandon(asking);
      return tokenIsLate();
    });
  }

  /** Returns whether there is another token. A source of tokens that are all rejected is asked only once. */
  async #renewToken(): Promise<boolean> {
    const { tokens } = this.#pool;
    if (tokens === undefined || this.#hasRenewed) return false;
    this.#hasRenewed = true;
    tokens.reject(this.#token);
    try {
      const token = await this.#awaitToken(tokens);
      if (token !== this.#token) this.#renewed = token;
      return token !== this.#token;
    } catch (error) {
      throw this.#report(fromThrown(error));
    }
  }
}
