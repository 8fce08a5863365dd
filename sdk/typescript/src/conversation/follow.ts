// A conversation's messages as an async iterator.
import type { EunoeError } from "../error.js";
import type { Feed } from "./feed.js";
import type { PlainMessage } from "./plain.js";

const LASTING = { outlastsClosing: true };

/** The argument of `follow`. */
export interface FollowOptions {
  /** The last message that is left out. Default: 0. */
  afterSeq?: number | undefined;
  /** Ends the loop. */
  signal?: AbortSignal | undefined;
}

/** Holds the messages that a loop has yet to ask for, and keeps them as current as a view. */
export class Follower {
  #waiting: PlainMessage[] = [];
  #isClosed = false;
  #isStopped = false;
  #error: EunoeError | undefined;
  #wake = (): void => undefined;
  #removeReader = (): void => undefined;
  #lastPublicId: string | undefined;
  /** The feed's `renumberings` to which `afterSeq` belongs. */
  #renumberings: number;

  constructor(
    private readonly feed: Feed,
    private afterSeq: number,
  ) {
    this.#renumberings = feed.renumberings;
  }

  /** Ends the loop, which throws `error` if there is one. */
  readonly stop = (error?: EunoeError): void => {
    if (!this.#isStopped) this.#error = error;
    this.#isStopped = true;
    this.#wake();
  };

  async *messages(): AsyncGenerator<PlainMessage, void> {
    const removers = [
      this.feed.on("change", (changed) => this.#replace(changed), LASTING),
      this.feed.on("reset", () => this.#read(), LASTING),
      this.feed.on("token", (event) => event === "forgotten" && this.#read(), LASTING),
      this.feed.on("closed", () => this.#close(), LASTING),
      this.feed.on("stopped", () => this.stop(), LASTING),
    ];
    this.#read();
    try {
      while (!this.#isStopped) {
        const next = this.#waiting.shift();
        if (next) {
          this.afterSeq = next.seq;
          this.#renumberings = this.feed.renumberings;
          if (!next.private) this.#lastPublicId = next.id;
          yield next;
        } else if (this.#isClosed) {
          return;
        } else {
          await new Promise<void>((resolve) => (this.#wake = resolve));
        }
      }
      if (this.#error) throw this.#error;
    } finally {
      for (const remove of [this.#removeReader, ...removers]) remove();
    }
  }

  /** Starts again after the last message that the loop has got. */
  #read(): void {
    this.#removeReader();
    this.#waiting = [];
    this.#isClosed = false;
    const offer = (message: PlainMessage): void => {
      if (message.annotation === undefined) this.#waiting.push(message);
      this.#wake();
    };
    const isRenumbered = this.afterSeq > 0 && this.#renumberings !== this.feed.renumberings;
    const place = { after: BigInt(this.afterSeq), isRenumbered, lastPublicId: this.#lastPublicId };
    this.#removeReader = this.feed.on("message", offer, { ...LASTING, ...place });
  }

  #replace(changed: PlainMessage): void {
    this.#waiting = this.#waiting.map((it) => (it.id === changed.id ? changed : it));
  }

  #close(): void {
    this.#isClosed = true;
    this.#wake();
  }
}
