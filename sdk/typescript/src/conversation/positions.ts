// Where `client.changes` saves what has been handled, and the form of the values.
import { malformed } from "../error.js";

/** The key of the stream's position. The others are the ids of conversations. */
export const STREAM = "stream";
/** A position, and the conversations that must still be read before it is reached. */
const SAVED_STREAM = /^\S+( [0-9a-f]{32})*$/;
/** A position, the highest handled sequence number after a colon, and the numbers of the page that is being handled. */
const SAVED_CONVERSATION = /^\S+( \d+)*$/;

/** Where a reader of changes saves what it has handled. It gets ids and numbers, and no content. A `Map` is one. */
export interface Positions {
  get(key: string): string | undefined | Promise<string | undefined>;
  set(key: string, value: string): unknown;
  delete(key: string): unknown;
  /** Deletes all keys. If a crash can interrupt it, it must delete the key `stream` last. */
  clear(): unknown;
}

/** Returns a position followed by what is unfinished, or nothing if the key has no value. */
export async function load(positions: Positions, key: string): Promise<string[]> {
  // Release 0.4.0 wrote this prefix, or else a time before the stream's position. A node resumes from that time.
  let value = (await positions.get(key))?.trim().replace(/^complete /, "");
  if (value === undefined) return [];
  if (key === STREAM) value = value.replace(/^(\d+) \S+$/, "$1");
  if ((key === STREAM ? SAVED_STREAM : SAVED_CONVERSATION).test(value)) return value.split(" ");
  throw malformed("a saved position is damaged", "positions");
}

export async function save(positions: Positions, key: string, position: string, unfinished: string[] = []): Promise<void> {
  if (position === "") await positions.delete(key);
  else await positions.set(key, [position, ...unfinished].join(" "));
}
