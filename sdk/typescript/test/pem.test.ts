// Certificates and keys as people save them, against a real node.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as sdk from "../src/node.js";
import { failure, run, startCluster } from "./cluster.js";

const cluster = await startCluster();
const context = await sdk.readContext({ path: cluster.context, role: "operator" });
const options = { ...context, tenant: "", timeouts: { connectMs: 60_000, callMs: 120_000 } };
const read = (name: string) => readFile(join(cluster.dir, "tls", name), "utf8");
const [ca, cert, key] = [await read("ca.pem"), await read("operator.pem"), await read("operator.key")];
const block = (label: string, body = "QUJD") => `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`;

async function saved(name: string, content: string | Buffer) {
  await writeFile(join(cluster.dir, name), content);
  return { path: join(cluster.dir, name) };
}

async function assertServed(settings: Partial<sdk.NodeOptions>) {
  const client = await sdk.connect({ ...options, ...settings });
  assert.equal((await client.cluster.listNodes({}).finally(() => client.close())).nodes.length, 1);
}

test("every block is found however the file was saved", async () => {
  for (const save of [
    (text: string) => text.replaceAll("-----\n-----", "----------"),
    (text: string) => `  ${text}`.replaceAll("\n", "\n  "),
    (text: string) => text.replaceAll("\n", " "),
    (text: string) => text.replaceAll("\n", "\\n"),
    (text: string) => text.replaceAll("-----BEGIN", "\ufeff-----BEGIN"),
    (text: string) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"),
    (text: string) => Buffer.from(`subject=K\xf6ln\n${text}# end`, "latin1"),
  ]) {
    const both = await saved("both.pem", save(cert + ca + key));
    const authorities = await saved("ca.pem", save(cert + ca));
    await assertServed({ ca: authorities, certificate: { cert: both, key: both } });
  }
  const certificate = { cert: cert.replaceAll("\n", "\r\n"), key: key.replaceAll("\n", "\\n") };
  await assertServed({ certificate });
});

test("an authority with trust settings is used", async () => {
  const path = join(cluster.dir, "tls/ca.pem");
  await assertServed({ ca: (await run("openssl", ["x509", "-in", path, "-addtrust", "serverAuth"])).stdout });
});

test("an unusable file is refused with its cause", async () => {
  const digits = key.split("\n")[1]!;
  for (const [setting, content, cause] of [
    ["cert", " \n", "is empty"],
    ["cert", new X509Certificate(cert).raw, "is binary"],
    ["cert", block("X509 CRL") + cert.slice(0, 99), "is incomplete: the block in line 4"],
    ["cert", cert.slice(0, 99) + cert, "is incomplete: the block in line 1"],
    ["cert", block("PKCS7"), "cannot be used: line 1 has a PKCS#7 bundle"],
    ["cert", key, "contains no certificate"],
    ["key", key.slice(0, 99), "is incomplete"],
    ["key", block("PRIVATE KEY", `${digits}…`), "is damaged"],
    ["key", block("ENCRYPTED PRIVATE KEY", digits), "is encrypted"],
    ["key", block("EC PRIVATE KEY", `Proc-Type: 4,ENCRYPTED\nDEK-Info: DES,00\n\n${digits}`), "is encrypted"],
    ["key", await read("dpo.key"), "does not match the client certificate"],
  ] as const) {
    const file = await saved("unusable", content);
    const error = await failure(sdk.connect({ ...options, certificate: { cert, key, [setting]: file } }));
    assert.equal(error.reason, "BAD_CONTEXT");
    assert.ok(error.message.includes(`${file.path} ${cause}`), error.message);
    assert.ok(!error.message.includes(digits));
  }
});

test("ignored contents give one warning each, also if the file is read again", async (t) => {
  const other = block("PRIVATE KEY");
  const before = `${block("X509 CRL")}${block("secret")}# ${other}${other.slice(1)}${cert}${key}`;
  const both = await saved("ignored.pem", before + other);
  const warnings: string[] = [];
  process.on("warning", ({ message }) => warnings.push(message.split(";")[0]!));
  const client = await sdk.connect({ ...options, certificate: { cert: both, key: both } });
  t.after(() => client.close());
  await sleep(5_100);
  await client.cluster.listNodes({});
  const expected = [
    "1 has a revocation list",
    "4 has a block of an unknown type",
    "7 has a block after other text",
    "12 has an END line without its start",
    `${before.split("\n").length} has a second private key`,
  ];
  assert.deepEqual(
    warnings,
    expected.map((it) => `part of ${both.path} is ignored: line ${it}`),
  );
});

test("the HTTP address in a context file is ignored", async () => {
  const text = (await readFile(cluster.context, "utf8")).replace(/^http_url.*/m, "");
  const { path } = await saved("http.toml", `http_url = "https://localhost:2"\n${text}`);
  assert.deepEqual(await sdk.readContext({ path, role: "operator" }), context);
});

test("an unknown key in a context file gives a warning", async (t) => {
  const later = 'later = "secret"\n';
  const text = await readFile(cluster.context, "utf8");
  const changed = later + text.replace(/^(\[roles.dpo\]|\[\[nodes\]\])\n/gm, `$&${later}`);
  const { path } = await saved("later.toml", changed);
  const emitted = t.mock.method(process, "emitWarning");
  assert.deepEqual(await sdk.readContext({ path, role: "operator" }), context);
  assert.deepEqual(
    emitted.mock.calls.map((call) => call.arguments[0]),
    ["later", "roles.dpo.later", "nodes.0.later"].map((key) => `${path}: the unknown key "${key}" is ignored`),
  );
});
