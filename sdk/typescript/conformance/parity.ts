// Performs the steps of sdk/conformance/parity_scenarios.py. Arguments: the context file and the tenant.
import { createInterface } from "node:readline";

import { CONVERSATION_KEYS } from "../src/conversation/open.js";
import * as sdk from "../src/node.js";

/** The arguments of all operations. Each reads only its own. */
interface Arguments {
  author?: { subject: string; kind: "visitor" | "agent" | "bot" };
  consent?: string[];
  method: sdk.Consent["method"];
  files?: { name: string; contentType: string; text: string }[];
  chunks: string[];
  parentId?: string;
  conversation: string;
  messageId: string;
  name: string;
  value: string;
  text: string;
  seq: number;
  reason: string;
  purpose: string;
  subject: string;
}

const PURPOSE = "support";

const [path, tenant = ""] = process.argv.slice(2);
const client = await sdk.connect({ ...(await sdk.readContext({ path })), tenant });
const changes = client.changes({ purpose: PURPOSE, positions: new Map(), history: true });
let chat: sdk.OpenConversation | undefined;
let view: sdk.ConversationView | undefined;

function opened(): sdk.OpenConversation {
  if (chat === undefined) throw new Error("no conversation is open");
  return chat;
}

function participant({ author }: Arguments): sdk.Participant | undefined {
  return author && sdk[author.kind](author.subject);
}

function named({ conversation, messageId }: Arguments) {
  const message = { case: "messageId", value: messageId } as const;
  return { conversation: sdk.byId(conversation), message, purpose: PURPOSE };
}

/** These adapt an operation's arguments or result. Any other operation is called by its name. */
const ADAPTERS: Record<string, (given: Arguments) => unknown> = {
  members() {
    const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(chat)).filter((it) => it !== "constructor");
    return { conversation: [...Object.keys(opened()), ...methods], options: CONVERSATION_KEYS };
  },
  async conversation(given) {
    const { consent: purposes, method, ...rest } = given;
    const consent = purposes && { purposes, method };
    chat = await client.conversation({ ...rest, consent, author: participant(given) });
    return { id: chat.id };
  },
  send(given) {
    const files = given.files?.map((it) => new File([it.text], it.name, { type: it.contentType }));
    return opened().send({ ...given, files });
  },
  annotate: ({ messageId, name, value }) => opened().annotate(messageId, { name, value }),
  streamAnswer: ({ chunks, parentId }) => opened().streamAnswer(chunks, { parentId }),
  thread: ({ messageId }) => opened().thread(messageId),
  async download({ seq }) {
    const attachment = (await opened().history())[seq - 1]?.attachments?.[0];
    return attachment && (await opened().download(attachment)).text();
  },
  on: () =>
    new Promise((resolve) => {
      opened().on("view", (shown) => {
        view = shown;
        if (shown.state !== "loading") resolve(shown);
      });
    }),
  async loadOlder() {
    await opened().loadOlder();
    return view;
  },
  changes: async () => (await changes.next()).value,
  async edit(given) {
    await client.chat.editMessage({ ...named(given), author: participant(given), parts: [sdk.text(given.text)] });
  },
  async redact(given) {
    const reason = sdk.RedactionReason[given.reason.toUpperCase() as keyof typeof sdk.RedactionReason];
    await client.chat.redactMessage({ ...named(given), reason });
  },
  async getMessage(given) {
    const { message } = await client.chat.getMessage(named(given));
    return message && sdk.plainMessage(message);
  },
  async withdrawConsent({ subject, purpose }) {
    await client.consents.withdrawConsent({ subject, purpose });
  },
};

function byName(op: string, given: Arguments): unknown {
  const owner = [chat, client].find((it) => it !== undefined && op in it);
  if (owner === undefined) throw new Error(`the SDK has no operation ${op}`);
  const member: unknown = Reflect.get(owner, op);
  if (typeof member !== "function") return member;
  return Reflect.apply(member, owner, Object.keys(given).length > 0 ? [given] : []);
}

async function perform(op: string, given: Arguments): Promise<unknown> {
  try {
    const result = await (ADAPTERS[op] ?? byName.bind(undefined, op))(given);
    if (!(result instanceof Object && Symbol.asyncIterator in result)) return result;
    const items = [];
    for await (const item of result as AsyncIterable<unknown>) items.push(item);
    return items;
  } catch (error) {
    if (!(error instanceof sdk.EunoeError)) throw error;
    const { code, reason, outcome } = error;
    return { error: { code, reason, outcome } };
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const step = JSON.parse(line) as { id: number; op: string; arguments: Arguments };
  console.log(JSON.stringify({ id: step.id, ok: { result: await perform(step.op, step.arguments) } }));
}
client.close();
