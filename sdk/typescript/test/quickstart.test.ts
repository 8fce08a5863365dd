import assert from "node:assert/strict";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";

import { run, startCluster } from "./cluster.js";

const root = resolve("../..");
const quickstart = await readFile("examples/quickstart.ts", "utf8");
const cluster = await startCluster();

test("the guide and the README show the quickstart", async () => {
  for (const page of ["README.md", join(root, "docs/guide/typescript.md")]) {
    assert.ok((await readFile(page, "utf8")).includes(`\`\`\`ts\n${quickstart}\`\`\``), page);
  }
});

test("the quickstart type-checks and runs with the package installed outside the checkout", async () => {
  const cwd = join(cluster.dir, "application");
  await mkdir(cwd);
  await run("npm", ["pack", "--pack-destination", cwd]);
  const [tarball] = await readdir(cwd);
  await writeFile(join(cwd, "package.json"), '{ "private": true, "type": "module" }');
  await run("npm", ["install", "--prefix", cwd, "--no-audit", "--prefer-offline", `./${tarball}`], { cwd });
  const others = 'import "@eunoe/client/browser";\nimport "@eunoe/client/proto/cluster/v1/cluster_pb";\n';
  await writeFile(join(cwd, "quickstart.ts"), others + quickstart);
  const flags = ["--strict", "--module", "nodenext", "--target", "es2022", "quickstart.ts"];
  await run(join(root, "node_modules/.bin/tsc"), flags, { cwd });

  const env = { ...process.env, EUNOE_CONTEXT: cluster.context };
  const { stdout, stderr } = await run(process.execPath, ["quickstart.js"], { cwd, env });
  assert.equal(stderr, "");
  const id = /^1: Guten Tag!\nerasure ([0-9a-f]{32})\n$/.exec(stdout)?.[1];
  assert.ok(id, stdout);
  assert.match(await cluster.eunoe("erasure", "list", "--tenant", "demo"), new RegExp(id));
});
