// A development cluster on loopback, and what the tests do with it.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { promisify } from "node:util";

import { EunoeError } from "../src/common.js";

export const run = promisify(execFile);

/** Starts a node that also serves browsers, and stops it after the file's tests. `adjust` may change its files. */
export async function startCluster(adjust?: (dir: string) => Promise<void>) {
  const binaries = process.env.EUNOE_BINARIES;
  assert.ok(binaries, "EUNOE_BINARIES is unset; run scripts/sdk/typescript.sh");
  const dir = await mkdtemp(join(tmpdir(), "eunoe-typescript-"));
  const [context, config] = [join(dir, "context.toml"), join(dir, "conf/node-1.toml")];
  const eunoe = async (...words: string[]) =>
    (await run(join(binaries, "eunoe"), [...words, "--context", context])).stdout;
  const dev = (...words: string[]) => eunoe("dev", ...words, "--dir", dir, "--timeout", "240");
  await dev("--detach", "--nodes", "1").finally(() => dev("stop"));
  // `eunoe dev` would write the configuration again.
  await appendFile(config, '\n[web]\norigins = ["https://chat.example"]\n');
  await adjust?.(dir);
  const node = spawn(join(binaries, "eunoed"), ["--config", config]);
  const exited = once(node, "exit");
  process.on("exit", () => node.kill("SIGKILL"));
  process.on("SIGTERM", () => process.exit(1));
  after(async () => {
    node.kill("SIGKILL");
    await exited;
    await rm(dir, { recursive: true });
  });
  await new Promise<void>((resolve, reject) => {
    for (const input of [node.stdout, node.stderr]) {
      createInterface({ input }).on("line", (line) => line.includes("the node serves") && resolve());
    }
    void exited.then(() => reject(new Error("the node exited")));
  });
  const token = (tenant: string, role: string, ...words: string[]) =>
    dev("token", "--tenant", tenant, "--role", role, ...words);
  return { dir, context, eunoe, token };
}

export async function collect<T>(items: AsyncIterable<T>) {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export async function failure(call: Promise<unknown>) {
  const error = await call.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof EunoeError, `expected an EunoeError, got ${String(error)}`);
  return error;
}

/** Fails the body once `cut` is aborted. After a garbage collection, the signal of Node's `fetch` may not reach it. */
export async function cuttable(responding: Promise<Response>, cut: AbortSignal): Promise<Response> {
  const response = await responding;
  return new Response(response.body?.pipeThrough(new TransformStream(), { signal: cut }), response);
}
