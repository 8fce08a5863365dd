// Saves a token function from fetching a token for every call.
import { claimsOf } from "./actor.js";

/** A token is not used this close to its expiry. */
const MARGIN_MS = 30_000;
/** Limits the harm of a clock that is behind. */
const KEPT_MS_MAX = 300_000;

/** The key of the function by which a client reports that a node has rejected a token. */
export const REJECT = Symbol("reject");
/** The key of the functions by which `forget` reaches the open clients. */
export const CLIENTS = Symbol("clients");

/** A token function that keeps its token. */
export interface CachedToken {
  (): Promise<string>;
  /** Call it when a person signs out or in. Each client drops its streams, and asks again who is signed in. */
  forget(): void;
}

/** Keeps the token of `fetchToken` for up to five minutes, unless it is about to expire or a node rejects it. */
export function cachedToken(fetchToken: () => string | Promise<string>): CachedToken {
  let kept: { token: string; until: number } | undefined;
  let forgotten = 0;
  const clients = new Set<() => void>();
  const get = async (): Promise<string> => {
    if (kept && Date.now() < kept.until) return kept.token;
    const before = forgotten;
    const token = (await fetchToken()).trim();
    // It may be the token of a person who has signed out meanwhile.
    if (forgotten !== before) return get();
    const { exp } = claimsOf(token);
    const until = typeof exp === "number" ? Math.min(1_000 * exp - MARGIN_MS, Date.now() + KEPT_MS_MAX) : 0;
    kept = { token, until };
    return token;
  };
  return Object.assign(get, {
    forget(): void {
      kept = undefined;
      forgotten++;
      for (const tell of [...clients]) tell();
    },
    [CLIENTS]: clients,
    [REJECT](token: string | undefined): void {
      if (kept?.token === token) kept = undefined;
    },
  });
}
