// When a view's drafts and typing end, on a clock that the test moves and with a scripted node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { create, toBinary } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";

import { Pool } from "../src/calls/pool.js";
import { resolveTimeouts } from "../src/calls/settings.js";
import { createClient } from "../src/client.js";
import * as sdk from "../src/common.js";
import { Activity } from "../src/conversation/activity.js";
import type { PlainDraft } from "../src/conversation/plain.js";
import { ErrorInfoSchema } from "../src/generated/details_pb.js";
import { mount } from "./mounted.js";
import { serve } from "./scripted.js";

const author = { subject: "bot/1", kind: "bot" } as const;
const draft = (text: string): PlainDraft => ({ id: "1", author, ...author, text, private: false });

test("a draft ends after ten seconds without another, and typing after six", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const shown: number[][] = [];
  const activity = new Activity("v/1", () => shown.push([activity.drafts.length, activity.typing.length]));
  activity.onDraft(draft("Hi"), 1n);
  t.mock.timers.tick(9_999);
  const { drafts } = activity;
  activity.onDraft(draft("Hi"), 2n);
  assert.equal(activity.drafts, drafts);
  activity.onTyping({ subject: "agent/1", kind: "agent" }, true);
  t.mock.timers.tick(9_999);
  assert.deepEqual(shown, [[1, 0]]);
  t.mock.timers.tick(1);
  assert.deepEqual(shown, [[1, 0], [0, 0]]);
});

test("a late draft does not undo an empty one", () => {
  const activity = new Activity("v/1", () => undefined);
  activity.onDraft(draft(""), 2n);
  activity.onDraft(draft("Hi"), 1n);
  assert.deepEqual(activity.drafts, []);
});

for (const reason of ["ERASED_MEANWHILE", "POLICY_CHANGED"]) {
  test(`a draft ends with a tail that fails with ${reason}, although no node resumes it`, async (t) => {
    const fence = new AbortController();
    const info = toBinary(ErrorInfoSchema, create(ErrorInfoSchema, { domain: "eunoe", reason }));
    const error = { code: Code.Aborted, details: [{ typeUrl: "/google.rpc.ErrorInfo", value: info }] };
    const conversation = { id: "ab", state: sdk.ConversationState.OPEN, contentState: sdk.ContentState.OK };
    const link = await serve(t, (router) =>
      router.service(sdk.ChatService, {
        getConversation: () => ({ conversation }),
        listMessages: () => ({}),
        async *tailConversations(_, { signal }) {
          if (!fence.signal.aborted) {
            const event = { case: "draft", value: { messageId: "1", number: 1n, text: "Hi" } } as const;
            yield { events: [{ id: 1n, outcome: { case: "tail", value: { event } } }] };
            await once(fence.signal, "abort");
            yield { events: [{ id: 1n, outcome: { case: "error", value: error } }] };
          }
          await once(signal, "abort");
        },
      }),
    );
    const client = createClient(new Pool([link], "shop", resolveTimeouts({}), undefined));
    t.after(() => client.close());
    const page = mount(client, { purpose: "support", id: "ab" });
    await page.until(({ drafts }) => drafts.length === 1);
    fence.abort();
    assert.deepEqual((await page.until(({ connection }) => connection !== "connected")).drafts, []);
  });
}
