// Stands in for a language model, whose text arrives piece by piece.
import { setTimeout as sleep } from "node:timers/promises";

const ANSWER = "We are open from 9:00 to 18:00, Monday to Saturday.";
const WORD_MS = Number(process.env.BOT_WORD_MS ?? 150);

export async function* openingHours(): AsyncGenerator<string, void> {
  for (const word of ANSWER.split(/(?= )/)) {
    yield word;
    await sleep(WORD_MS);
  }
}
