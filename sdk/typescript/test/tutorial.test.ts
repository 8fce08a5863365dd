import assert from "node:assert/strict";
import { readFile, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";

import { run, startCluster } from "./cluster.js";

const root = resolve("../..");
const page = await readFile(join(root, "docs/guide/typescript-tutorial.md"), "utf8");
const cluster = await startCluster();

function blocks(language: string) {
  return page.split(`\`\`\`${language}\n`).slice(1).map((rest) => rest.split("```")[0]!);
}

test("the tutorial type-checks, and prints what it shows", async () => {
  const cwd = cluster.dir;
  for (const name of ["data", "node_modules"]) await symlink(join(root, name), join(cwd, name));
  const program = blocks("ts").join('console.log("---");\n');
  for (const name of ["tutorial.mjs", "typed.mts"]) await writeFile(join(cwd, name), program);
  const flags = "--noEmit --strict --skipLibCheck --module nodenext --types node typed.mts".split(" ");
  await run(join(root, "node_modules/.bin/tsc"), flags, { cwd });

  // The first block starts a cluster, as this file does.
  const [, policy, verify] = blocks("sh");
  const script = `${policy}node tutorial.mjs\necho ---\n${verify}`;
  const PATH = `${process.env.EUNOE_BINARIES}:${process.env.PATH}`;
  const env = { ...process.env, PATH, EUNOE_CONTEXT: cluster.context };
  const { stdout, stderr } = await run("bash", ["-euc", script], { cwd, env });
  assert.deepEqual([stdout.split("---\n"), stderr], [blocks("text"), ""]);
});
