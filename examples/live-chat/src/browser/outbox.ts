// Sends a person's messages in order. Each keeps its request id, so sending it again never stores it twice.
import { attachment, newRequestId, text } from "@eunoe/client/browser";
import { useRef, useState } from "preact/hooks";

import { PURPOSE as purpose } from "../settings.js";
import { causeOf, type Session } from "./session.js";

export interface Draft {
  text: string;
  file: File | undefined;
  isNote: boolean;
}

type Queued = Draft & { requestId: string };

export interface Outbox {
  waiting: Draft[];
  /** Why the first waiting message is not confirmed. The others wait for `retry` or `discard`. */
  problem: string | undefined;
  add: (draft: Draft) => void;
  retry: () => void;
  discard: () => void;
}

export function useOutbox(session: Session, chatId: string): Outbox {
  const queue = useRef<Queued[]>([]).current;
  const isSending = useRef(false);
  const [{ problem }, show] = useState<{ problem?: string }>({});
  const flush = async (): Promise<void> => {
    show({});
    if (isSending.current) return;
    isSending.current = true;
    try {
      for (let next = queue[0]; next !== undefined; next = queue[0]) {
        await send(session, chatId, next);
        queue.shift();
        show({});
      }
    } catch (error) {
      show({ problem: causeOf(error) });
    }
    isSending.current = false;
  };
  return {
    waiting: queue,
    problem,
    add(draft) {
      queue.push({ ...draft, requestId: newRequestId() });
      void flush();
    },
    retry: () => void flush(),
    discard() {
      queue.shift();
      void flush();
    },
  };
}

/** Eunoe takes the author from the token. */
async function send({ client }: Session, conversationId: string, draft: Queued): Promise<void> {
  const { requestId, file } = draft;
  const header = { conversationId, requestId, purpose };
  const parts = draft.text === "" ? [] : [text(draft.text)];
  if (file !== undefined) {
    const id = await client.chat.upload(header, file);
    parts.push(attachment({ id, name: file.name, contentType: file.type || "application/octet-stream" }));
  }
  await client.chat.append({ ...header, parts, private: draft.isNote });
}
