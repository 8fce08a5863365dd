// The chat widget: a launcher, and a panel that shows the notice, the chat, the privacy panel or a receipt.
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { type Chat, isEvent, useChat, useMarkRead } from "../browser/chat.js";
import { Composer, Delivery } from "../browser/composer.js";
import { Icon, Problem, Unread, useUnreadInTitle } from "../browser/elements.js";
import { Rating } from "../browser/rating.js";
import type { Session } from "../browser/session.js";
import { OFFLINE, useLive } from "../browser/tasks.js";
import { type Change, Transcript } from "../browser/transcript.js";
import { agentName } from "../settings.js";
import { ChangeDialog } from "./change.js";
import { Privacy } from "./privacy.js";
import { Receipt } from "./receipt.js";
import { forgetErasure, onOtherTab } from "./storage.js";
import { loadVisitor, type Visitor } from "./visitor.js";
import { Welcome } from "./welcome.js";

/** Lets the conversation count the replies that arrive while the panel is closed. */
interface Attention {
  isOpen: boolean;
  onUnread: (count: number) => void;
}

export function Widget(): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  // The widget makes no call before the visitor opens it.
  const [wasOpened, setOpened] = useState(false);
  const [isOpen, setOpen] = useState(false);
  const [unread, setUnread] = useState(0);
  useUnreadInTitle(unread);
  const open = (): void => {
    setOpened(true);
    setOpen(true);
    // On a phone the panel covers the page, so the focus must stay inside it.
    if (matchMedia("(max-width: 480px)").matches) dialog.current?.showModal();
    else dialog.current?.show();
  };
  const close = (): void => dialog.current?.close();
  const closeOnEscape = ({ key, target }: KeyboardEvent): void => {
    if (key === "Escape" && (target as Element).closest("dialog") === dialog.current) close();
  };
  return (
    <>
      <button class="primary launcher" aria-haspopup="dialog" onClick={open}>
        <Icon name="chat" />
        Chat with us <Unread count={unread} />
      </button>
      <dialog
        ref={dialog}
        class="card widget"
        aria-label="Live chat"
        onKeyDown={closeOnEscape}
        onClose={({ currentTarget }) => setOpen(currentTarget.open)}
      >
        {wasOpened && <Panel onClose={close} isOpen={isOpen} onUnread={setUnread} />}
      </dialog>
    </>
  );
}

function Panel({ onClose, ...attention }: Attention & { onClose: () => void }): VNode {
  const [visitor, setVisitor] = useState<Visitor>();
  const [showsPrivacy, showPrivacy] = useState(false);
  const [loads, setLoads] = useState(0);
  const reload = (): void => {
    setVisitor(undefined);
    showPrivacy(false);
    setLoads((count) => count + 1);
  };
  useEffect(() => onOtherTab(reload), []);
  const { isOffline, refusal } = useLive(async () => setVisitor(await loadVisitor()), [loads]);
  const finish = (hasSucceeded: boolean): void => {
    forgetErasure(hasSucceeded);
    reload();
  };
  const hasData = visitor !== undefined && visitor.consent !== "none";
  return (
    <>
      <div class="bar">
        <strong>Live chat</strong>
        {hasData && (
          <button class="quiet" onClick={() => showPrivacy(!showsPrivacy)}>
            {showsPrivacy ? "Back to chat" : "Privacy"}
          </button>
        )}
        <button class="quiet" aria-label="Close chat" onClick={onClose}>
          <Icon name="close" />
        </button>
      </div>
      {!visitor && (
        <p class="placeholder" role="status">
          {refusal ? `The chat is not available: ${refusal.description}.` : isOffline ? OFFLINE : "Loading…"}
        </p>
      )}
      {visitor?.erasure && <Receipt session={visitor.session} erasure={visitor.erasure} onDone={finish} />}
      {hasData && showsPrivacy && <Privacy visitor={visitor} onChange={setVisitor} />}
      {visitor && !visitor.erasure && (
        // The chat stays mounted behind the privacy panel, so that a draft is kept.
        <div class="chat" hidden={showsPrivacy}>
          {visitor.chatId === undefined ? (
            <Welcome visitor={visitor} onChange={setVisitor} />
          ) : (
            <Conversation session={visitor.session} chatId={visitor.chatId} onRestart={reload} {...attention} />
          )}
        </div>
      )}
    </>
  );
}

function Conversation({
  onRestart,
  isOpen,
  onUnread,
  ...source
}: Attention & {
  session: Session;
  chatId: string;
  onRestart: () => void;
}): VNode {
  const chat = useChat(source.session, source.chatId);
  useUnread(chat, source.session.subject, { isOpen, onUnread });
  const [change, setChange] = useState<Change>();
  // The dialog holds a copy of the text, which must not outlast the message.
  const isChangeable = chat.messages.some(({ id, state }) => id === change?.message.id && state === "ok");
  useEffect(() => void (isChangeable || setChange(undefined)), [isChangeable]);
  const empty = chat.state === "open" ? "Hello! How can we help?" : "There are no messages to show.";
  return (
    <>
      <Transcript session={source.session} chat={chat} nameOf={agentName} empty={empty} onChange={setChange} />
      <Problem text={chat.connection === "offline" && OFFLINE} />
      {chat.state === "open" && <Composer chat={chat} takesFocus />}
      {change && isChangeable && <ChangeDialog chat={chat} {...change} onClose={() => setChange(undefined)} />}
      {(chat.state === "closed" || chat.state === "gone") && (
        <div class="composer ended">
          <p role="status">This chat has ended.</p>
          <Delivery {...chat} />
          <Rating chat={chat} />
          <button onClick={onRestart}>Start a new chat</button>
        </div>
      )}
    </>
  );
}

function useUnread(chat: Chat, subject: string, { isOpen, onUnread }: Attention): void {
  const { state, messages, readMarkers } = chat;
  const replies = messages.filter((message) => message.author.subject !== subject && !isEvent(message));
  // Another tab may have set it.
  const marker = readMarkers.find(({ participant }) => participant.subject === subject)?.seq ?? 0;
  useMarkRead(chat, isOpen ? replies.filter(({ seq }) => seq > marker).at(-1)?.seq : undefined);
  const seen = useRef<number | undefined>(undefined);
  if (state !== "loading" && (isOpen || seen.current === undefined)) {
    seen.current = messages.at(-1)?.seq ?? seen.current ?? 0;
  }
  const count = replies.filter(({ seq }) => seq > Math.max(marker, seen.current ?? 0)).length;
  useEffect(() => {
    onUnread(count);
    return () => onUnread(0);
  }, [count]);
}
