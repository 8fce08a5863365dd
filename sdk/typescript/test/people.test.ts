// One client while people sign in and out, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";

import * as sdk from "../src/node.js";
import { cuttable, failure } from "./cluster.js";
import { connectPage, connectWith, emptyView, platform, purpose, sign, take, texts, tokenOf, watch } from "./shop.js";

const stored = async (id: string) => texts(await (await platform.conversation({ purpose, id })).history());
const facts = ({ code, reason, retryable, outcome }: sdk.EunoeError) => [code, reason, retryable, outcome];
const CHANGED = ["UNAUTHENTICATED", "PERSON_CHANGED", false, "no_effect"];

for (const [place, connect] of [["a page", connectPage], ["Node.js", connectWith]] as const) {
  test(`in ${place}, the next person gets their own chat, and the previous one's ends`, async () => {
    let signedIn = `${place}/anna`;
    const client = await connect(() => tokenOf(signedIn));
    const first = await client.conversation({ purpose, current: true });
    const { id } = await first.send("Anna");
    const view = watch(first);
    const errors = take(first, "error", 1);
    await view(({ messages }) => messages.length === 1);

    signedIn = `${place}/ben`;
    const second = await client.conversation({ purpose, current: true });
    assert.deepEqual(await view(() => true), emptyView("gone"));
    assert.deepEqual((await errors).map(facts), [CHANGED]);
    const calls = [
      () => first.send("Ben"),
      () => first.annotate(id, { name: "vote", value: "up" }),
      () => first.history(),
      () => first.download("0".repeat(32)),
      () => first.markRead(),
      () => first.closeConversation(),
      () => first.erase(),
    ];
    for (const call of calls) assert.deepEqual(facts(await failure(call())), CHANGED);
    await second.send("Ben");
    await watch(second)(({ messages }) => messages.length === 1);
    const late = take(first, "error", 1);
    await watch(first)(({ state }) => state === "gone");
    assert.deepEqual((await late).map(facts), [CHANGED]);
    assert.deepEqual([await stored(first.id), await stored(second.id)], [["Anna"], ["Ben"]]);

    signedIn = `${place}/anna`;
    assert.deepEqual(texts(await take(first, "message", 1)), ["Anna"]);
    assert.equal(second.connection, "stopped");
  });
}

test("a stream does not reconnect as another person", async () => {
  let signedIn = "cora";
  const network = new AbortController();
  const client = await connectPage(
    () => tokenOf(signedIn),
    (_, pass, { signal }) => cuttable(pass({ signal: AbortSignal.any([network.signal, signal!]) }), network.signal),
  );
  const chat = await client.conversation({ purpose, current: true });
  const view = watch(chat);
  const errors = take(chat, "error", 1);
  await view(({ state }) => state === "open");
  signedIn = "dan";
  network.abort();
  await view(({ state }) => state === "gone");
  assert.deepEqual((await errors).map(facts), [CHANGED]);
});

test("a retry is not sent as another person, and keeps the doubt about the first attempt", async () => {
  let signedIn = "eva";
  let attempts = 0;
  const client = await connectPage(
    () => tokenOf(signedIn),
    () => {
      attempts++;
      signedIn = "finn";
      return Promise.reject(new TypeError("offline"));
    },
  );
  const error = await failure(client.chat.create({ purposes: [purpose] }));
  assert.deepEqual([error.reason, error.outcome, attempts], ["PERSON_CHANGED", "unknown", 1]);
  assert.doesNotMatch(error.message, /eva|finn/);
});

test("every call asks for the token, and none uses an older one after a sign-out", async () => {
  let token = tokenOf("gus");
  let requests = 0;
  const client = await connectPage(
    () => token,
    (_, pass) => {
      requests++;
      return pass();
    },
  );
  await client.consents.getNotice({ notice: "chat" });
  token = "";
  assert.equal((await failure(client.consents.getNotice({ notice: "chat" }))).reason, "BAD_CONTEXT");
  assert.equal(requests, 1);
});

test("an object with an author outlasts a change of the platform's token", async () => {
  let subject = "service/1";
  const client = await connectWith(() => sign({ role: "platform", subject }));
  const chat = await client.conversation({ purpose, current: true, author: sdk.visitor("hana") });
  const view = watch(chat);
  await view(({ state }) => state === "open");
  subject = "service/2";
  await chat.send("Hi");
  assert.equal((await view(({ messages }) => messages.length === 1)).state, "open");
});

test("a cached token is kept, unless it is junk, about to expire, rejected or forgotten", async () => {
  const short = sign({ role: "subject", subject: "ida", ttlSeconds: 20 });
  const forged = `${tokenOf("ida")}AAAA`;
  const answers = ["Error", short, forged, tokenOf("ida"), tokenOf("ida"), tokenOf("jan")];
  const token = sdk.cachedToken(() => answers.shift()!);
  assert.deepEqual([await token(), await token(), await token(), await token()], ["Error", short, forged, forged]);
  const client = await connectPage(token);
  await client.consents.getNotice({ notice: "chat" });
  await client.consents.getNotice({ notice: "chat" });
  assert.equal(answers.length, 2);
  const next = answers[1];
  token.forget();
  const asking = token();
  token.forget();
  assert.equal(await asking, next);
});
