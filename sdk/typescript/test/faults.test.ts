// Answers that a healthy cluster does not give, from a scripted gRPC server on loopback.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { create, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError, type ConnectRouter } from "@connectrpc/connect";

import { Pool } from "../src/calls/pool.js";
import { resolveTimeouts } from "../src/calls/settings.js";
import { only } from "../src/calls/stream.js";
import { createClient } from "../src/client.js";
import * as sdk from "../src/common.js";
import { ErrorInfoSchema, RetryInfoSchema } from "../src/generated/details_pb.js";
import { ClusterService } from "../src/generated/eunoe/cluster/v1/cluster_pb.js";
import { collect, failure } from "./cluster.js";
import { serve } from "./scripted.js";

const { method } = sdk.ChatService;
const message = {
  conversationId: "ab".repeat(16),
  author: sdk.agent("a"),
  parts: [sdk.text("hi")],
  purpose: "p",
};

async function scripted(t: TestContext, routes: (router: ConnectRouter) => void, timeouts = resolveTimeouts()) {
  return createClient(new Pool([await serve(t, routes)], "acme", timeouts, undefined));
}

function details(reason: string, outcome: string, more: Record<string, string> = {}) {
  const info = create(ErrorInfoSchema, { reason, domain: "eunoe", metadata: { outcome, ...more } });
  const value = toBinary(ErrorInfoSchema, info);
  return [{ type: "google.rpc.ErrorInfo", typeUrl: "type.googleapis.com/google.rpc.ErrorInfo", value }];
}

function refusal(code: Code, reason: string, outcome = "no_effect") {
  return Object.assign(new ConnectError("refused", code), { details: details(reason, outcome) });
}

function raise(error: Error): never {
  throw error;
}

test("an unknown outcome survives later attempts, which use the request id in the error", async (t) => {
  for (const last of ["no_effect", "partial"]) {
    const ids: (string | undefined)[] = [];
    const { chat } = await scripted(t, (router) =>
      router.rpc(method.appendMessage, (request) => {
        if (ids.push(request.message?.requestId) === 1)
          throw new ConnectError("GET /?name=jane", Code.Unknown);
        throw refusal(Code.FailedPrecondition, "CONVERSATION_CLOSED", last);
      }),
    );
    const error = await failure(chat.append(message));
    assert.deepEqual([error.reason, error.outcome], ["CONVERSATION_CLOSED", "unknown"]);
    assert.match(error.requestId ?? "", /^[0-9a-f]{32}$/);
    assert.deepEqual(ids, [error.requestId, error.requestId]);
  }
});

test("a call whose error forbids a retry is sent once", async (t) => {
  let calls = 0;
  const { chat } = await scripted(t, (router) =>
    router.rpc(method.appendMessage, () => {
      calls++;
      const final = details("NO_QUORUM", "no_effect", { retry: "never" });
      throw Object.assign(new ConnectError("refused", Code.Unavailable), { details: final });
    }),
  );
  const error = await failure(chat.append(message));
  assert.deepEqual([error.reason, error.retryable, calls], ["NO_QUORUM", false, 1]);
});

test("drafts stay with one node, also after DRAFT_RATE", async (t) => {
  const calls = [0, 0, 0];
  const node = (at: number) =>
    serve(t, (router) =>
      router.rpc(method.sendDraft, () => (++calls[at]! > 2 ? raise(refusal(Code.ResourceExhausted, "DRAFT_RATE")) : {})),
    );
  const { chat } = createClient(new Pool(await Promise.all([0, 1, 2].map(node)), "acme", resolveTimeouts(), undefined));
  for (const number of [1n, 2n]) await chat.sendDraft({ message, number });
  for (const number of [3n, 4n]) assert.equal((await failure(chat.sendDraft({ message, number }))).reason, "DRAFT_RATE");
  assert.deepEqual(calls.toSorted(), [0, 0, 4]);
});

test("a batch resends only what is not stored, and remembers what may be", async (t) => {
  const sent: string[][] = [];
  const error = (code: Code, reason: string, outcome: string) =>
    ({ result: { case: "error", value: { code, details: details(reason, outcome) } } }) as const;
  const closed = error(Code.FailedPrecondition, "CONVERSATION_CLOSED", "no_effect");
  const answers = [
    [
      { result: { case: "ack", value: { seq: 1n } } } as const,
      error(Code.Unavailable, "NO_QUORUM", "unknown"),
      closed,
    ],
    [closed, closed],
  ];
  const { chat } = await scripted(t, (router) =>
    router.rpc(method.appendMessages, ({ messages }) => {
      sent.push(messages.map(({ requestId }) => requestId));
      return { results: answers.shift() };
    }),
  );
  const results = await chat.appendMany(["a", "b", "c"].map((requestId) => ({ ...message, requestId })));
  assert.deepEqual(sent, [
    ["a", "b", "c"],
    ["b", "c"],
  ]);
  const outcomes = results.map((result) => (result instanceof sdk.EunoeError ? result.outcome : result.seq));
  assert.deepEqual(outcomes, [1n, "unknown", "no_effect"]);
});

test("a call that is not idempotent is not repeated after an unknown outcome", async (t) => {
  let calls = 0;
  const { cluster } = await scripted(t, (router) =>
    router.rpc(ClusterService.method.transferLeader, () =>
      raise(++calls === 1 ? refusal(Code.Unavailable, "STOPPING") : new ConnectError("jane", Code.Unknown)),
    ),
  );
  const error = await failure(cluster.transferLeader({}));
  assert.deepEqual([calls, error.outcome], [2, "unknown"]);
  assert.doesNotMatch(error.message, /jane/);
});

