// Sends the drafts of one answer, at a pace of its own.
import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { isTemporary } from "../calls/temporary.js";
import { unary } from "../calls/unary.js";
import type { EunoeError } from "../error.js";
import { ChatService, type MessageInput } from "../generated/eunoe/chat/v1/chat_pb.js";
import { sleep } from "../hook/retry.js";
import { text as textPart } from "../input.js";

const GAP_MS = 100;
/** Readers drop a draft after ten seconds, and a page that has just loaded has none. */
const REPEAT_MS = 3_000;
/** A node that hangs must not hold up the drafts until readers drop the last one. */
const ATTEMPT_MS = 2_000;
const BYTES_MAX = 32 * 1024;
/** The append may still succeed after these. */
const WITHOUT_DRAFTS = ["UNIMPLEMENTED", "UPGRADE_UNDER_WAY"];

/** Returns the longest start of `text` that a draft can have. The next chunk may complete its last character. */
function draftable(text: string): string {
  const whole = text.slice(0, BYTES_MAX).replace(/[\ud800-\udbff]$/, "");
  return whole.slice(0, new TextEncoder().encodeInto(whole, new Uint8Array(BYTES_MAX)).read);
}

export class Drafter {
  readonly #stopped = new AbortController();
  #text = "";
  #number = 0;
  /** Ends the wait for more text. */
  #idle: AbortController | undefined;
  #running: Promise<void> | undefined;

  constructor(
    private readonly pool: Pool,
    /** The message without its parts. */
    private readonly message: MessageInput,
    private readonly about: string[],
    private readonly options: CallOptions,
    private readonly onRefusal: (error: EunoeError) => void,
  ) {}

  /** Sets the whole text so far. */
  show(text: string): void {
    this.#text = text;
    this.#idle?.abort();
    if (this.#running === undefined && draftable(text) !== "") this.#running = this.#run();
  }

  stop(): void {
    this.#stopped.abort();
    this.#idle?.abort();
  }

  /** Stops, and tries to take the draft off the readers' screens. */
  async withdraw(): Promise<void> {
    this.stop();
    if (this.#running === undefined || this.pool.isClosed) return;
    await this.#running;
    await sleep(GAP_MS);
    // Naming a person who has just been erased would store them again.
    await this.#send("", [], AbortSignal.timeout(REPEAT_MS)).catch(() => undefined);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    for (let failures = 0; !signal.aborted; ) {
      const text = draftable(this.#text);
      try {
        await this.#send(text, this.about, signal);
        if (this.#stopped.signal.aborted) return;
        failures = 0;
        await sleep(GAP_MS, signal);
        await this.#awaitChange(text);
      } catch (thrown) {
        if (this.#stopped.signal.aborted) return;
        const error = fromThrown(thrown);
        if (!isTemporary(this.pool, error) && !WITHOUT_DRAFTS.includes(error.reason)) {
          this.stop();
          return this.onRefusal(error);
        }
        await sleep(Math.min(REPEAT_MS, Math.max(error.retryAfterMs ?? 0, GAP_MS * 2 ** failures++)), signal);
      }
    }
  }

  /** Returns at the latest when `sent` must be repeated. */
  async #awaitChange(sent: string): Promise<void> {
    if (this.#stopped.signal.aborted || draftable(this.#text) !== sent) return;
    const idle = new AbortController();
    const isFull = this.#text.length > sent.length + 1;
    this.#idle = isFull ? undefined : idle;
    await sleep(REPEAT_MS - GAP_MS, isFull ? this.#stopped.signal : idle.signal);
    this.#idle = undefined;
  }

  async #send(text: string, about: string[], signal: AbortSignal): Promise<void> {
    // A repeated call has the same message id, and its drafts must outrank those of the first.
    this.#number = Math.max(this.#number + 1, Date.now());
    const message = { ...this.message, parts: [{ ...textPart(text), about }] };
    const request = { message, number: BigInt(this.#number) };
    const plan = { requestId: message.requestId, retries: () => false, attemptMs: ATTEMPT_MS };
    await unary(this.pool, ChatService.method.sendDraft, request, { ...this.options, signal }, plan);
  }
}
