// Answers questions about the opening hours, word by word. Usage: node dist/bot.js DIRECTORY
import { bot, connect, EunoeError, filePositions, readContext } from "@eunoe/client";

import { BOT, PURPOSE as purpose } from "../settings.js";
import { openingHours } from "./model.js";

const client = await connect({ ...(await readContext()), tenant: process.env.EUNOE_TENANT ?? "acme" });
const positions = filePositions(process.argv[2] ?? "bot-positions");

for await (const { kind, conversationId, message } of client.changes({ purpose, positions })) {
  if (kind !== "message" || message.author.kind !== "visitor" || message.private) continue;
  if (!/opening hours/i.test(message.text)) continue;
  // After a crash the message comes again. The same request id then stores no second answer.
  const answer = { conversationId, purpose, requestId: `hours/${message.id}`, author: bot(BOT.subject) };
  for (;;) {
    const error = await client.chat.streamAnswer(answer, openingHours()).catch((thrown: unknown) => thrown);
    if (!(error instanceof Error)) break;
    if (!(error instanceof EunoeError)) throw error;
    console.error(`the answer failed: ${error.reason}`);
    // The chat may have been closed or erased meanwhile.
    if (!error.retryable && error.outcome === "no_effect") break;
  }
}
