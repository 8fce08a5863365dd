// The inbox's entries and the results of a search, which look alike.
import { ConversationState, type InboxEntry, type Message, type SearchHit, textOf } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { Problem, Time, Unread } from "../browser/elements.js";
import type { Session } from "../browser/session.js";
import { OFFLINE, useLive } from "../browser/tasks.js";
import { PURPOSE as purpose } from "../settings.js";
import { visitorName } from "./inbox.js";

const HITS_MAX = 50;

interface Selection {
  entries: Map<string, InboxEntry>;
  chatId: string | undefined;
  onSelect: (chatId: string) => void;
}

interface RowProps {
  name: string;
  time: Message["time"];
  text: string;
  isNote: boolean;
  unread?: number;
  isClosed?: boolean;
  isCurrent?: boolean;
  onClick: () => void;
}

function Row({ name, time, text, isNote, unread = 0, isClosed, isCurrent, onClick }: RowProps): VNode {
  return (
    <li>
      <button class="entry" aria-current={isCurrent} onClick={onClick}>
        <bdi class="clipped">{name}</bdi> <Time value={time} />{" "}
        <span class="clipped preview">
          {isClosed && "Closed · "}
          {isNote && <strong>Note: </strong>}
          {text}
        </span>{" "}
        <Unread count={unread} />
      </button>
    </li>
  );
}

export function Entries({ entries, chatId, onSelect }: Selection): VNode {
  if (entries.size === 0) return <p class="placeholder">No chats are assigned to you.</p>;
  return (
    <ul class="entries" aria-label="Chats">
      {[...entries].map(([id, entry]) => (
        <Row
          key={id}
          name={visitorName(entry)}
          time={entry.activityTime}
          text={entry.preview || "New chat"}
          isNote={entry.previewPrivate}
          unread={entry.unread}
          isClosed={entry.conversation?.state === ConversationState.CLOSED}
          isCurrent={id === chatId}
          onClick={() => onSelect(id)}
        />
      ))}
    </ul>
  );
}

export function Results({
  session,
  query,
  entries,
  onSelect,
}: Selection & { session: Session; query: string }): VNode {
  const [hits, setHits] = useState<SearchHit[]>();
  const { isOffline, refusal } = useLive(
    async (signal, connected) => {
      const found = [];
      for await (const hit of session.client.desk.search({ query, purpose }, { signal })) {
        if (found.push(hit) === HITS_MAX) break;
      }
      connected();
      setHits(found);
    },
    [query],
  );
  if (refusal || isOffline)
    return <Problem text={refusal ? `Cannot search: ${refusal.description}.` : OFFLINE} />;
  return (
    <>
      <p class="hint summary" role="status">
        {hits ? summary(hits.length) : "Searching…"}
      </p>
      <ul class="entries" aria-label="Search results">
        {hits?.map(
          ({ conversationId, message }) =>
            message && (
              <Row
                key={message.id}
                name={visitorName(entries.get(conversationId))}
                time={message.time}
                text={[textOf(message), ...fileNames(message)].join(" ")}
                isNote={message.private}
                onClick={() => onSelect(conversationId)}
              />
            ),
        )}
      </ul>
    </>
  );
}

function summary(count: number): string {
  if (count === 0) return "No message has all these words. End a word with * to match its start.";
  if (count === HITS_MAX) return `The newest ${count} messages`;
  return count === 1 ? "1 message" : `${count} messages`;
}

function fileNames({ parts }: Message): string[] {
  return parts.flatMap(({ content }) => (content.case === "attachment" ? [content.value.name] : []));
}
