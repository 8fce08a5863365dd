// When a view's drafts and typing end, on a clock that the test moves.
import assert from "node:assert/strict";
import { test } from "node:test";

import { Activity } from "../src/conversation/activity.js";
import type { PlainDraft } from "../src/conversation/plain.js";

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
