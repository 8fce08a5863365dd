// Messages that were written before the token function had said who is signed in.
import type { Person } from "../calls/actor.js";
import type { Tokens } from "../calls/tokens.js";
import { warn } from "../warn.js";
import type { PendingMessage } from "./outbox.js";

interface Written {
  message: PendingMessage;
  /** The person whom the last answer before it named. */
  previous: Person | undefined;
  failures: number | undefined;
}

export class Unclaimed {
  #written: Written[] = [];
  /** An ask from before the mount, which may name a person who has signed out. */
  #stale: Promise<string> | undefined;

  constructor(private readonly tokens: Tokens | undefined) {}

  get messages(): PendingMessage[] {
    return this.#written.map(({ message }) => message);
  }

  noteMount(): void {
    this.#stale = this.tokens?.asking;
  }

  add(message: PendingMessage): void {
    this.#written.push({ message, previous: this.tokens?.person, failures: this.tokens?.failures });
  }

  /** Returns the messages for the person whom a mounted component has found. A failed ask may hide a sign-out. */
  claim(person: Person | undefined): PendingMessage[] {
    const isTheirs = ({ previous = person, failures }: Written): boolean =>
      previous === person || failures === this.tokens?.failures;
    return keep(this.#written.splice(0), isTheirs);
  }

  /** After an unmount, only the ask in progress, or the same person before and after, shows who wrote them. */
  claimLater(deliver: (person: Person, messages: PendingMessage[]) => void): void {
    const { tokens } = this;
    const written = this.#written.splice(0);
    if (written.length === 0 || tokens === undefined) return void keep(written, () => false);
    const stale = this.#stale;
    const { asking } = tokens;
    let before = tokens.person;
    const watcher = (person: Person): void => {
      if (tokens.asking === stale) return void (before = person);
      tokens.watchers.delete(watcher);
      const isCurrent = ({ failures }: Written): boolean => tokens.asking === asking && failures === tokens.failures;
      deliver(person, keep(written, (it) => person === before || isCurrent(it)));
    };
    tokens.watchers.add(watcher);
  }

  drop(): void {
    if (this.#written.splice(0).length > 0) warn("unsent messages are dropped, because the hook had no options");
  }
}

function keep(written: Written[], isKept: (it: Written) => boolean): PendingMessage[] {
  const kept = written.filter(isKept);
  if (kept.length < written.length) warn("unsent messages are dropped, because no token has shown who wrote them");
  return kept.map(({ message }) => message);
}
