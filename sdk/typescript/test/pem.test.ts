// Usable and unusable certificate and key files, against a real node.
import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { failure, run, startCluster } from "./cluster.js";

const cluster = await startCluster();
const context = await sdk.readContext({ path: cluster.context, role: "operator" });
const options = { ...context, tenant: "", timeouts: { connectMs: 60_000, callMs: 120_000 } };
const read = (name: string) => readFile(join(cluster.dir, "tls", name), "utf8");
const [ca, cert, key] = [await read("ca.pem"), await read("operator.pem"), await read("operator.key")];
const block = (label: string, body = "QUJD") => `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`;
const [NO_CERTIFICATE, NO_KEY] = ["is not a certificate in PEM", "is not an unencrypted private key in PEM"];
const NO_TEXT = "is binary or in another encoding: save it as UTF-8 text";

async function saved(name: string, content: string | Buffer) {
  await writeFile(join(cluster.dir, name), content);
  return { path: join(cluster.dir, name) };
}

async function assertServed(settings: Partial<sdk.NodeOptions>) {
  const client = await sdk.connect({ ...options, ...settings });
  assert.equal((await client.cluster.listNodes({}).finally(() => client.close())).nodes.length, 1);
}

async function assertRefused(setting: "ca" | "cert" | "key", content: string | Buffer, cause: string) {
  const file = await saved("unusable", content);
  const settings = setting === "ca" ? { ca: file } : { certificate: { cert, key, [setting]: file } };
  const error = await failure(sdk.connect({ ...options, ...settings }));
  assert.equal(error.reason, "BAD_CONTEXT");
  assert.ok(error.message.includes(`${file.path} ${cause}`), error.message);
  assert.ok(!error.message.includes(key.split("\n")[1]!));
}

test("concatenated files with marks and CRLF are used", async () => {
  for (const comment of ["", "# K\xf6ln\n"]) {
    const save = (...parts: string[]) =>
      parts.map((part) => `\ufeff${comment}${part}`.replaceAll("\n", "\r\n")).join("");
    const both = await saved("both.pem", save(cert, ca, key));
    await assertServed({ ca: await saved("ca.pem", save(cert, ca)), certificate: { cert: both, key: both } });
    await assertServed({ certificate: { cert: save(cert), key: save(key) } });
  }
});

test("an authority with trust settings is used", async () => {
  const path = join(cluster.dir, "tls/ca.pem");
  await assertServed({ ca: (await run("openssl", ["x509", "-in", path, "-addtrust", "serverAuth"])).stdout });
});

test("a damaged file is refused", async () => {
  for (const damage of [
    () => "",
    () => " \n",
    (text: string) => text.slice(0, 99),
    (text: string) => text.replace("\nM", "\n!"),
    (text: string) => `  ${text}`.replaceAll("\n", "\n  "),
    (text: string) => text.replaceAll("\n", " "),
    (text: string) => text.replaceAll("\n", "\\n"),
  ]) {
    await assertRefused("ca", damage(ca), NO_CERTIFICATE);
    await assertRefused("cert", damage(cert), NO_CERTIFICATE);
    await assertRefused("key", damage(key), NO_KEY);
  }
});

test("an unusable file is refused with its cause", async () => {
  const encrypted = (type: "pkcs8" | "sec1") =>
    createPrivateKey(key).export({ type, format: "pem", cipher: "aes-128-cbc", passphrase: "secret" });
  for (const [setting, content, cause] of [
    ["ca", cert + ca.slice(0, 99), NO_CERTIFICATE],
    ["cert", new X509Certificate(cert).raw, NO_TEXT],
    ["cert", cert.slice(0, 99) + cert, NO_CERTIFICATE],
    ["cert", cert.trim() + ca, NO_CERTIFICATE],
    ["cert", block("CERTIFICATE"), NO_CERTIFICATE],
    ["cert", block("PKCS7"), NO_CERTIFICATE],
    ["cert", key, NO_CERTIFICATE],
    ["key", cert, NO_KEY],
    ["key", encrypted("pkcs8"), NO_KEY],
    ["key", encrypted("sec1"), NO_KEY],
    ["key", await read("dpo.key"), "does not match the client certificate"],
  ] as const) {
    await assertRefused(setting, content, cause);
  }
});

test("a file in another encoding is refused", async () => {
  const withToken = await saved("token.toml", `token_file = "other"\n${await readFile(cluster.context, "utf8")}`);
  for (const content of [
    Buffer.from(`\ufeff${key}`, "utf16le"),
    Buffer.from(key, "utf16le"),
    Buffer.from(key, "utf16le").swap16(),
    Buffer.from(`# K\xf6ln\n${key}`, "latin1"),
  ]) {
    for (const setting of ["ca", "cert", "key"] as const) await assertRefused(setting, content, NO_TEXT);
    const file = await saved("other", content);
    const isNamed = ({ message }: Error) => message.endsWith(`${file.path} ${NO_TEXT}`);
    await assert.rejects(sdk.readContext(file), isNamed);
    await assert.rejects((await sdk.readContext(withToken)).token as () => Promise<string>, isNamed);
    assert.throws(() => sdk.tokenSigner({ key: file, keyId: "k", issuer: "i", audience: "a", tenant: "t" }), isNamed);
  }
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
