// The changes that need the role platform. That role may write as anyone, so the author is always the caller.
import {
  attachment,
  byId,
  type Client,
  type Participant,
  ParticipantKind,
  Profile,
  text,
} from "@eunoe/client";
import { z } from "zod";

import { findOpenChat } from "../chats.js";
import { AGENTS, agentName, EVENT_TYPE, PURPOSE as purpose } from "../settings.js";
import { FILE_BYTES_MAX, NAME_LENGTH_MAX, TEXT_LENGTH_MAX } from "../settings.js";
import { digest } from "./identity.js";
import { Refusal } from "./refusal.js";

/** Validates a request's body, makes a change for the caller, and returns the response's body. */
export type Write = (platform: Client, caller: Participant, body: unknown) => Promise<object>;

const id = z.string().regex(/^[0-9a-f]{32}$/);
const content = z.base64().transform((encoded) => Buffer.from(encoded, "base64"));

const NewChat = z.strictObject({ requestId: id, name: z.string().trim().max(NAME_LENGTH_MAX) });
const HandOver = z.strictObject({ requestId: id, chatId: id, to: z.enum(AGENTS.map((it) => it.subject)) });
const NewMessage = z
  .strictObject({
    requestId: id,
    chatId: id,
    text: z.string().trim().max(TEXT_LENGTH_MAX),
    isNote: z.boolean().default(false),
    file: z
      .strictObject({
        name: z.string().min(1).max(255),
        contentType: z.string().min(1).max(128),
        content: content.refine((bytes) => bytes.length <= FILE_BYTES_MAX, "the file is too large"),
      })
      .optional(),
  })
  .refine((message) => message.text !== "" || message.file, "a message needs a text or a file");

/** All callers share the platform's request ids, so one must not be able to repeat another's. */
function scoped(caller: Participant, requestId: string): string {
  return digest(`${caller.subject} ${requestId}`);
}

/** Eunoe makes any author a participant, so an append without this check would let the caller in. */
async function requireParticipant(platform: Client, caller: Participant, chatId: string): Promise<void> {
  const { conversation } = await platform.chat.getConversation({ conversation: byId(chatId), purpose });
  if (!conversation?.participants.some(({ subject }) => subject === caller.subject)) {
    throw new Refusal(404, "NOT_A_PARTICIPANT", "you do not take part in this chat");
  }
}

/** Returns the visitor's open chat, or creates one. Eunoe refuses that until the visitor has consented. */
export const startChat: Write = async (platform, caller, body) => {
  const { requestId, name } = NewChat.parse(body);
  let chat = await findOpenChat(platform, caller.subject);
  // The title of a SUPPORT conversation is erased with its visitor, so it can hold their name.
  chat ??= await platform.chat.create({
    requestId: scoped(caller, requestId),
    profile: Profile.SUPPORT,
    title: name,
    participants: [caller],
    purposes: [purpose],
  });
  if (chat.assignee === undefined) {
    await platform.desk.assignConversation({
      conversation: byId(chat.id),
      purpose,
      assignee: AGENTS[0].subject,
    });
  }
  return { chatId: chat.id };
};

export const sendMessage: Write = async (platform, caller, body) => {
  const { chatId, file, isNote, ...message } = NewMessage.parse(body);
  if (isNote && caller.kind !== ParticipantKind.AGENT) {
    throw new Refusal(403, "NOT_AN_AGENT", "only agents write notes");
  }
  await requireParticipant(platform, caller, chatId);
  const header = {
    conversationId: chatId,
    requestId: scoped(caller, message.requestId),
    author: caller,
    purpose,
  };
  const parts = message.text === "" ? [] : [text(message.text)];
  if (file !== undefined) {
    const uploaded = await platform.chat.upload(header, file.content);
    parts.push(attachment({ id: uploaded, name: file.name, contentType: file.contentType }));
  }
  const { messageId } = await platform.chat.append({ ...header, parts, private: isNote });
  return { messageId };
};

/** Assigns a chat to another agent. The caller's token can no longer read it. */
export const handOver: Write = async (platform, caller, body) => {
  const { requestId, chatId, to } = HandOver.parse(body);
  if (to === caller.subject) throw new Refusal(400, "SAME_AGENT", "choose another agent");
  await requireParticipant(platform, caller, chatId);
  // The event is first, because the caller can repeat the request only until the assignment removes them.
  await platform.chat.append({
    conversationId: chatId,
    requestId: scoped(caller, requestId),
    author: caller,
    purpose,
    parts: [
      { content: { case: "data", value: { contentType: EVENT_TYPE, value: Buffer.from("transfer") } } },
      text(`${agentName(caller.subject)} handed the chat over to ${agentName(to)}`),
    ],
  });
  await platform.desk.assignConversation({
    conversation: byId(chatId),
    purpose,
    assignee: to,
    removePrevious: true,
  });
  return {};
};
