// The quickstart with a stock Connect client, and none of the SDK's own code.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import { Code, ConnectError, createClient, type Interceptor } from "@connectrpc/connect";
import { compressionGzip, createConnectTransport } from "@connectrpc/connect-node";
import { parse } from "smol-toml";

import { ChatService, ContentState, ParticipantKind, Profile } from "../src/generated/eunoe/chat/v1/chat_pb.js";
import { ErasureReason, ErasureService, ErasureState } from "../src/generated/eunoe/erasure/v1/erasure_pb.js";
import { collect, startCluster } from "./cluster.js";

const cluster = await startCluster();
const baseUrl = parse(await readFile(cluster.context, "utf8")).http_url as string;
const nodeOptions = { ca: await readFile(join(cluster.dir, "tls/ca.pem")) };
const [tenant, purpose] = ["acme", "support"];
const token = (await cluster.token(tenant, "platform")).trim();
const authorize: Interceptor = (next) => (request) => {
  request.header.set("authorization", `Bearer ${token}`);
  return next(request);
};

for (const [name, options] of [
  ["JSON over HTTP/1.1", { httpVersion: "1.1", useBinaryFormat: false }],
  ["compressed protobuf over HTTP/2", { httpVersion: "2", sendCompression: compressionGzip, compressMinBytes: 0 }],
] as const) {
  test(`a Connect client runs the quickstart with ${name}`, async () => {
    const transport = createConnectTransport({ baseUrl, nodeOptions, interceptors: [authorize], ...options });
    const [chat, erasures] = [createClient(ChatService, transport), createClient(ErasureService, transport)];
    const author = { subject: `visitor/${options.httpVersion}`, kind: ParticipantKind.VISITOR };
    const settings = { profile: Profile.SUPPORT, participants: [author], purposes: [purpose] };
    const created = await chat.createConversation({ tenant, externalRef: name, ...settings });
    const conversationId = created.conversation?.id ?? "";
    const read = { tenant, purpose, conversation: { name: { case: "id", value: conversationId } } } as const;
    const text = { case: "text", value: "Guten Tag!" } as const;
    const message = { requestId: name, conversationId, author, purpose, parts: [{ content: text }] };
    assert.equal((await chat.appendMessage({ tenant, message })).ack?.seq, 1n);

    const data = randomBytes(100_000);
    async function* upload() {
      const header = { tenant, conversationId, author, purpose, size: 100_000n };
      yield await Promise.resolve({ content: { case: "header", value: header } } as const);
      yield { content: { case: "chunk", value: data } } as const;
    }
    assert.match((await chat.putAttachment(upload())).attachmentId, /^[0-9a-f]{32}$/);

    await chat.closeConversation(read);
    const events = await collect(chat.tailConversation({ ...read, start: { case: "afterSeq", value: 0n } }));
    const texts = events.flatMap(({ event }) => (event.case === "message" ? event.value.parts : []));
    assert.deepEqual(texts.map((part) => part.content.value), ["Guten Tag!"]);

    for (const refused of [() => chat.listMessages({ tenant: "other" }), () => collect(chat.tailConversation({ tenant: "other" }))]) {
      const error = ConnectError.from(await refused().catch((thrown: unknown) => thrown));
      assert.equal(error.code, Code.PermissionDenied);
      const [info] = error.details as { type: string; value: Uint8Array }[];
      assert.equal(info?.type, "google.rpc.ErrorInfo");
      assert.ok(Buffer.from(info.value).includes("TENANT"));
    }

    const target = { case: "subject", value: author.subject } as const;
    const { erasure } = await erasures.requestErasure({ tenant, target, reason: ErasureReason.SUBJECT_REQUEST, urgent: true });
    const states = await collect(erasures.watchErasure({ tenant, erasureId: erasure?.id ?? "" }));
    assert.equal(states.at(-1)?.erasure?.state, ErasureState.DESTROYED);
    assert.equal((await chat.listMessages(read)).messages[0]?.state, ContentState.ERASED);
  });
}
