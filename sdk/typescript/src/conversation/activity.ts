// The drafts and the typing that a view shows. They exist only here, and each expires unless it is repeated.
import type { PlainDraft, PlainMessage, PlainParticipant } from "./plain.js";

const DRAFT_MS = 10_000;
/** Twice the interval at which a typist repeats the notice. */
const TYPING_MS = 6_000;
/** Drafts overtake each other only by moments, so the numbers of old answers are of no use. */
const NUMBERS_MAX = 256;

/** Values in the order of their first arrival. */
class Expiring<Value> {
  /** A new array after each change, and only then. */
  values: readonly Value[] = [];
  readonly #entries = new Map<string, { value: Value; timer: ReturnType<typeof setTimeout> }>();

  constructor(
    private readonly lifeMs: number,
    private readonly onExpiry: () => void,
  ) {}

  set(key: string, value: Value): void {
    const earlier = this.#entries.get(key);
    clearTimeout(earlier?.timer);
    const isRepeat = earlier !== undefined && JSON.stringify(earlier.value) === JSON.stringify(value);
    const kept = isRepeat ? earlier.value : value;
    const timer = setTimeout(() => {
      this.drop((it) => it === kept);
      this.onExpiry();
    }, this.lifeMs);
    this.#entries.set(key, { value: kept, timer });
    if (!isRepeat) this.#list();
  }

  drop(matches: (value: Value) => boolean): void {
    for (const [key, { value, timer }] of this.#entries) {
      if (!matches(value)) continue;
      clearTimeout(timer);
      this.#entries.delete(key);
    }
    if (this.#entries.size < this.values.length) this.#list();
  }

  #list(): void {
    this.values = Array.from(this.#entries.values(), ({ value }) => value);
  }
}

export class Activity {
  readonly #drafts: Expiring<PlainDraft>;
  readonly #typing: Expiring<PlainParticipant>;
  /** The highest number of each message id. It outlasts the draft, so that a late one cannot bring that back. */
  readonly #numbers = new Map<string, bigint>();

  constructor(
    /** The reader's reference. */
    private readonly self: string | undefined,
    onExpiry: () => void,
  ) {
    this.#drafts = new Expiring(DRAFT_MS, onExpiry);
    this.#typing = new Expiring(TYPING_MS, onExpiry);
  }

  get drafts(): readonly PlainDraft[] {
    return this.#drafts.values;
  }

  get typing(): readonly PlainParticipant[] {
    return this.#typing.values;
  }

  onDraft(draft: PlainDraft, number: bigint): void {
    if (number <= (this.#numbers.get(draft.id) ?? 0n)) return;
    this.#numbers.delete(draft.id);
    this.#numbers.set(draft.id, number);
    const [oldest] = this.#numbers.keys();
    if (oldest !== undefined && this.#numbers.size > NUMBERS_MAX) this.#numbers.delete(oldest);
    if (draft.text === "") this.#drafts.drop(({ id }) => id === draft.id);
    else this.#drafts.set(draft.id, draft);
  }

  onTyping(participant: PlainParticipant, active: boolean): void {
    const { subject } = participant;
    if (subject === "" || subject === this.self) return;
    if (active) this.#typing.set(subject, participant);
    else this.#typing.drop((it) => it.subject === subject);
  }

  /** An annotation takes the place of nothing on the screen. */
  onMessage({ id, author: { subject }, annotation }: PlainMessage): void {
    if (annotation !== undefined) return;
    this.#drafts.drop((draft) => draft.id === id || draft.author.subject === subject);
    this.#typing.drop((it) => it.subject === subject);
  }

  /** Drops the drafts of messages that a page has. Its other messages may be older than a draft. */
  onPage(messages: readonly PlainMessage[]): void {
    this.#drafts.drop((draft) => messages.some(({ id }) => id === draft.id));
  }

  clear(): void {
    this.#drafts.drop(() => true);
    this.#typing.drop(() => true);
  }
}
