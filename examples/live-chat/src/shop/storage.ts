// What the widget keeps in the browser. It stores nothing before the visitor consents.
import { newRequestId } from "@eunoe/client/browser";

const KEY = "live-chat-key";
const ERASURE = "live-chat-erasure";

/** An erasure whose receipt the visitor can still download. Only the ticket proves that it is theirs. */
export interface OwnErasure {
  erasureId: string;
  ticket: string;
}

/** The secret that identifies this visitor to the back end. */
export function loadKey(): string {
  return localStorage.getItem(KEY) ?? newRequestId();
}

export function keepKey(key: string): void {
  localStorage.setItem(KEY, key);
}

export function loadErasure(): OwnErasure | undefined {
  const stored = localStorage.getItem(ERASURE);
  return stored === null ? undefined : (JSON.parse(stored) as OwnErasure);
}

export function keepErasure(erasure: OwnErasure): void {
  localStorage.setItem(ERASURE, JSON.stringify(erasure));
}

/** Unless the erasure succeeded, the visitor still needs their key. */
export function forgetErasure(hasSucceeded: boolean): void {
  if (hasSucceeded) localStorage.removeItem(KEY);
  localStorage.removeItem(ERASURE);
}

/** Calls `listener` when another tab changes the visitor, and returns the function that ends this. */
export function onOtherTab(listener: () => void): () => void {
  const filter = ({ key }: StorageEvent): void => {
    if (key === KEY || key === ERASURE) listener();
  };
  addEventListener("storage", filter);
  return () => removeEventListener("storage", filter);
}
