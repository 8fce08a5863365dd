// An answer of the example's bot, whose words arrive when a test says so.
import { PassThrough } from "node:stream";

import { bot, connect, readContext } from "@eunoe/client";

import { type Stack, TENANT } from "./stack.js";

export async function startAnswer(stack: Stack, conversationId: string) {
  const client = await connect({ ...(await readContext({ path: stack.context })), tenant: TENANT });
  const chunks = new PassThrough({ objectMode: true });
  const message = { conversationId, purpose: "support", author: bot("bot/hours") };
  const stored = client.chat.streamAnswer(message, chunks).finally(() => client.close());
  return {
    write: (text: string) => void chunks.write(text),
    finish() {
      chunks.end();
      return stored;
    },
  };
}
