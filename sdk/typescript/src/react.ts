// The entry point for React.
import { useMemo, useSyncExternalStore } from "react";

import type { Client } from "./client.js";
import { type LiveConversation, Store } from "./conversation/store.js";
import type { LiveConversationOptions } from "./hook/visit.js";

export type { LiveConversation } from "./conversation/store.js";
export type { PendingMessage } from "./hook/outbox.js";
export type { Agreement, LiveConversationOptions } from "./hook/visit.js";

/**
 * Opens a conversation, and follows it while the component is mounted. `client` must stay the same between renders.
 * Other `settings` open another conversation, and without any, none is opened. Unsent messages stay with the client.
 */
export function useConversation(client: Client, settings: LiveConversationOptions | undefined): LiveConversation {
  const store = useMemo(() => new Store(client, settings), [client, JSON.stringify(settings)]);
  return useSyncExternalStore(store.subscribe, store.get, store.get);
}
