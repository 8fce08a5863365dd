// The positions of `client.changes` in a directory, with one small file for each key.
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { type Positions, STREAM } from "../conversation/positions.js";

/** Returns positions that survive a crash. Only one process may use a directory at a time. */
export function filePositions(directory: string): Positions {
  const partial = join(directory, "partial");
  const remove = (key: string): Promise<void> => rm(join(directory, key), { force: true });
  return {
    get: (key) =>
      readFile(join(directory, key), "utf8").catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return undefined;
        throw error;
      }),
    async set(key, value) {
      await mkdir(directory, { recursive: true });
      await writeFile(partial, value, { flush: true });
      await rename(partial, join(directory, key));
    },
    delete: remove,
    async clear() {
      await mkdir(directory, { recursive: true });
      for (const name of await readdir(directory)) if (/^[0-9a-f]{32}$/.test(name)) await remove(name);
      await remove(STREAM);
    },
  };
}
