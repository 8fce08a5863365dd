// Finds out when a conversation that is gone can be read again, which no event reports.
import type { Pool } from "../calls/pool.js";
import { fromThrown } from "../calls/status.js";
import { isTemporary } from "../calls/temporary.js";
import type { ErrorCode, EunoeError } from "../error.js";

const INTERVAL_MS = 15_000;
/** A restriction can be lifted, an objection refused and an erasure cancelled. */
const REVOCABLE: readonly ErrorCode[] = ["FAILED_PRECONDITION", "NOT_FOUND"];

export class Recheck {
  /** It exists from `start` until `stop`. */
  #stopped: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly pool: Pool,
    private readonly isReadable: (signal: AbortSignal) => Promise<boolean>,
    private readonly onReadable: () => void,
  ) {}

  start(): void {
    if (this.#stopped || this.pool.isClosed) return;
    this.#stopped = new AbortController();
    this.pool.running.add(this.stop);
    this.#later(this.#stopped.signal);
  }

  readonly stop = (): void => {
    clearTimeout(this.#timer);
    this.#stopped?.abort();
    this.#stopped = undefined;
    this.pool.running.delete(this.stop);
  };

  /** Stops if the cause of the error cannot end. */
  noteError(error: EunoeError): void {
    if (!isTemporary(this.pool, error) && !REVOCABLE.includes(error.code)) this.stop();
  }

  #later(signal: AbortSignal): void {
    this.#timer = setTimeout(() => void this.#check(signal), INTERVAL_MS);
    // Most erasures are final, so this must not keep a Node.js process alive. A browser's timer is a number.
    (this.#timer as { unref?: () => void }).unref?.();
  }

  async #check(signal: AbortSignal): Promise<void> {
    const isReadable = await this.isReadable(signal).catch((thrown: unknown) => {
      if (!signal.aborted) this.noteError(fromThrown(thrown));
      return false;
    });
    if (signal.aborted) return;
    if (!isReadable) return this.#later(signal);
    this.stop();
    this.onReadable();
  }
}
