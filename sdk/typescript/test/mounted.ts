// The state behind the hook, as a component uses it.
import type { Client } from "../src/client.js";
import { type LiveConversation, Store } from "../src/conversation/store.js";
import type { LiveConversationOptions } from "../src/hook/visit.js";

/** The texts on the page. */
export const shown = ({ messages, pending }: LiveConversation) => [...messages, ...pending].map(({ text }) => text);

export const isSettled = ({ state, pending }: LiveConversation) => state === "open" && pending.length === 0;

export function mount(client: Client, settings: LiveConversationOptions, store = new Store(client, settings)) {
  /** Every state that a render could have seen. */
  const states = [store.get()];
  let wake = () => {};
  const unmount = store.subscribe(() => {
    states.push(store.get());
    wake();
  });
  const until = async (matches: (state: LiveConversation) => boolean) => {
    while (!matches(store.get())) await new Promise<void>((resolve) => (wake = resolve));
    return store.get();
  };
  return { store, states, unmount, until, get: store.get };
}
