// Reads an export.
import { unzipSync } from "fflate";

/** Returns the text of each file in a ZIP archive, by its name. */
export function unpack(archive: Buffer) {
  const files = Object.entries(unzipSync(archive));
  return Object.fromEntries(files.map(([name, bytes]) => [name, Buffer.from(bytes).toString()]));
}
