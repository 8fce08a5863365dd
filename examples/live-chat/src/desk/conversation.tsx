// The chat that the agent has open.
import { agent, byId, newRequestId } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { useChat } from "../browser/chat.js";
import { Composer } from "../browser/composer.js";
import { Confirmation, Icon, Problem, ViewHeading } from "../browser/elements.js";
import type { Session } from "../browser/session.js";
import { OFFLINE, useLive } from "../browser/tasks.js";
import { Transcript } from "../browser/transcript.js";
import { AGENTS, agentName, PURPOSE as purpose } from "../settings.js";

interface Source {
  session: Session;
  chatId: string;
}

export function Conversation({
  name,
  onLeave,
  ...source
}: Source & { name: string; onLeave: () => void }): VNode {
  const { session, chatId } = source;
  const chat = useChat(session, chatId);
  const [isHandingOver, setHandingOver] = useState(false);
  const seq = chat.messages.at(-1)?.seq;
  useLive(
    async (signal) => {
      if (seq) await session.client.desk.markRead({ conversation: byId(chatId), purpose, seq }, { signal });
    },
    [seq],
  );
  if (chat.state === "gone") return <Gone onLeave={onLeave} />;
  const nameOf = (subject: string): string => (subject.startsWith("visitor/") ? name : agentName(subject));
  return (
    <>
      <div class="bar">
        <button class="quiet back" aria-label="Back to the inbox" onClick={onLeave}>
          <Icon name="back" />
        </button>
        <ViewHeading>{name}</ViewHeading>
        {chat.state === "open" && <button onClick={() => setHandingOver(true)}>Hand over</button>}
      </div>
      <Transcript {...source} chat={chat} nameOf={nameOf} empty="No messages yet." />
      <Problem text={chat.isOffline && OFFLINE} />
      {chat.state === "open" && <Composer {...source} author={agent(session.subject)} />}
      {chat.state === "closed" && <p class="composer ended">This chat is closed.</p>}
      {isHandingOver && <HandOver {...source} onDone={onLeave} onClose={() => setHandingOver(false)} />}
    </>
  );
}

export function Gone({ onLeave }: { onLeave: () => void }): VNode {
  return (
    <div class="placeholder stack">
      <ViewHeading>This chat is no longer available</ViewHeading>
      <p>It was erased, restricted or handed over, or the visitor withdrew their consent.</p>
      <button onClick={onLeave}>Back to the inbox</button>
    </div>
  );
}

function HandOver({
  session,
  chatId,
  onDone,
  onClose,
}: Source & { onDone: () => void; onClose: () => void }): VNode {
  const colleagues = AGENTS.filter(({ subject }) => subject !== session.subject);
  const [choice, choose] = useState(() => ({
    to: String(colleagues[0]?.subject),
    requestId: newRequestId(),
  }));
  const handOver = (): Promise<void> => session.post("handOver", { chatId, ...choice }).then(onDone);
  return (
    <Confirmation title="Hand this chat over?" verb="Hand over" onConfirm={handOver} onClose={onClose}>
      <p>Your colleague gets the whole chat with its notes, and you can no longer read it.</p>
      <label class="field">
        Colleague
        <select onChange={(event) => choose({ to: event.currentTarget.value, requestId: newRequestId() })}>
          {colleagues.map(({ subject, name }) => (
            <option key={subject} value={subject}>
              {name}
            </option>
          ))}
        </select>
      </label>
    </Confirmation>
  );
}
