// What both pages need of the SDK's live conversation.
import type { PlainMessage } from "@eunoe/client/browser";
import { type LiveConversation, useConversation } from "@eunoe/client/react";

import { EVENT_TYPE, PURPOSE as purpose } from "../settings.js";
import type { Session } from "./session.js";
import { useLive } from "./tasks.js";

export type Chat = LiveConversation;

export function isEvent({ parts }: PlainMessage): boolean {
  return parts.some((part) => part.type === "data" && part.contentType === EVENT_TYPE);
}

export function useChat({ client }: Session, chatId: string): Chat {
  return useConversation(client, { purpose, id: chatId });
}

/** Records that the person has read up to `seq`. */
export function useMarkRead({ conversation }: Chat, seq: number | undefined): void {
  useLive(
    async (signal) => {
      if (seq) await conversation?.markRead(seq, { signal });
    },
    [seq],
  );
}
