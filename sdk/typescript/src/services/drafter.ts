// Sends the drafts of one answer, at a pace of its own.
import type { MessageInitShape } from "@bufbuild/protobuf";

import type { Plan } from "../calls/call.js";
import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { isTemporary } from "../calls/temporary.js";
import { unary } from "../calls/unary.js";
import { amend, type EunoeError } from "../error.js";
import {
  ChatService,
  type MessageInput,
  type SendDraftRequestSchema,
  type SendDraftResponse,
} from "../generated/eunoe/chat/v1/chat_pb.js";
import { sleep } from "../hook/retry.js";
import { text as textPart } from "../input.js";

const GAP_MS = 100;
/** Readers drop a draft after ten seconds, and a page that has just loaded has none. */
const REPEAT_MS = 3_000;
/** A node that hangs must not hold up the drafts until readers drop the last one. */
const ATTEMPT_MS = 2_000;
const BYTES_MAX = 32 * 1024;
const ABOUT_UNKNOWN = "ABOUT_UNKNOWN";

/** Returns the longest start of `text` that a draft can have. The next chunk may complete its last character. */
function draftable(text: string): string {
  const whole = text.slice(0, BYTES_MAX).replace(/[\ud800-\udbff]$/, "");
  return whole.slice(0, new TextEncoder().encodeInto(whole, new Uint8Array(BYTES_MAX)).read);
}

/** Each node counts the rate of drafts by itself, so those of a conversation stay with one node until it fails. */
export async function sendDraft(
  pool: Pool,
  request: MessageInitShape<typeof SendDraftRequestSchema>,
  options: CallOptions | undefined,
  overrides: Plan = {},
): Promise<SendDraftResponse> {
  const { conversationId, requestId } = request.message ?? {};
  const retries = ({ retryable, reason }: EunoeError): boolean => retryable && reason !== "DRAFT_RATE";
  const plan = { conversationId, requestId, retries, ...overrides };
  return (await unary(pool, ChatService.method.sendDraft, request, options, plan)).response;
}

export class Drafter {
  /** Why a node has refused a draft for good. */
  #refusal: EunoeError | undefined;
  readonly #stopped = new AbortController();
  #text = "";
  #number = 0;
  /** Ends the wait for the next draft. */
  #idle: { wake: AbortController; endsWithText: boolean } | undefined;
  #running: Promise<void> | undefined;
  #isSending = false;
  #wasAccepted = false;
  /** It exists while `check` waits. */
  #onChecked: (() => void) | undefined;

  constructor(
    private readonly pool: Pool,
    /** The message without its parts. */
    private readonly message: MessageInput,
    private readonly about: string[],
    private readonly options: CallOptions,
    private readonly onRefusal: (error: EunoeError) => void,
  ) {}

  /** Learns with an empty draft whether the people in `about` are stored, before a slow source has any text. */
  start(): void {
    if (this.about.length > 0) this.#running = this.#run();
  }

  /** Sets the whole text so far. */
  show(text: string): void {
    this.#text = text;
    if (this.#idle?.endsWithText) this.#idle.wake.abort();
    if (this.#running === undefined && draftable(text) !== "") this.#running = this.#run();
  }

  /** Fails if one more draft shows that a person in `about` has been erased. An append would store them again. */
  async check(): Promise<void> {
    if (this.about.length === 0) return;
    if (!this.#stopped.signal.aborted && (this.#wasAccepted || this.#isSending)) {
      await new Promise<void>((resolve) => {
        this.#onChecked = resolve;
        this.#idle?.wake.abort();
      });
    }
    if (this.#refusal) throw this.#refusal;
  }

  stop(): void {
    this.#stopped.abort();
    this.#idle?.wake.abort();
    this.#endCheck();
  }

  /** Stops, and tries to take the draft off the readers' screens. */
  async withdraw(): Promise<void> {
    this.stop();
    if (this.#running === undefined || this.pool.isClosed) return;
    // After any other refusal, this draft would be refused too.
    if (this.#refusal && this.#refusal.reason !== ABOUT_UNKNOWN) return;
    await this.#running;
    await sleep(GAP_MS);
    // Naming a person who has just been erased would store them again.
    await this.#send("", [], AbortSignal.timeout(REPEAT_MS)).catch(() => undefined);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    for (let failures = 0; !signal.aborted; ) {
      const text = draftable(this.#text);
      const isLast = this.#onChecked !== undefined;
      this.#isSending = true;
      const error = await this.#send(text, this.about, signal).then(() => undefined, fromThrown);
      this.#isSending = false;
      if (this.#stopped.signal.aborted) return;
      if (error && this.#isFinal(error)) {
        this.#refusal = amend(error, { outcome: "no_effect" });
        this.stop();
        return this.onRefusal(error);
      }
      this.#wasAccepted ||= error === undefined;
      if (isLast || !this.#wasAccepted) this.#endCheck();
      await sleep(GAP_MS, signal);
      if (error) {
        const delayMs = Math.max(error.retryAfterMs ?? 0, GAP_MS * 2 ** failures++);
        await this.#rest(Math.min(REPEAT_MS, delayMs), false);
      } else {
        failures = 0;
        const isFull = this.#text.length > text.length + 1;
        if (draftable(this.#text) === text) await this.#rest(REPEAT_MS, !isFull);
      }
    }
  }

  #isFinal(error: EunoeError): boolean {
    // A person who was known earlier has been erased. Any other is new, and the append stores them.
    if (error.reason === ABOUT_UNKNOWN) return this.#wasAccepted;
    return !isTemporary(this.pool, error);
  }

  #endCheck(): void {
    this.#onChecked?.();
    this.#onChecked = undefined;
  }

  /** Waits for what the gap has left of `delayMs`, unless a draft is needed sooner. */
  async #rest(delayMs: number, endsWithText: boolean): Promise<void> {
    if (this.#stopped.signal.aborted || this.#onChecked) return;
    const wake = new AbortController();
    this.#idle = { wake, endsWithText };
    await sleep(delayMs - GAP_MS, wake.signal);
    this.#idle = undefined;
  }

  async #send(text: string, about: string[], signal: AbortSignal): Promise<void> {
    // A repeated call has the same message id, and its drafts must outrank those of the first.
    this.#number = Math.max(this.#number + 1, Date.now());
    const message = { ...this.message, parts: [{ ...textPart(text), about }] };
    const request = { message, number: BigInt(this.#number) };
    await sendDraft(this.pool, request, { ...this.options, signal }, { retries: () => false, attemptMs: ATTEMPT_MS });
  }
}