test("a refusal is retried if the node names a delay", async (t) => {
  let edit = 0;
  const conflict = refusal(Code.Aborted, "EDIT_OVERTAKEN");
  const value = toBinary(RetryInfoSchema, create(RetryInfoSchema, { retryDelay: { nanos: 50_000_000 } }));
  conflict.details.push({ type: "google.rpc.RetryInfo", value });
  const { chat } = await scripted(t, (router) =>
    router.rpc(method.editMessage, () => (++edit === 1 ? raise(conflict) : { edit })),
  );
  assert.equal((await chat.editMessage({})).edit, 2);
});

test("an overloaded node is asked ever less often", async (t) => {
  let calls = 0;
  const overloaded = refusal(Code.ResourceExhausted, "OVERLOADED");
  const value = toBinary(RetryInfoSchema, create(RetryInfoSchema, { retryDelay: { nanos: 1_000_000 } }));
  overloaded.details.push({ type: "google.rpc.RetryInfo", value });
  const routes = (router: ConnectRouter) =>
    router.rpc(method.editMessage, () => {
      calls += 1;
      throw overloaded;
    });
  const { chat } = await scripted(t, routes, resolveTimeouts({ callMs: 1_000 }));
  assert.equal((await failure(chat.editMessage({}))).reason, "OVERLOADED");
  // The delays start at 20 ms and double, so only five fit.
  assert.ok(calls <= 6, `${calls} calls`);
});

test("a tail drops repeats, and resumes after a gap, an early end and a change of policy", async (t) => {
  const streams = [[1, 1, 3], [2], [3], []];
  const starts: unknown[] = [];
  const { chat } = await scripted(t, (router) =>
    router.rpc(method.tailConversation, async function* ({ start }) {
      starts.push(start.value);
      for (const seq of await Promise.resolve(streams.shift()!)) {
        yield { event: { case: "message", value: { seq: BigInt(seq) } } as const, position: `p${seq}` };
      }
      if (streams.length === 1) throw refusal(Code.Aborted, "POLICY_CHANGED");
      if (streams.length === 0)
        yield {
          event: { case: "closed", value: create(sdk.ConversationClosedSchema) } as const,
          position: "end",
        };
    }),
  );
  const events = await collect(await chat.tail({ start: { case: "afterSeq", value: 0n } }));
  assert.deepEqual(
    events.map(({ position }) => position),
    ["p1", "p2", "p3", "end"],
  );
  assert.deepEqual(starts, [0n, "p1", "p2", "p3"]);
});

test("an export that ends without its summary fails, and is not restarted", async (t) => {
  let calls = 0;
  const { subjects } = await scripted(t, (router) =>
    router.rpc(sdk.SubjectService.method.exportSubject, async function* () {
      yield await Promise.resolve({ item: { case: "header", value: {} } as const });
      if (++calls === 2) throw refusal(Code.Unavailable, "STOPPING");
    }),
  );
  for (const reason of ["INTERRUPTED", "STOPPING"]) {
    assert.equal((await failure(collect(subjects.exportSubject({ subject: "s" })))).reason, reason);
  }
  assert.equal(calls, 2);
});

test("calls that name a conversation follow the hint of its shard, and only a hint sets it", async (t) => {
  const served: string[] = [];
  const node = (name: string, leader?: string) =>
    serve(t, (router) => {
      const answer = <T>(response: T): T => {
        served.push(name);
        return response;
      };
      router.rpc(method.appendMessage, (_, { responseHeader }) => {
        if (leader !== undefined) responseHeader.set("eunoe-leader", leader);
        return answer({ ack: {} });
      });
      router.rpc(method.listMessages, () => answer({}));
      router.rpc(method.getConversation, () => answer({}));
      router.rpc(method.typing, () => answer({}));
      router.rpc(method.tailConversation, () => only(answer({ event: { case: "closed", value: {} } } as const)));
      router.rpc(method.getAttachment, () => only(answer({})));
      router.rpc(method.putAttachment, async (requests) => {
        await collect(requests);
        return answer({});
      });
    });
  const leader = await node("leader");
  const links = [leader, await node("follower", leader.address)];
  const { chat } = createClient(new Pool(links, "acme", resolveTimeouts(), undefined));
  const conversationId = "ab".padEnd(32, "0");
  const conversation = { name: { case: "id", value: conversationId } } as const;
  await chat.getConversation({ conversation });
  await chat.getConversation({ conversation });
  assert.deepEqual(served.sort(), ["follower", "leader"]);
  await chat.append(message);
  for (const call of [
    () => chat.append({ ...message, conversationId }),
    () => chat.listMessages({ conversation }),
    () => chat.getConversation({ conversation }),
    () => chat.typing({ conversationId }),
    async () => collect(await chat.tail({ conversation, start: { case: "afterSeq", value: 0n } })),
    () => collect(chat.download({ conversation })),
    () => chat.upload({ conversationId }, new Uint8Array(1)),
  ]) {
    served.length = 0;
    await call();
    await call();
    assert.deepEqual(served, ["leader", "leader"], call.toString());
  }
});

test("the calls that move replicas are repeated after an unknown outcome", async (t) => {
  let calls = 0;
  const second = () => (++calls % 2 === 1 ? raise(refusal(Code.Unavailable, "NO_QUORUM", "unknown")) : {});
  const { cluster } = await scripted(t, (router) =>
    router.service(ClusterService, { setReplicas: second, moveReplica: second, drainReplicas: second }),
  );
  await cluster.setReplicas({ replicas: 3 });
  await cluster.moveReplica({ group: 1, fromNodeId: 1n, toNodeId: 4n });
  await cluster.drainReplicas({ nodeId: 1n });
  assert.equal(calls, 6);
});
