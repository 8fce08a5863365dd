// Certificates that a real node refuses in the handshake, and outages, which must not be taken for that.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { appendFile, readFile, writeFile } from "node:fs/promises";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as sdk from "../src/node.js";
import { collect, failure, run, startCluster } from "./cluster.js";

const cluster = await startCluster();
const context = await sdk.readContext({ path: cluster.context });
const file = (name: string) => join(cluster.dir, name);
const { subjectAltName } = new X509Certificate(await readFile(file("tls/platform.pem")));
const ownRealm = /spiffe:\/\/(\w+)/.exec(subjectAltName!)![1]!;
const chat = { profile: sdk.Profile.SUPPORT, participants: [sdk.visitor("v/1")], purposes: ["support"] };
// A call that used up this budget would never end.
const timeouts = { connectMs: 60_000, attemptMs: 60_000, callMs: 86_400_000 };

/** Issues a certificate for a new key, and returns the options of a client with both. */
async function issue(name: string, settings: Record<string, string> = {}) {
  const { by = "tls/ca", realm = ownRealm, usage = "clientAuth", dates = "-days 1" } = settings;
  const leaf = `subjectAltName=URI:spiffe://${realm}/tenant/*/role/platform\nextendedKeyUsage=${usage}`;
  const authority = "[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\npolicy=any\n[any]\n";
  await writeFile(file("extensions"), settings.extensions ?? leaf);
  await writeFile(file("config"), `[ca]\ndefault_ca=own\n${authority}`);
  await writeFile(file("index"), "");
  const signer = `-cert ${by}.pem -keyfile ${by}.key -md sha256 -preserveDN`;
  for (const command of [
    `req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -subj /CN=${name} -out csr`,
    `ca -batch -notext -config config ${signer} -extfile extensions ${dates} -in csr -out ${name}.pem`,
  ]) {
    await run("openssl", command.split(" "), { cwd: cluster.dir });
  }
  const certificate = { cert: { path: file(`${name}.pem`) }, key: { path: file(`${name}.key`) } };
  return { ...context, certificate, tenant: "acme", timeouts };
}

/** Forwards connections to the node, except while `isDown`. */
async function relay(t: TestContext) {
  const [host, port] = context.endpoints[0]!.split(":");
  const sockets: Socket[] = [];
  const cut = () => sockets.splice(0).forEach((socket) => socket.destroy());
  const state = { address: "", isDown: false, connections: 0, cut };
  const server = createServer((socket) => {
    state.connections++;
    if (state.isDown) return void socket.destroy();
    const node = connect(Number(port), host);
    sockets.push(...[socket, node].map((side) => side.on("error", () => undefined)));
    socket.pipe(node).pipe(socket);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => {
    cut();
    server.close();
  });
  state.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return state;
}

async function assertRefused(call: Promise<unknown>, name: string, reason: string) {
  const error = await failure(call);
  assert.deepEqual(
    [error.code, error.reason, error.outcome, error.retryable],
    ["UNAUTHENTICATED", reason, "no_effect", false],
  );
  assert.ok(error.description.startsWith(`the node refused the client certificate ${file(name)}.pem: `));
}

test("a refused certificate is reported with its reason, also if another node has failed", async (t) => {
  const failed = Object.assign(await relay(t), { isDown: true });
  for (const [settings, reason] of [
    [{ realm: "0".repeat(32) }, "CERTIFICATE_IDENTITY"],
    [{ usage: "serverAuth" }, "CERTIFICATE_UNUSABLE"],
    [{ dates: "-startdate 20010101000000Z -enddate 20020101000000Z" }, "CERTIFICATE_EXPIRED"],
    [{ dates: "-startdate 20900101000000Z -enddate 20910101000000Z" }, "CERTIFICATE_NOT_YET_VALID"],
  ] as const) {
    const endpoints = [failed.address, ...context.endpoints];
    await assertRefused(sdk.connect({ ...(await issue("own", settings)), endpoints }), "own", reason);
  }
});

test("a certificate is untrusted until its intermediate is appended", async () => {
  await issue("intermediate", { extensions: "basicConstraints=critical,CA:TRUE" });
  const options = await issue("own", { by: "intermediate" });
  await assertRefused(sdk.connect(options), "own", "CERTIFICATE_UNTRUSTED");
  await appendFile(file("own.pem"), await readFile(file("intermediate.pem")));
  const client = await sdk.connect(options);
  await client.chat.create(chat).finally(() => client.close());
});

test("a revoked key fails the calls and tails of a client that reconnects", async (t) => {
  const [options, node] = [await issue("stolen"), await relay(t)];
  const client = await sdk.connect({ ...options, endpoints: [node.address] });
  t.after(() => client.close());
  const { id } = await client.chat.create(chat);
  node.cut();
  await cluster.eunoe("cluster", "revoke", "--certificate", file("stolen.pem"));
  const isAccepted = () => sdk.connect(options).then((other) => (other.close(), true), () => false);
  for (let n = 0; n < 600 && (await isAccepted()); n++) await sleep(100);
  node.connections = 0;
  await assertRefused(client.chat.create(chat), "stolen", "KEY_REVOKED");
  assert.ok(node.connections <= 7);
  const start = { case: "afterSeq", value: 0n } as const;
  const tail = client.chat.tail({ conversation: sdk.byId(id), purpose: "support", start });
  await assertRefused(tail.then(collect), "stolen", "KEY_REVOKED");
});

test("an outage is retried for longer than a refusal, and is reported as an outage", async (t) => {
  const node = await relay(t);
  const options = { ...context, endpoints: [node.address], tenant: "acme" };
  const patient = await sdk.connect({ ...options, timeouts });
  t.after(() => patient.close());
  Object.assign(node, { isDown: true, connections: 0 }).cut();
  const created = patient.chat.create(chat);
  while (node.connections <= 7) await Promise.race([created, sleep(50)]);
  const error = await failure(sdk.connect({ ...options, timeouts }));
  assert.deepEqual([error.code, error.reason, error.retryable], ["UNAVAILABLE", "CONNECT_FAILED", true]);
  node.isDown = false;
  await created;
});

test("an intermediate can be the only trusted authority", async (t) => {
  const authority = { extensions: "basicConstraints=critical,CA:TRUE" };
  for (const name of ["issuing", "sibling"]) await issue(name, authority);
  await issue("front", { by: "issuing", extensions: "subjectAltName=DNS:localhost\nextendedKeyUsage=serverAuth" });
  const [cert, key] = await Promise.all([readFile(file("front.pem")), readFile(file("front.key"))]);
  const server = createSecureServer({ cert, key }, (_, response) => response.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const trusting = (name: string) => sdk.connect({ endpoints, ca: { path: file(name) }, token: "t", tenant: "acme" });
  (await trusting("issuing.pem")).close();
  assert.equal((await failure(trusting("sibling.pem"))).reason, "CONNECT_FAILED");
});
