import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";

import { badContext } from "../error.js";

const FILE_BYTES_MAX = 1024 * 1024;

/** Reads UTF-8 text. `what` describes the file in errors. */
export async function readText(path: string, what: string): Promise<string> {
  let bytes;
  try {
    bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX }));
  } catch (error) {
    throw badContext(`cannot read ${what} ${path}: ${codeOf(error)}`);
  }
  if (bytes.length > FILE_BYTES_MAX) throw badContext(`${what} ${path} is larger than 1 MiB`);
  return decodeText(bytes, `${what} ${path}`);
}

/** Decodes UTF-8, with or without a byte order mark. `name` names the file in errors. */
export function decodeText(bytes: Uint8Array, name: string): string {
  try {
    // UTF-16 without a byte order mark would pass for UTF-8.
    if (!bytes.includes(0)) return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    // Both causes have one remedy.
  }
  throw badContext(`${name} is binary or in another encoding: save it as UTF-8 text`);
}

/** Returns the code of a system or TLS error, such as `ECONNREFUSED`. */
export function codeOf(error: unknown): string {
  if (!(error instanceof Error)) return "unknown error";
  return "code" in error && typeof error.code === "string" ? error.code : codeOf(error.cause);
}
