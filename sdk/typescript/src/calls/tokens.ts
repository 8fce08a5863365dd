import { badContext, EunoeError } from "../error.js";
import { type Person, personOf } from "./actor.js";
import { CLIENTS, REJECT } from "./cached-token.js";

const TOKEN_BYTES_MAX = 12_288;

/**
 * A JWT from the cluster's issuer, or a function that returns the one of whoever is signed in. The function is
 * called for every call and every connection of a stream, so wrap one that fetches in `cachedToken`.
 */
export type TokenSource = string | (() => string | Promise<string>);

/** `signedOut` follows `forgotten` if the next ask fails or names nobody. `signedIn` ends that state. */
export type TokenEvent = "forgotten" | "signedOut" | "signedIn";

/** Asks for the caller's token, and keeps none. Concurrent calls share an ask that has not returned yet. */
export class Tokens {
  /** Called whenever an ask names a person, before any call gets the token. */
  readonly watchers = new Set<(person: Person) => void>();
  /** Called for a `forget()` and for what follows from it. Whoever shows something must then ask again. */
  readonly observers = new Set<(event: TokenEvent) => void>();
  /** The person whom the newest usable answer named. */
  person: Person | undefined;
  /** The ask that has not returned yet. */
  asking: Promise<string> | undefined;
  /** How many asks have failed, or named nobody. */
  failures = 0;
  /** How often `forget()` has been called. What was asked for under a lower count must not be delivered. */
  forgets = 0;
  isSignedOut = false;
  /** Whether no ask has named a person since the last `forget()`. */
  #isInDoubt = false;
  readonly #source: TokenSource;

  constructor(source: TokenSource) {
    if (typeof source === "string") this.person = personOf(clean(source));
    this.#source = source;
  }

  /** Whether a later call may get another token. */
  get canChange(): boolean {
    return typeof this.#source !== "string";
  }

  /** Listens to `forget()`, if the function is from `cachedToken`, until the returned function is called. */
  listen(): () => void {
    const clients = (this.#source as { [CLIENTS]?: Set<() => void> })[CLIENTS];
    const tell = (): void => {
      this.forgets++;
      this.#isInDoubt = true;
      this.#emit("forgotten");
    };
    clients?.add(tell);
    return () => void clients?.delete(tell);
  }

  get(): Promise<string> {
    if (typeof this.#source === "string") return Promise.resolve(clean(this.#source));
    if (this.asking) return this.asking;
    const { forgets } = this;
    const asking: Promise<string> = ask(this.#source).then(
      (token) => {
        // An abandoned ask may name a person who has signed out since.
        if (this.asking !== asking) throw tokenIsLate();
        if (forgets !== this.forgets) {
          this.asking = undefined;
          return this.get();
        }
        this.#note(personOf(token));
        this.asking = undefined;
        return token;
      },
      (error: unknown) => {
        this.abandon(asking);
        throw error;
      },
    );
    this.asking = asking;
    return asking;
  }

  /** Tells a function from `cachedToken` that a node has rejected a token. */
  reject(token: string | undefined): void {
    (this.#source as { [REJECT]?: (token: string | undefined) => void })[REJECT]?.(token);
  }

  /** Counts an ask as failed, so that the next `get` asks again. */
  abandon(asking: Promise<string>): void {
    if (this.asking !== asking) return;
    this.asking = undefined;
    this.failures++;
    if (this.#isInDoubt) this.#setSignedOut(true);
  }

  #note(person: Person | undefined): void {
    if (person === undefined) {
      this.failures++;
      // If no token has ever named a person, a proxy may exchange them, and only a node can tell junk.
      this.#isInDoubt &&= this.person !== undefined;
      return this.#setSignedOut(this.#isInDoubt);
    }
    this.person = person;
    this.#isInDoubt = false;
    for (const watcher of [...this.watchers]) watcher(person);
    // The watchers have removed what belongs to another person, so the rest may be shown again.
    this.#setSignedOut(false);
  }

  #setSignedOut(isSignedOut: boolean): void {
    if (isSignedOut === this.isSignedOut) return;
    this.isSignedOut = isSignedOut;
    this.#emit(isSignedOut ? "signedOut" : "signedIn");
  }

  #emit(event: TokenEvent): void {
    for (const observer of [...this.observers]) observer(event);
  }
}

export function tokenIsLate(): EunoeError {
  return unavailable("the token function did not return in time");
}

function unavailable(description: string): EunoeError {
  return new EunoeError({ code: "UNAUTHENTICATED", reason: "TOKEN_UNAVAILABLE", description });
}

async function ask(source: () => string | Promise<string>): Promise<string> {
  try {
    return clean(await source());
  } catch (cause) {
    // The function's own error could quote a token.
    throw cause instanceof EunoeError ? cause : unavailable("the token function failed");
  }
}

function clean(text: string): string {
  const token = text.trim();
  if (token === "") throw badContext("the token is empty");
  if (token.length > TOKEN_BYTES_MAX) {
    throw badContext(`the token is longer than ${String(TOKEN_BYTES_MAX)} bytes`);
  }
  if (!/^[!-~]+$/.test(token)) throw badContext("the token is not printable ASCII");
  return token;
}
