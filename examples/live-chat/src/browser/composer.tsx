// The form with which a person writes a message, attaches a file or, as an agent, writes a note.
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { FILE_BYTES_MAX, FILE_MEGABYTES_MAX, TEXT_LENGTH_MAX } from "../settings.js";
import type { Chat } from "./chat.js";
import { Icon, Problem } from "./elements.js";
import { formatSize } from "./files.js";

interface Props {
  chat: Chat;
  offersNotes?: boolean;
  takesFocus?: boolean;
}

export function Composer({ chat, offersNotes, takesFocus }: Props): VNode {
  const [text, setText] = useState("");
  const [file, setFile] = useState<File>();
  const [isNote, setNote] = useState(false);
  const input = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => void (takesFocus && input.current?.focus()), []);
  const isTooLarge = file !== undefined && file.size > FILE_BYTES_MAX;

  const type = (value: string): void => {
    setText(value);
    // The visitor would see that the agent is typing, and wait for an answer.
    chat.setTyping(!isNote && value !== "");
  };
  const pick = (picked: File | undefined): void => {
    setFile(picked);
    input.current?.focus();
  };
  const send = (event: Event): void => {
    event.preventDefault();
    if (isTooLarge || (text.trim() === "" && file === undefined)) return;
    chat.send({ text: text.trim(), files: file && [file], private: isNote });
    setText("");
    setFile(undefined);
  };
  return (
    <form class={isNote ? "composer note" : "composer"} onSubmit={send}>
      <Delivery {...chat} />
      <Problem text={isTooLarge && `This file is larger than ${FILE_MEGABYTES_MAX} MB.`} />
      {file && <PickedFile file={file} onRemove={() => pick(undefined)} />}
      <div class="row">
        <FilePicker onPick={pick} />
        <textarea
          ref={input}
          aria-label={isNote ? "Note" : "Message"}
          placeholder={isNote ? "Write a note" : "Write a message"}
          rows={1}
          maxLength={TEXT_LENGTH_MAX}
          value={text}
          onInput={(event) => type(event.currentTarget.value)}
          onKeyDown={(event) => event.key === "Enter" && !event.shiftKey && !event.isComposing && send(event)}
        />
        <button class="primary">{isNote ? "Add note" : "Send"}</button>
      </div>
      {offersNotes && (
        <label class="choice">
          <input
            type="checkbox"
            checked={isNote}
            onChange={(event) => setNote(event.currentTarget.checked)}
          />
          Private note, hidden from the visitor
        </label>
      )}
    </form>
  );
}

function FilePicker({ onPick }: { onPick: (file: File | undefined) => void }): VNode {
  const input = useRef<HTMLInputElement>(null);
  return (
    <>
      <button type="button" class="quiet" aria-label="Attach a file" onClick={() => input.current?.click()}>
        <Icon name="clip" />
      </button>
      <input
        ref={input}
        type="file"
        hidden
        onChange={({ currentTarget }) => {
          onPick(currentTarget.files?.[0]);
          // Otherwise choosing the same file again would cause no event.
          currentTarget.value = "";
        }}
      />
    </>
  );
}

function PickedFile({ file, onRemove }: { file: File; onRemove: () => void }): VNode {
  return (
    <button type="button" class="file" onClick={onRemove}>
      <span class="unseen">Remove </span>
      <bdi>{file.name}</bdi> <small>{formatSize(file.size)}</small>
      <Icon name="close" />
    </button>
  );
}

/** The messages that are not stored yet. It stays when the chat ends, so that none is lost unnoticed. */
export function Delivery({ pending, retry, discard }: Chat): VNode | null {
  const failed = pending.find(({ error }) => error);
  if (pending.length === 0) return null;
  if (failed === undefined) {
    return <p class="sending">{pending.length === 1 ? "Sending…" : `Sending ${pending.length} messages…`}</p>;
  }
  return (
    <div class="problem stack" role="alert">
      <p>This message may not have been sent: {failed.error?.description}.</p>
      <q class="clipped">{failed.text || failed.files?.[0]?.name}</q>
      <div class="buttons">
        <button type="button" onClick={discard}>
          Discard
        </button>
        <button type="button" onClick={retry}>
          Send again
        </button>
      </div>
    </div>
  );
}
