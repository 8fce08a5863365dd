// Sends a person's messages in order. Each keeps its request id, so sending it again never stores it twice.
import { base64Encode } from "@bufbuild/protobuf/wire";
import { newRequestId } from "@eunoe/client/browser";
import { useRef, useState } from "preact/hooks";

import { causeOf, type Session } from "./session.js";

export interface Draft {
  text: string;
  file: File | undefined;
  isNote: boolean;
}

export interface Outbox {
  waiting: Draft[];
  /** Why the first waiting message is not confirmed. The others wait for `retry` or `discard`. */
  problem: string | undefined;
  add: (draft: Draft) => void;
  retry: () => void;
  discard: () => void;
}

export function useOutbox(session: Session, chatId: string): Outbox {
  const queue = useRef<(Draft & { requestId: string })[]>([]).current;
  const isSending = useRef(false);
  const [{ problem }, show] = useState<{ problem?: string }>({});
  const flush = async (): Promise<void> => {
    show({});
    if (isSending.current) return;
    isSending.current = true;
    try {
      for (let next = queue[0]; next !== undefined; next = queue[0]) {
        await session.post("sendMessage", { ...next, chatId, file: next.file && (await encode(next.file)) });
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

async function encode(file: File): Promise<object> {
  const content = base64Encode(new Uint8Array(await file.arrayBuffer()));
  return { name: file.name, contentType: file.type || "application/octet-stream", content };
}
