// A view whose refusal ends, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";

import { failure } from "./cluster.js";
import { mount } from "./mounted.js";
import { agent, asVisitor, cluster, connectPage, emptyView, purpose, tenant, texts, tokenOf, watch } from "./shop.js";

const eunoe = (...words: string[]) => cluster.eunoe(...words, "--tenant", tenant);

/** Each blocks a person, and returns the command that ends the block. */
const blocks = {
  async "a restriction"(subject: string) {
    await eunoe("subject", "restrict", subject);
    return ["subject", "lift", subject, "--informed"];
  },
  async "an erasure"(subject: string) {
    const output = await eunoe("subject", "erase", subject, "--hold", "600");
    return ["erasure", "cancel", /[0-9a-f]{32}/.exec(output)![0]];
  },
};

for (const [name, block] of Object.entries(blocks)) {
  test(`the views of a visitor and an agent return after ${name} is undone, and a loop does not`, async () => {
    const subject = `v/${name}`;
    const chat = await asVisitor(subject);
    await chat.send("Hi");
    const desk = await agent.conversation({ purpose, id: chat.id });
    desk.on("error", () => undefined);
    const page = mount(await connectPage(tokenOf(subject)), { purpose, id: chat.id });
    const views = [watch(chat), watch(desk)];
    for (const until of [...views, page.until]) await until(({ messages }) => messages.length === 1);
    const loop = chat.follow();
    await loop.next();
    const ended = failure(loop.next());

    const undo = await block(subject);
    for (const until of views) assert.deepEqual(await until(({ state }) => state === "gone"), emptyView("gone"));
    await page.until(({ error }) => error !== undefined);
    assert.equal((await ended).retryable, false);

    await eunoe(...undo);
    for (const until of [...views, page.until]) await until(({ state }) => state === "open");
    await chat.send("Again");
    for (const until of [...views, page.until]) {
      assert.deepEqual(texts((await until(({ messages }) => messages.length === 2)).messages), ["Hi", "Again"]);
    }
    assert.deepEqual([page.get().error, page.get().connection], [undefined, "connected"]);
  });
}
