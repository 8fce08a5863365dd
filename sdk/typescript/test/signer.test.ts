// Tokens from the SDK's signer, against a real node.
import assert from "node:assert/strict";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { startCluster } from "./cluster.js";

const pairs = {
  ES256: generateKeyPairSync("ec", { namedCurve: "P-256" }),
  ES384: generateKeyPairSync("ec", { namedCurve: "P-384" }),
  RS256: generateKeyPairSync("rsa", { modulusLength: 2048 }),
  EdDSA: generateKeyPairSync("ed25519"),
};
const cluster = await startCluster(async (dir) => {
  const file = join(dir, "oidc/jwks.json");
  const { keys } = JSON.parse(await readFile(file, "utf8")) as { keys: object[] };
  for (const [alg, { publicKey }] of Object.entries(pairs)) {
    keys.push({ ...publicKey.export({ format: "jwk" }), alg, kid: alg });
  }
  await writeFile(file, JSON.stringify({ keys }));
});
const issuer = { issuer: "https://issuer.eunoe.invalid", audience: "eunoe", tenant: "acme" };
const pem = (key: KeyObject) => key.export({ type: "pkcs8", format: "pem" }).toString();

test("a node accepts the tokens of each kind of key, and of the development issuer", async (t) => {
  const signers = Object.entries(pairs).map(([keyId, { privateKey }]) =>
    sdk.tokenSigner({ ...issuer, keyId, key: pem(privateKey) }),
  );
  for (const sign of [...signers, sdk.devTokenSigner({ tenant: "acme", path: cluster.context })]) {
    const token = sign({ role: "platform" });
    const client = await sdk.connect({ ...(await sdk.readContext({ path: cluster.context, token })), tenant: issuer.tenant });
    t.after(() => client.close());
    await client.chat.create({ profile: sdk.Profile.SUPPORT, participants: [sdk.visitor("v")], purposes: ["p"] });
  }
});

test("a token has the claims that were asked for", () => {
  const sign = sdk.devTokenSigner({ tenant: "acme", path: cluster.context });
  const [, body] = sign({ role: "subject", subject: "v/1", agent: "a/1", ttlSeconds: 5 }).split(".");
  const { iat, exp, ...rest } = JSON.parse(Buffer.from(body!, "base64url").toString()) as Record<string, number>;
  assert.equal(exp! - iat!, 5);
  const person = { role: "subject", sub: "v/1", eunoe_agent: "a/1" };
  assert.deepEqual(rest, { iss: issuer.issuer, aud: "eunoe", tenant: "acme", ...person });
  for (const claims of [{ role: "subject" }, { role: "platform", ttlSeconds: NaN }] as const) {
    assert.throws(() => sign(claims), { reason: "BAD_CONTEXT" });
  }
});

test("an unusable key is refused immediately", () => {
  const weak = [generateKeyPairSync("rsa", { modulusLength: 1024 }), generateKeyPairSync("ec", { namedCurve: "P-521" })];
  for (const key of ["secret", { path: join(cluster.dir, "none") }, ...weak.map((it) => pem(it.privateKey))]) {
    assert.throws(() => sdk.tokenSigner({ ...issuer, keyId: "k", key }), { reason: "BAD_CONTEXT" });
  }
});
