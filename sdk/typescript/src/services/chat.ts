import type { MessageInitShape as Init } from "@bufbuild/protobuf";

import { acting } from "../calls/actor.js";
import type { Pool } from "../calls/pool.js";
import { prepare } from "../calls/requests.js";
import { bind, type Service } from "../calls/service.js";
import type { CallOptions } from "../calls/settings.js";
import { unary } from "../calls/unary.js";
import { type EunoeError, present } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { type Items, items } from "../pages.js";
import { type AnswerInput, type Chunks, streamAnswer } from "./answer.js";
import { download, upload } from "./attachments.js";
import { appendBatch } from "./batch.js";
import { sendDraft } from "./drafter.js";
import { openTail } from "./tail.js";

const REPLACED = [
  "appendMessage",
  "appendMessages",
  "streamAppend",
  "tailConversation",
  "tailConversations",
  "putAttachment",
  "getAttachment",
] as const;

/** Conversations, messages and attachments. */
export interface Chat extends Service<typeof pb.ChatService, (typeof REPLACED)[number]> {
  /** Creates a conversation, or returns the one with the same `externalRef` or `requestId`. */
  create(
    request: Init<typeof pb.CreateConversationRequestSchema>,
    options?: CallOptions,
  ): Promise<pb.Conversation>;
  /** Appends one message. */
  append(message: Init<typeof pb.MessageInputSchema>, options?: CallOptions): Promise<pb.Ack>;
  /**
   * Shows a bot's text as drafts while it arrives, and then appends all of it as one message. If `chunks` fails or has
   * no text, the call is cancelled or a node refuses a draft for good, it stores nothing and throws.
   */
  streamAnswer(message: AnswerInput, chunks: Chunks, options?: CallOptions): Promise<pb.Ack>;
  /**
   * Appends any number of messages, and returns an ack or an error for each. After a message is rejected, the
   * later ones of its conversation fail too, so that repeating them cannot reorder it.
   */
  appendMany(
    messages: Init<typeof pb.MessageInputSchema>[],
    options?: CallOptions,
  ): Promise<(pb.Ack | EunoeError)[]>;
  /** Yields the messages of every page. */
  readonly messages: Items<Init<typeof pb.ListMessagesRequestSchema>, pb.Message>;
  /** Yields all conversations of a person. */
  readonly conversations: Items<Init<typeof pb.ListConversationsRequestSchema>, pb.Conversation>;
  /**
   * Follows a conversation until it is closed, and delivers each message once and in order. Without `start`,
   * it starts after the message that is last when the promise resolves. Heartbeats are left out.
   */
  tail(
    request: Init<typeof pb.TailConversationRequestSchema>,
    options?: CallOptions,
  ): Promise<AsyncGenerator<pb.TailConversationResponse, void>>;
  /** Uploads at most 64 MiB, and returns the id by which a part references it. Sets the header's size. */
  upload(
    header: Init<typeof pb.AttachmentHeaderSchema>,
    content: Blob | Uint8Array,
    options?: CallOptions,
  ): Promise<string>;
  /** Yields the chunks of an attachment. */
  readonly download: Items<Init<typeof pb.GetAttachmentRequestSchema>, Uint8Array<ArrayBuffer>>;
}

/** With `asVisitor`, the ack has the sequence number that the author's token would get. */
export async function append(
  pool: Pool,
  init: Init<typeof pb.MessageInputSchema>,
  options: CallOptions | undefined,
  { asVisitor = false } = {},
): Promise<pb.Ack> {
  const message = prepare(pb.MessageInputSchema, init, pool.tenant);
  const plan = { conversationId: message.conversationId, requestId: message.requestId };
  const { response } = await unary(pool, pb.ChatService.method.appendMessage, { message, asVisitor }, options, plan);
  return present(response.ack);
}

export function bindChat(pool: Pool): Chat {
  const rpcs = bind(pool, pb.ChatService, REPLACED);
  const listMessages: Chat["listMessages"] = async (request, options) => {
    const name = request.conversation?.name;
    const plan = { conversationId: name?.case === "id" ? name.value : undefined };
    return (await unary(pool, pb.ChatService.method.listMessages, request, options, plan)).response;
  };
  return {
    ...rpcs,
    listMessages,
    sendDraft: (request, options) => sendDraft(pool, request, options),
    append: (message, options) => append(pool, message, options),
    create: async (request, options) =>
      present((await rpcs.createConversation(request, options)).conversation),
    async streamAnswer(init, chunks, given) {
      const options = acting(given);
      return streamAnswer(pool, init, chunks, options, async (message, check) => {
        await check();
        return append(pool, message, options);
      });
    },
    async appendMany(inits, given) {
      const options = acting(given);
      const messages = inits.map((init) => prepare(pb.MessageInputSchema, init, pool.tenant));
      return appendBatch(pool, messages, options);
    },
    messages: items(listMessages, (page) => page.messages),
    conversations: items(rpcs.listConversations, (page) => page.conversations),
    tail: async (request, options) => openTail(pool, request, acting(options)),
    upload: (header, content, options) => upload(pool, header, content, options),
    download: (request, options) => download(pool, request, options),
  };
}
