// Turns keystrokes into few typing notices.
import type { Pool } from "../calls/pool.js";
import { fromThrown } from "../calls/status.js";
import { isTemporary } from "../calls/temporary.js";
import { warn } from "../warn.js";

/** A view shows a notice for twice as long. */
const REPEAT_MS = 3_000;

export class Typist {
  /** When the last notice was sent, if it is still in force. */
  #sentAt: number | undefined;

  constructor(
    private readonly pool: Pool,
    private readonly send: (active: boolean, signal: AbortSignal) => Promise<unknown>,
    /** Makes the author a participant, and returns whether it could. */
    private readonly join: (signal: AbortSignal) => Promise<boolean>,
  ) {}

  note(active: boolean): void {
    const now = performance.now();
    const isNeeded = active ? now - (this.#sentAt ?? -Infinity) >= REPEAT_MS : this.#sentAt !== undefined;
    if (!isNeeded) return;
    this.#sentAt = active ? now : undefined;
    this.#notify(active).catch((thrown: unknown) => {
      const error = fromThrown(thrown);
      // The next notice makes up for one that is lost.
      if (error.reason !== "CALL_CANCELLED" && !isTemporary(this.pool, error)) warn(`typing is not shown: ${error.message}`);
    });
  }

  /** A message ends the notice, so the next keystroke needs a new one. */
  noteMessage(): void {
    this.#sentAt = undefined;
  }

  async #notify(active: boolean): Promise<void> {
    // A late notice would be wrong.
    const signal = AbortSignal.timeout(REPEAT_MS);
    try {
      await this.send(active, signal);
    } catch (thrown) {
      // Only a platform is told that the author takes no part. Such an author has no notice to end.
      if (fromThrown(thrown).field !== "participant.subject") throw thrown;
      if (!active) return;
      if (!(await this.join(signal))) throw thrown;
      if (this.#sentAt !== undefined) await this.send(true, signal);
    }
  }
}
