// The messages of a conversation. Preact renders every string as text, never as HTML.
import type { PlainMessage } from "@eunoe/client/browser";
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

interface Source {
  session: Session;
  chat: Chat;
  nameOf: (subject: string) => string;
}

export function Transcript({ empty, ...source }: Source & { empty: string }): VNode {
  const { chat } = source;
  const log = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    const element = log.current;
    if (element === null) return;
    // A person who scrolled up to read stays there, unless they send a message.
    isAtEnd.current ||= chat.messages.at(-1)?.author.subject === source.session.subject;
    const follow = (): void => void (isAtEnd.current && element.scrollTo(0, element.scrollHeight));
    follow();
    // The height changes when a phone's keyboard opens, or the widget is shown again.
    const observer = new ResizeObserver(follow);
    observer.observe(element);
    return () => observer.disconnect();
  }, [chat.messages.at(-1)]);
  if (chat.state === "loading") return <p class="placeholder">Loading…</p>;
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
        {chat.messages.length === 0 && <p class="placeholder">{empty}</p>}
        {chat.messages.map((message) => (
          <Entry key={message.id} message={message} {...source} />
        ))}
      </div>
      <p class="activity" role="status">
        {chat.typist && `${source.nameOf(chat.typist.subject)} is typing…`}
      </p>
    </>
  );
}

function Entry({ message, chat: { conversation }, ...source }: Source & { message: PlainMessage }): VNode {
  const { text, attachments } = message;
  if (isEvent(message)) return <p class="event">{text}</p>;
  const author = message.author.subject;
  const isOwn = author === source.session.subject;
  const rating = ratingOf(message);
  return (
    <div class={`message${isOwn ? " own" : ""}${message.private ? " note" : ""}`}>
      <p class="byline">
        <bdi>{isOwn ? "You" : source.nameOf(author)}</bdi> {message.private && <strong>Private note</strong>}{" "}
        <Time value={message.time} />
      </p>
      <div class="bubble">
        {text && <LinkedText text={text} />}
        {conversation && attachments?.map((it) => <AttachedFile key={it.id} file={it} conversation={conversation} />)}
        {MISSING[message.state] && <em>{MISSING[message.state]}</em>}
      </div>
      {rating && <p class="byline">Rated: {rating.label}</p>}
    </div>
  );
}
