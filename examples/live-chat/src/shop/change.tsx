// The dialogs in which a visitor edits or deletes their own message.
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import type { Chat } from "../browser/chat.js";
import { Confirmation } from "../browser/elements.js";
import type { Change } from "../browser/transcript.js";
import { TEXT_LENGTH_MAX } from "../settings.js";

interface Props extends Change {
  chat: Chat;
  onClose: () => void;
}

export function ChangeDialog({ chat, action, message, onClose }: Props): VNode {
  const [text, setText] = useState(message.text);
  if (action === "delete") {
    const redact = (): Promise<void> => chat.redact(message);
    return (
      <Confirmation title="Delete this message?" verb="Delete" isDestructive onConfirm={redact} onClose={onClose}>
        <p>Its text and its file are removed for everyone.</p>
      </Confirmation>
    );
  }
  const save = async (): Promise<void> => {
    if (text.trim() === "") throw new Error("the message is empty");
    // `message` is as it was when the dialog opened, so an edit in another tab makes this one fail.
    await chat.edit(message, text.trim());
  };
  return (
    <Confirmation title="Change this message?" verb="Save" onConfirm={save} onClose={onClose}>
      <label class="field">
        New text
        <textarea
          rows={3}
          maxLength={TEXT_LENGTH_MAX}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
    </Confirmation>
  );
}
