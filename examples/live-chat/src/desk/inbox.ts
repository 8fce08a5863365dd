// The agent's live inbox. Eunoe lists only the conversations in which the token's agent takes part.
import { type InboxEntry, pages, timestampDate } from "@eunoe/client/browser";
import { useState } from "preact/hooks";

import type { Session } from "../browser/session.js";
import { type Live, useLive } from "../browser/tasks.js";
import { PURPOSE as purpose } from "../settings.js";

export interface Inbox extends Live {
  /** By conversation id, newest activity first. Undefined until the first listing. */
  entries: Map<string, InboxEntry> | undefined;
  /** Increases whenever content may have become unreadable, so that other copies of it are discarded too. */
  removals: number;
}

export function useInbox({ client }: Session): Inbox {
  const [entries, setEntries] = useState<Map<string, InboxEntry>>();
  const [removals, setRemovals] = useState(0);
  const filter = { purpose };

  const follow = async (signal: AbortSignal, connected: () => void): Promise<void> => {
    const known = new Map<string, InboxEntry>();
    const show = (changed: InboxEntry[]): void => {
      for (const entry of changed) known.set(entry.conversation?.id ?? "", entry);
      setEntries(new Map([...known].sort(([, first], [, second]) => activity(second) - activity(first))));
    };
    const listed: InboxEntry[] = [];
    let position;
    for await (const page of pages(client.desk.listInbox, { filter, pageSize: 200 }, { signal })) {
      listed.push(...page.entries);
      position ??= page.position;
    }
    connected();
    show(listed);
    setRemovals((count) => count + 1);
    for await (const change of client.desk.watch({ filter, position }, { signal })) {
      const removed = [...change.removedIds, ...change.erasedIds].filter((id) => known.delete(id));
      if (removed.length > 0 || change.reload) setRemovals((count) => count + 1);
      // Any preview may be erased. The entries stay until they are listed again, so that an open chat does too.
      if (change.reload) return show([...known.values()].map((entry) => ({ ...entry, preview: "" })));
      show(change.entries);
    }
  };
  const live = useLive(
    async (signal, connected) => {
      for (;;) await follow(signal, connected);
    },
    [client],
  );
  return { ...live, entries: live.refusal ? new Map() : entries, removals };
}

function activity({ activityTime }: InboxEntry): number {
  return activityTime ? timestampDate(activityTime).getTime() : 0;
}

export function visitorName(entry: InboxEntry | undefined): string {
  return entry?.conversation?.title || "Anonymous visitor";
}
