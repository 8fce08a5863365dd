// The notice and the consent form that precede a chat.
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { Problem, ViewHeading } from "../browser/elements.js";
import { useAction } from "../browser/tasks.js";
import { NAME_LENGTH_MAX } from "../settings.js";
import { Notice } from "./notice.js";
import { consentAndStart, type ViewProps } from "./visitor.js";

export function Welcome({ visitor, onChange }: ViewProps): VNode {
  const [name, setName] = useState("");
  const { isBusy, problem, run } = useAction();
  const start = (event: Event): void => {
    event.preventDefault();
    run(async () => onChange(await consentAndStart(visitor, name)));
  };
  return (
    <form class="view stack" onSubmit={start}>
      <ViewHeading>Before we start</ViewHeading>
      <Notice {...visitor.notice} />
      <label class="field">
        Your name (optional)
        <input
          autocomplete="given-name"
          maxLength={NAME_LENGTH_MAX}
          value={name}
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </label>
      <label class="choice">
        <input type="checkbox" required />I agree that this chat is stored to answer my questions.
      </label>
      <Problem text={problem} />
      <button class="primary" aria-disabled={isBusy}>
        Start chat
      </button>
    </form>
  );
}
