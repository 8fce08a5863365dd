// The chat that the agent has open.
import { byId, newRequestId, type OpenConversation } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { useChat, useMarkRead } from "../browser/chat.js";
import { Composer, Delivery } from "../browser/composer.js";
import { Confirmation, Icon, Problem, ViewHeading } from "../browser/elements.js";
import type { Session } from "../browser/session.js";
import { OFFLINE } from "../browser/tasks.js";
import { Transcript } from "../browser/transcript.js";
import { AGENTS, agentName, EVENT_TYPE, PURPOSE as purpose } from "../settings.js";

interface Props {
  session: Session;
  chatId: string;
  name: string;
  onLeave: () => void;
}

export function Conversation({ session, chatId, name, onLeave }: Props): VNode {
  const chat = useChat(session, chatId);
  const [asked, ask] = useState<"handOver" | "close">();
  useMarkRead(chat, chat.messages.at(-1)?.seq);
  if (chat.state === "gone") return <Gone onLeave={onLeave} />;
  const close = async (): Promise<void> => chat.conversation?.closeConversation();
  const nameOf = (subject: string): string => (subject.startsWith("visitor/") ? name : agentName(subject));
  return (
    <>
      <div class="bar">
        <button class="quiet back" aria-label="Back to the inbox" onClick={onLeave}>
          <Icon name="back" />
        </button>
        <ViewHeading>{name}</ViewHeading>
        {chat.state === "open" && <button onClick={() => ask("handOver")}>Hand over</button>}
        {chat.state === "open" && <button onClick={() => ask("close")}>Close chat</button>}
      </div>
      <Transcript session={session} chat={chat} nameOf={nameOf} empty="No messages yet." />
      <Problem text={chat.connection === "offline" && OFFLINE} />
      {chat.state === "open" && <Composer chat={chat} offersNotes />}
      {chat.state === "closed" && (
        <div class="composer ended">
          <p>This chat is closed.</p>
          <Delivery {...chat} />
        </div>
      )}
      {asked === "handOver" && chat.conversation && (
        <HandOver session={session} conversation={chat.conversation} onDone={onLeave} onClose={() => ask(undefined)} />
      )}
      {asked === "close" && (
        <Confirmation title="Close this chat?" verb="Close chat" onConfirm={close} onClose={() => ask(undefined)}>
          <p>It accepts no more messages. The visitor can start a new chat.</p>
        </Confirmation>
      )}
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

interface HandOverProps {
  session: Session;
  conversation: OpenConversation;
  onDone: () => void;
  onClose: () => void;
}

function HandOver({ session, conversation, onDone, onClose }: HandOverProps): VNode {
  const colleagues = AGENTS.filter(({ subject }) => subject !== session.subject);
  const [choice, choose] = useState(() => ({
    to: String(colleagues[0]?.subject),
    requestId: newRequestId(),
  }));
  const handOver = async (): Promise<void> => {
    const { client, subject } = session;
    const event = { type: "data", contentType: EVENT_TYPE, base64: btoa("transfer") } as const;
    const text = `${agentName(subject)} handed the chat over to ${agentName(choice.to)}`;
    // The event is first, because the agent can write only until the assignment removes them.
    await conversation.send({ text, parts: [event], requestId: choice.requestId });
    const chat = { conversation: byId(conversation.id), purpose };
    await client.desk.assignConversation({ ...chat, assignee: choice.to, removePrevious: true });
    onDone();
  };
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
