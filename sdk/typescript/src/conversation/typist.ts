// Turns keystrokes into few typing notices.

/** A view shows a notice for twice as long. */
const REPEAT_MS = 3_000;

export class Typist {
  /** When the last notice was sent, if it is still in force. */
  #sentAt: number | undefined;

  constructor(private readonly send: (active: boolean, signal: AbortSignal) => Promise<unknown>) {}

  note(active: boolean): void {
    const now = performance.now();
    const isNeeded = active ? now - (this.#sentAt ?? -Infinity) >= REPEAT_MS : this.#sentAt !== undefined;
    if (!isNeeded) return;
    this.#sentAt = active ? now : undefined;
    // A notice is best effort, and a late one would be wrong.
    this.send(active, AbortSignal.timeout(REPEAT_MS)).catch(() => undefined);
  }

  /** A message ends the notice, so the next keystroke needs a new one. */
  noteMessage(): void {
    this.#sentAt = undefined;
  }
}
