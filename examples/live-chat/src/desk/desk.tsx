// The agent's desk: the inbox or search results next to the open chat. A phone shows one at a time.
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { Icon, Problem, useUnreadInTitle } from "../browser/elements.js";
import type { Session } from "../browser/session.js";
import { OFFLINE } from "../browser/tasks.js";
import { agentName } from "../settings.js";
import { Conversation, Gone } from "./conversation.js";
import { useInbox, visitorName } from "./inbox.js";
import { Entries, Results } from "./lists.js";

export function Desk({ session }: { session: Session }): VNode {
  const { entries, removals, isOffline, refusal } = useInbox(session);
  const [chatId, select] = useState<string>();
  const [query, setQuery] = useState("");
  const inbox = useRef<HTMLElement>(null);
  useLayoutEffect(() => void (chatId ?? inbox.current?.focus()), [chatId]);
  const unread = [...(entries?.values() ?? [])].reduce((sum, entry) => sum + entry.unread, 0);
  useUnreadInTitle(unread);

  const selection = entries && { entries, chatId, onSelect: select };
  const entry = entries?.get(chatId ?? "");
  const leave = (): void => select(undefined);
  return (
    <>
      <header class="bar">
        <h1>Support desk</h1>
        <span class="hint">Signed in as {agentName(session.subject)}</span>
      </header>
      <main class={chatId ? "desk has-chat" : "desk"}>
        <section ref={inbox} class="card inbox" aria-label="Inbox" tabIndex={-1}>
          <SearchForm isActive={query !== ""} onSearch={setQuery} />
          <Problem text={refusal ? `Cannot read the inbox: ${refusal.description}.` : isOffline && OFFLINE} />
          {!selection && <p class="placeholder">Loading…</p>}
          {selection && !query && <Entries {...selection} />}
          {selection && query && (
            <Results key={`${removals} ${query}`} {...{ session, query }} {...selection} />
          )}
          <p class="unseen" role="status">
            Unread messages: {unread}
          </p>
        </section>
        <section class="card chat" aria-label="Chat">
          {!chatId && <p class="placeholder">Select a chat to read and answer it.</p>}
          {chatId && !entry && <Gone onLeave={leave} />}
          {chatId && entry && (
            <Conversation
              key={chatId}
              session={session}
              chatId={chatId}
              name={visitorName(entry)}
              onLeave={leave}
            />
          )}
        </section>
      </main>
    </>
  );
}

function SearchForm({ isActive, onSearch }: { isActive: boolean; onSearch: (query: string) => void }): VNode {
  const input = useRef<HTMLInputElement>(null);
  const search = (event: Event): void => {
    event.preventDefault();
    onSearch(input.current?.value.trim() ?? "");
  };
  const reset = (): void => {
    onSearch("");
    input.current?.focus();
  };
  return (
    <form class="bar" role="search" onSubmit={search} onReset={reset}>
      <button type="reset" class="quiet" aria-label="End the search" hidden={!isActive}>
        <Icon name="back" />
      </button>
      <input
        ref={input}
        type="search"
        aria-label="Search messages"
        placeholder="Search messages"
        maxLength={100}
        onInput={(event) => event.currentTarget.value === "" && onSearch("")}
      />
      <button class="quiet" aria-label="Search">
        <Icon name="search" />
      </button>
    </form>
  );
}
