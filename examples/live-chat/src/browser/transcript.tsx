// The messages of a conversation. Preact renders every string as text, never as HTML.
import type { PlainDraft, PlainMessage } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import { AttachedFile } from "./attachment.js";
import { type Chat, isEvent } from "./chat.js";
import { Time } from "./elements.js";
import { LinkedText } from "./links.js";
import { ratingOf } from "./rating.js";
import type { Session } from "./session.js";

const MISSING: Partial<Record<PlainMessage["state"], string>> = {
  erased: "This message was erased.",
  partly_erased: "Part of this message was erased.",
  redacted: "This message was removed.",
  withheld: "This message is withheld.",
};

/** What a person wants to do with their own message. */
export interface Change {
  action: "edit" | "delete";
  message: PlainMessage;
}

interface Source {
  session: Session;
  chat: Chat;
  nameOf: (subject: string) => string;
  /** Without it, messages cannot be changed. */
  onChange?: (change: Change) => void;
}

export function Transcript({ empty, ...source }: Source & { empty: string }): VNode {
  const { chat } = source;
  const log = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  const last = chat.messages.at(-1);
  const lastRead = lastReadOf(source);
  useLayoutEffect(() => {
    // A person who scrolled up to read stays there, unless they send a message.
    isAtEnd.current ||= last?.author.subject === source.session.subject;
  }, [last?.id]);
  useLayoutEffect(() => {
    const element = log.current;
    if (element === null) return;
    const follow = (): void => void (isAtEnd.current && element.scrollTo(0, element.scrollHeight));
    follow();
    // The height changes when a phone's keyboard opens, or the widget is shown again.
    const observer = new ResizeObserver(follow);
    observer.observe(element);
    return () => observer.disconnect();
  }, [last, lastRead, chat.drafts]);
  if (chat.state === "loading") return <p class="placeholder">Loading…</p>;
  const writers = [...chat.typing, ...chat.drafts].map(({ subject }) => subject);
  return (
    <>
      <div
        ref={log}
        class="transcript"
        role="log"
        aria-label="Messages"
        tabIndex={0}
        onScroll={({ currentTarget: it }) =>
          (isAtEnd.current = it.scrollHeight - it.scrollTop < it.clientHeight + 40)
        }
      >
        {chat.hasOlder && <button onClick={() => void chat.loadOlder()}>Show earlier messages</button>}
        {chat.messages.length + chat.drafts.length === 0 && <p class="placeholder">{empty}</p>}
        {chat.messages.map((message) => (
          <Entry key={message.id} message={message} isRead={message === lastRead} {...source} />
        ))}
        {chat.drafts.map((draft) => (
          <DraftEntry key={`draft/${draft.id}`} draft={draft} name={source.nameOf(draft.subject)} />
        ))}
      </div>
      <p class="activity" role="status">
        {[...new Set(writers)].map((subject) => `${source.nameOf(subject)} is typing…`).join(" ")}
      </p>
    </>
  );
}

/** Returns the person's last message that the other side has read. A colleague's marker does not count. */
function lastReadOf({ chat: { messages, readMarkers }, session }: Source): PlainMessage | undefined {
  const own = messages.filter((it) => it.author.subject === session.subject && !it.private && !isEvent(it));
  const otherSide = own[0]?.author.kind === "visitor" ? "agent" : "visitor";
  const markers = readMarkers.filter(({ participant }) => participant.kind === otherSide);
  return own.filter((message) => markers.some(({ seq }) => seq >= message.seq)).at(-1);
}

/**
 * A screen reader would start again at each word, so it gets the status line and then the finished message. The text
 * has no links, because half an address can name another site.
 */
function DraftEntry({ draft, name }: { draft: PlainDraft; name: string }): VNode {
  return (
    <div class={`message draft${draft.private ? " note" : ""}`} aria-hidden="true">
      <p class="byline">
        <bdi>{name}</bdi> {draft.private && <strong>Private note</strong>}
      </p>
      <div class="bubble">
        <p dir="auto">{draft.text}</p>
      </div>
    </div>
  );
}

function Entry({ message, isRead, ...source }: Source & { message: PlainMessage; isRead: boolean }): VNode {
  const { conversation } = source.chat;
  const { text, attachments } = message;
  if (isEvent(message)) return <p class="event">{text}</p>;
  const author = message.author.subject;
  const isOwn = author === source.session.subject;
  const rating = ratingOf(message);
  return (
    <div class={`message${isOwn ? " own" : ""}${message.private ? " note" : ""}`}>
      <p class="byline">
        <bdi>{isOwn ? "You" : source.nameOf(author)}</bdi> {message.private && <strong>Private note</strong>}{" "}
        <Time value={message.time} /> {message.edits > 0 && message.state === "ok" && <span>Edited</span>}{" "}
        {isRead && <span>Read</span>}
      </p>
      <div class="bubble">
        {text && <LinkedText text={text} />}
        {conversation && attachments?.map((it) => <AttachedFile key={it.id} file={it} conversation={conversation} />)}
        {MISSING[message.state] && <em>{MISSING[message.state]}</em>}
      </div>
      {isOwn && message.state === "ok" && <ChangeButtons message={message} {...source} />}
      {rating && <p class="byline">Rated: {rating.label}</p>}
    </div>
  );
}

function ChangeButtons({ message, chat, onChange }: Source & { message: PlainMessage }): VNode | null {
  if (onChange === undefined) return null;
  // An edit replaces all parts, so it would drop a file.
  const isEditable = chat.state === "open" && message.parts.every(({ type }) => type === "text");
  return (
    <p class="byline changes">
      {isEditable && <button onClick={() => onChange({ action: "edit", message })}>Edit</button>}
      <button onClick={() => onChange({ action: "delete", message })}>Delete</button>
    </p>
  );
}
