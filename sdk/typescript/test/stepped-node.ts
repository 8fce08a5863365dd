// A node in memory with one conversation, which stores, answers and reports only when a test says so.
import { create, type DescMessage, type MessageInitShape } from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";

import type { Link } from "../src/calls/pool.js";
import * as sdk from "../src/common.js";
import { interrupted } from "../src/error.js";

export const CHAT = "ab".repeat(16);

interface Append {
  input: sdk.MessageInput;
  stored?: sdk.Message;
  resolve: (response: object) => void;
  reject: (error: Error) => void;
}

interface Stream {
  /** The last message that it has reported. */
  seq: number;
  /** The last message that it may report. */
  limit: number;
  isBroken: boolean;
  wake: () => void;
}

export class SteppedNode {
  readonly messages: sdk.Message[] = [];
  readonly #byRequestId = new Map<string, sdk.Message>();
  readonly #appends: Append[] = [];
  readonly #reads: (() => void)[] = [];
  #stream: Stream | undefined;

  get link(): Link {
    const transport = {
      unary: async (method: { name: string; output: DescMessage }, _: unknown, __: unknown, ___: unknown, request: never) => {
        const response = await (method.name === "AppendMessage" ? this.#append(request) : this.#read(method.name, request));
        return { header: new Headers(), message: create(method.output, response as MessageInitShape<DescMessage>) };
      },
      stream: (_: unknown, signal: AbortSignal, __: unknown, ___: unknown, requests: never) =>
        Promise.resolve({ message: this.#tail(requests, signal) }),
    };
    return { address: "node:1", streamsRequests: false, open: () => Promise.resolve(transport as unknown as Transport) };
  }

  write(author: sdk.Participant, parts: sdk.Part[]) {
    const seq = BigInt(this.messages.length + 1);
    const message = create(sdk.MessageSchema, { id: `m${seq}`, seq, time: {}, author, parts, state: sdk.ContentState.OK });
    this.messages.push(message);
    return message;
  }

  /** Stores every message that has arrived. */
  store() {
    for (const append of this.#appends) {
      const { requestId, parts } = append.input;
      append.stored = this.#byRequestId.get(requestId) ?? this.write(sdk.visitor("v"), parts);
      this.#byRequestId.set(requestId, append.stored);
    }
  }

  ack() {
    this.store();
    for (const { stored, resolve } of this.#appends.splice(0)) resolve({ ack: { messageId: stored!.id, seq: stored!.seq, time: {} } });
  }

  /** Loses the acks of the stored messages, and the requests of the others. */
  loseAppends() {
    for (const { reject } of this.#appends.splice(0)) reject(interrupted("the connection failed"));
  }

  /** Delivers the answers to reads, each as it was when its request arrived. */
  answer() {
    for (const deliver of this.#reads.splice(0)) deliver();
  }

  report(count: number) {
    if (this.#stream === undefined) return;
    this.#stream.limit = Math.min(this.#stream.limit + count, this.messages.length);
    this.#stream.wake();
  }

  breakStream() {
    if (this.#stream === undefined) return;
    this.#stream.isBroken = true;
    this.#stream.wake();
  }

  #append({ message }: sdk.AppendMessageRequest) {
    return new Promise<object>((resolve, reject) => this.#appends.push({ input: message!, resolve, reject }));
  }

  async #read(method: string, request: never) {
    const response = this.#respond(method, request);
    await new Promise<void>((resolve) => this.#reads.push(resolve));
    if (response) return response;
    throw new sdk.EunoeError({ code: "NOT_FOUND", reason: "NOT_FOUND", description: "no such message", fromNode: true });
  }

  #respond(method: string, request: unknown) {
    const headSeq = BigInt(this.messages.length);
    if (method === "GetConversation") {
      return { conversation: { id: CHAT, state: sdk.ConversationState.OPEN, contentState: sdk.ContentState.OK, headSeq } };
    }
    if (method === "GetMessage") {
      const requestId = String((request as sdk.GetMessageRequest).message.value);
      const message = this.#byRequestId.get(requestId);
      return message && { message };
    }
    const { order, start } = request as sdk.ListMessagesRequest;
    const isBackward = order === sdk.Order.BACKWARD;
    return { headSeq, messages: isBackward ? this.messages.toReversed() : this.messages.slice(Number(start.value) - 1) };
  }

  async *#tail(requests: AsyncIterable<sdk.TailConversationsRequest>, signal: AbortSignal) {
    const subscriptions = [];
    for await (const { subscribe } of requests) subscriptions.push(...subscribe);
    if (signal.aborted) return;
    const { id, tail } = subscriptions[0]!;
    const seq = tail?.start?.case === "position" ? Number(tail.start.value) : this.messages.length;
    const stream: Stream = { seq, limit: seq, isBroken: false, wake: () => {} };
    this.#stream = stream;
    const response = (event: MessageInitShape<typeof sdk.TailConversationResponseSchema>["event"]) =>
      create(sdk.TailConversationsResponseSchema, {
        events: [{ id, outcome: { case: "tail", value: { event, position: String(stream.seq) } } }],
      });
    yield response({ case: "heartbeat", value: {} });
    while (!stream.isBroken) {
      if (stream.seq < stream.limit) yield response({ case: "message", value: this.messages[stream.seq++]! });
      else await new Promise<void>((resolve) => (stream.wake = resolve));
    }
  }
}
