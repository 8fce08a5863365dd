import { type Client, ContentState, type Conversation, ConversationState } from "@eunoe/client/browser";

import { PURPOSE as purpose } from "./settings.js";

/** Returns a visitor's current chat. A chat that a withdrawal erased is still listed, and may still be open. */
export async function findOpenChat(client: Client, subject: string): Promise<Conversation | undefined> {
  for await (const chat of client.chat.conversations({ subject, purpose })) {
    if (chat.state === ConversationState.OPEN && chat.contentState === ContentState.OK) return chat;
  }
  return undefined;
}
