// Keeps a page's copy of one conversation current, and deletes the content that Eunoe no longer serves.
import { byId, ContentState, ConversationState, type Message, pages } from "@eunoe/client/browser";
import { useEffect, useState } from "preact/hooks";

import { EVENT_TYPE, PURPOSE as purpose } from "../settings.js";
import type { Session } from "./session.js";
import { useLive } from "./tasks.js";

/** The notice that a person stopped typing can get lost. */
const TYPING_SHOWN_MS = 6_000;

export interface Chat {
  /** `gone` if the conversation is erased, or the person may no longer read it. */
  state: "loading" | "open" | "closed" | "gone";
  messages: Message[];
  /** The other participant who is typing. */
  typist?: { subject: string } | undefined;
}

type Update = (change: (chat: Chat) => Chat) => void;

export function isEvent({ parts }: Message): boolean {
  return parts.some(({ content }) => content.case === "data" && content.value.contentType === EVENT_TYPE);
}

export function useChat(session: Session, chatId: string): Chat & { isOffline: boolean } {
  const [chat, update] = useState<Chat>({ state: "loading", messages: [] });
  const { isOffline, refusal } = useLive(
    async (signal, connected) => {
      while ((await follow(session, chatId, update, signal, connected)) === "reload");
    },
    [session, chatId],
  );
  useEffect(() => {
    if (refusal) update(() => ({ state: "gone", messages: [] }));
  }, [refusal]);
  useEffect(() => {
    if (!chat.typist) return;
    const timer = setTimeout(() => update((old) => ({ ...old, typist: undefined })), TYPING_SHOWN_MS);
    return () => clearTimeout(timer);
  }, [chat.typist]);
  return { ...chat, isOffline };
}

async function follow(
  { client, subject }: Session,
  chatId: string,
  update: Update,
  signal: AbortSignal,
  connected: () => void,
): Promise<"reload" | "ended"> {
  const request = { conversation: byId(chatId), purpose };
  const { conversation } = await client.chat.getConversation(request, { signal });
  connected();
  if (conversation?.contentState !== ContentState.OK) {
    update(() => ({ state: "gone", messages: [] }));
    return "ended";
  }
  const messages: Message[] = [];
  let position = "";
  for await (const page of pages(client.chat.listMessages, { ...request, pageSize: 1_000 }, { signal })) {
    messages.push(...page.messages);
    position = page.position;
  }
  update(() => ({ state: conversation.state === ConversationState.OPEN ? "open" : "closed", messages }));

  // From this position on, the SDK delivers each message once and in order, also if a node fails.
  const tail = await client.chat.tail(
    { ...request, start: { case: "position", value: position } },
    { signal },
  );
  for await (const { event } of tail) {
    if (event.case === "message") {
      update((old) => ({ ...old, messages: [...old.messages, event.value], typist: undefined }));
    } else if (event.case === "edited" || event.case === "redacted") {
      const replace = (message: Message): Message => (message.id === event.value.id ? event.value : message);
      update((old) => ({ ...old, messages: old.messages.map(replace) }));
    } else if (event.case === "typing" && event.value.participant?.subject !== subject) {
      update((old) => ({ ...old, typist: event.value.active ? event.value.participant : undefined }));
    } else if (event.case === "erased" || event.case === "withheld") {
      // The event does not name the content, so drop all of it before reading what remains.
      update((old) => ({ state: old.state, messages: [] }));
      return "reload";
    }
  }
  update((old) => ({ state: "closed", messages: old.messages }));
  return "ended";
}
