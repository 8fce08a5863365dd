import {
  type Client,
  ContentState,
  type Conversation,
  ConversationState,
  EunoeError,
} from "@eunoe/client/browser";

import { PURPOSE as purpose } from "../settings.js";

/** Returns a visitor's current chat. A chat that a withdrawal erased is still listed, and may still be open. */
export async function findOpenChat(client: Client, subject: string): Promise<Conversation | undefined> {
  try {
    for await (const chat of client.chat.conversations({ subject, purpose })) {
      if (chat.state === ConversationState.OPEN && chat.contentState === ContentState.OK) return chat;
    }
  } catch (error) {
    // An unknown or restricted visitor has no chat that may be read. Starting one reports the cause.
    if (!(error instanceof EunoeError && ["NOT_FOUND", "FAILED_PRECONDITION"].includes(error.code)))
      throw error;
  }
  return undefined;
}
