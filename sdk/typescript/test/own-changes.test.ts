// A person edits and deletes their own messages, against a real node.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import { failure } from "./cluster.js";
import { isSettled, mount } from "./mounted.js";
import { agent, asVisitor, cluster, connectPage, purpose, tenant, texts, tokenOf } from "./shop.js";

const policy = join(cluster.dir, "policy.toml");
await writeFile(policy, (await readFile(policy, "utf8")).replace("[tokens]", "$&\nown_changes = true"));
await cluster.eunoe("policy", "apply", policy, "--tenant", tenant);

test("an author edits and deletes their message, and nobody else's", async () => {
  const chat = await asVisitor("v/1");
  const { id } = await chat.send("Helo");
  const [shown] = await chat.history();
  const ack = await chat.edit(shown!, "Hello");
  assert.deepEqual([ack.id, ack.seq, ack.edits], [id, 1, 1]);
  const stale = await failure(chat.edit(shown!, "Hullo"));
  assert.deepEqual([stale.reason, stale.retryable], ["EDITS_DIFFER", false]);
  assert.equal((await chat.edit(id, "Hello!")).edits, 2);
  const answer = await (await agent.conversation({ purpose, id: chat.id })).send("Hi");
  assert.equal((await failure(chat.redact(answer.id))).reason, "NOT_THE_AUTHOR");
  assert.deepEqual(texts(await chat.history()), ["Hello!", "Hi"]);
  await chat.redact(id);
  const [deleted] = await chat.history();
  assert.deepEqual([deleted?.text, deleted?.redaction?.reason], ["", "withdrawn"]);
});

test("the hook does not overwrite an edit that it has not shown", async () => {
  const otherTab = await asVisitor("v/2");
  const { id } = await otherTab.send("First");
  let overtakes = true;
  const client = await connectPage(tokenOf("v/2"), async (method, pass) => {
    if (method === "EditMessage" && overtakes) await otherTab.edit(id, "Second");
    return pass();
  });
  const page = mount(client, { purpose, id: otherTab.id });
  const { edit, redact } = await page.until(isSettled);
  assert.equal((await failure(edit(id, "Stale"))).reason, "EDITS_DIFFER");
  overtakes = false;
  await page.until(({ messages }) => messages[0]?.text === "Second");
  await edit(id, "Third");
  await page.until(({ messages }) => messages[0]?.text === "Third");
  await redact(id);
  await page.until(({ messages }) => messages[0]?.state === "redacted");
});
