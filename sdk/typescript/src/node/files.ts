import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";

import { badContext } from "../error.js";

const FILE_BYTES_MAX = 1024 * 1024;

/** Reads UTF-8 or UTF-16 text, with or without a byte order mark. `what` describes the file in errors. */
export async function readText(path: string, what: string): Promise<string> {
  let bytes;
  try {
    bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX }));
  } catch (error) {
    throw badContext(`cannot read ${what} ${path}: ${codeOf(error)}`);
  }
  if (bytes.length > FILE_BYTES_MAX) throw badContext(`${what} ${path} is larger than 1 MiB`);
  const isBigEndian = bytes[0] === 0xfe || bytes[0] === 0;
  const isLittleEndian = bytes[0] === 0xff || bytes[1] === 0;
  const decoder = new TextDecoder(isBigEndian ? "utf-16be" : isLittleEndian ? "utf-16le" : "utf-8");
  return decoder.decode(bytes).replace(/\r\n?/g, "\n");
}

/** Returns the code of a system or TLS error, such as `ECONNREFUSED`. */
export function codeOf(error: unknown): string {
  if (!(error instanceof Error)) return "unknown error";
  return "code" in error && typeof error.code === "string" ? error.code : codeOf(error.cause);
}
