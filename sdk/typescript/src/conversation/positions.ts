// Where `client.changes` saves what has been handled, and the form of the values.
import { EunoeError, malformed } from "../error.js";

/** The key of the stream's position. The others are the ids of conversations. */
export const STREAM = "stream";
/** Every value of the complete mode starts with this, and every other with a digit. */
export const COMPLETE = "complete ";

/** Where a reader of changes saves what it has handled. It gets ids and numbers, and no content. A `Map` is one. */
export interface Positions {
  get(key: string): string | undefined | Promise<string | undefined>;
  set(key: string, value: string): unknown;
  delete(key: string): unknown;
}

/** The positions of the complete mode. A `Map` is one. */
export interface ClearablePositions extends Positions {
  /** Deletes all keys. If a crash can interrupt it, it must delete the key `stream` last. */
  clear(): unknown;
}

/** Returns a value that matches `pattern`, or an empty string if there is none. */
export async function saved(positions: Positions, key: string, pattern: RegExp, { complete = false } = {}): Promise<string> {
  const value = (await positions.get(key))?.trim();
  if (value === undefined || pattern.test(value)) return value ?? "";
  if (complete ? /^\d/.test(value) : value.startsWith(COMPLETE)) {
    const mode = complete ? "without" : "with";
    throw malformed(`the positions were saved ${mode} complete: true; each mode needs its own`, "positions");
  }
  throw malformed("a saved position is damaged", "positions");
}

export function isUnknownTenant(error: unknown): boolean {
  return error instanceof EunoeError && error.fromNode && error.code === "NOT_FOUND" && error.field === "tenant";
}
