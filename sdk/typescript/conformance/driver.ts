// The TypeScript driver of the conformance scenario. See sdk/conformance/README.md.
import { createWriteStream, openAsBlob } from "node:fs";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";

import * as sdk from "../src/node.js";

/** The fields of all commands. Each operation reads only its own. */
interface Command {
  id: number;
  op: keyof typeof OPERATIONS | "connect";
  client: string;
  endpoints: string[];
  server_name: string;
  tenant: string;
  ca: string;
  cert?: string;
  key?: string;
  token?: string;
  call_timeout_ms: number;
  external_ref: string;
  visitor: string;
  conversation_id: string;
  author: string;
  kind: "VISITOR" | "AGENT";
  text: string;
  private: boolean;
  request_id?: string;
  attachment_id?: string;
  page_size: number;
  backward: boolean;
  after_seq?: number;
  position?: string;
  path: string;
  query: string;
  subject: string;
  erasure_id: string;
  ticket: string;
}

type Operation = (
  client: sdk.Client,
  command: Command,
  emit: (item: object) => void,
) => Promise<object | void>;

const purpose = "support";
const clients = new Map<string, sdk.Client>();

const OPERATIONS = {
  async create({ chat }, command) {
    const { conversation, created } = await chat.createConversation({
      profile: sdk.Profile.SUPPORT,
      externalRef: command.external_ref,
      participants: [sdk.visitor(command.visitor)],
      purposes: [purpose],
    });
    return { conversation_id: conversation?.id, created };
  },
  async append({ chat }, command) {
    const id = command.attachment_id;
    const files = id
      ? [sdk.attachment({ id, name: "file.bin", contentType: "application/octet-stream" })]
      : [];
    const { seq, replayed, position } = await chat.append({
      conversationId: command.conversation_id,
      requestId: command.request_id,
      author: { subject: command.author, kind: sdk.ParticipantKind[command.kind] },
      parts: [sdk.text(command.text), ...files],
      private: command.private,
      purpose,
    });
    return { seq: Number(seq), replayed, position };
  },
  async close({ chat }, command) {
    await chat.closeConversation(named(command));
  },
  async list({ chat }, command, emit) {
    const order = command.backward ? sdk.Order.BACKWARD : sdk.Order.FORWARD;
    const request = { ...named(command), pageSize: command.page_size, order };
    for await (const message of chat.messages(request)) emit(describe(message));
  },
  async tail({ chat }, command, emit) {
    const start =
      command.position === undefined
        ? ({ case: "afterSeq", value: BigInt(command.after_seq ?? 0) } as const)
        : ({ case: "position", value: command.position } as const);
    for await (const { event, position } of await chat.tail({ ...named(command), start })) {
      const hasMessage = event.case === "message" || event.case === "edited" || event.case === "redacted";
      emit({ event: event.case, position, message: hasMessage ? describe(event.value) : undefined });
    }
  },
  async upload({ chat }, command) {
    const header = { conversationId: command.conversation_id, author: sdk.visitor(command.author), purpose };
    return { attachment_id: await chat.upload(header, await openAsBlob(command.path)) };
  },
  async download({ chat }, command) {
    const chunks = chat.download({ ...named(command), attachmentId: command.attachment_id });
    await pipeline(chunks, createWriteStream(command.path));
  },
  async inbox({ desk }, command, emit) {
    for await (const { conversation, preview } of desk.inbox({
      filter: { purpose },
      pageSize: command.page_size,
    })) {
      emit({ conversation_id: conversation?.id, preview });
    }
  },
  async search({ desk }, { query, page_size: pageSize }, emit) {
    for await (const { message } of desk.search({ query, purpose, pageSize })) {
      if (message) emit(describe(message));
    }
  },
  async export({ subjects }, { subject }, emit) {
    for await (const { item } of subjects.exportSubject({ subject })) {
      if (item.case === "message") emit(describe(item.value));
    }
  },
  async erase({ erasures }, command) {
    const { erasure, ticket } = await erasures.request({
      target: { case: "subject", value: command.subject },
      reason: sdk.ErasureReason.SUBJECT_REQUEST,
      urgent: true,
    });
    return { erasure_id: erasure.id, state: sdk.ErasureState[erasure.state], ticket };
  },
  async receipt({ erasures }, { erasure_id: erasureId, ticket }) {
    const options = { signal: AbortSignal.timeout(120_000) };
    await erasures.waitFor({ erasureId, ticket }, sdk.ErasureState.DESTROYED, options);
    return { receipt: (await erasures.getReceipt({ erasureId, ticket })).receipt };
  },
} satisfies Record<string, Operation>;

function named(command: Command): { conversation: sdk.ConversationName; purpose: string } {
  return { conversation: sdk.byId(command.conversation_id), purpose };
}

function describe(message: sdk.Message): object {
  const state = sdk.ContentState[message.state];
  return { seq: Number(message.seq), text: sdk.textOf(message), private: message.private, state };
}

async function connect(command: Command): Promise<void> {
  const { endpoints, tenant, token, cert, key } = command;
  const client = await sdk.connect({
    endpoints,
    tenant,
    token,
    serverName: command.server_name,
    ca: { path: command.ca },
    certificate: cert && key ? { cert: { path: cert }, key: { path: key } } : undefined,
    timeouts: { callMs: command.call_timeout_ms },
  });
  clients.set(command.client, client);
}

async function perform(command: Command, emit: (item: object) => void): Promise<object | void> {
  if (command.op === "connect") return connect(command);
  const client = clients.get(command.client);
  if (client === undefined) throw new Error("the command names an unknown client");
  return OPERATIONS[command.op](client, command, emit);
}

async function run(command: Command): Promise<void> {
  const print = (line: object): void => console.log(JSON.stringify({ id: command.id, ...line }));
  try {
    print({ ok: (await perform(command, (item) => print({ item }))) ?? {} });
  } catch (error) {
    if (!(error instanceof sdk.EunoeError)) throw error;
    const { code, reason, outcome, field = null } = error;
    print({ error: { code, reason, outcome, field } });
  }
}

createInterface({ input: process.stdin })
  .on("line", (line) => void run(JSON.parse(line) as Command))
  .on("close", () => process.stdout.write("", () => process.exit(0)));
