// A visitor's rating of an answer. It is an annotation, so a closed chat accepts it and stays in its place in the inbox.
import type { PlainMessage } from "@eunoe/client/browser";
import type { VNode } from "preact";

import { type Chat, isEvent } from "./chat.js";
import { Problem } from "./elements.js";
import { useAction } from "./tasks.js";

const NAME = "rating";
const CHOICES = [
  { value: "up", label: "Helpful" },
  { value: "down", label: "Not helpful" },
];

export function ratingOf({ annotations }: PlainMessage): (typeof CHOICES)[number] | undefined {
  const rating = annotations?.find(({ name, author }) => name === NAME && author.kind === "visitor");
  return CHOICES.find(({ value }) => value === rating?.value);
}

/** Asks for a rating of the last answer. A second click takes it back. */
export function Rating({ chat: { conversation, messages } }: { chat: Chat }): VNode | null {
  const { problem, run } = useAction();
  const answer = messages.filter((it) => it.author.kind !== "visitor" && it.state === "ok" && !isEvent(it)).at(-1);
  if (answer === undefined || conversation === undefined) return null;
  const chosen = ratingOf(answer)?.value;
  const rate = (value: string): void =>
    run(async () => void (await conversation.annotate(answer.id, { name: NAME, value: value === chosen ? "" : value })));
  return (
    <>
      <div class="rating" role="group" aria-label="Rate the last answer">
        {CHOICES.map(({ value, label }) => (
          <button key={value} aria-pressed={value === chosen} onClick={() => rate(value)}>
            {label}
          </button>
        ))}
      </div>
      <Problem text={problem} />
    </>
  );
}
