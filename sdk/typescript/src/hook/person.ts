// Finds out who is signed in, before a page shows or sends anything of theirs.
import { acting, Actor, type Person } from "../calls/actor.js";
import { Call } from "../calls/call.js";
import type { Pool } from "../calls/pool.js";
import { withToken } from "../calls/temporary.js";
import type { Client } from "../client.js";

/** Returns the answer of an ask that starts after this call. */
export async function whoIsSignedIn(client: Client, pool: Pool, signal: AbortSignal): Promise<Person | undefined> {
  const ask = (): Promise<Person | undefined> => {
    const call = new Call(pool, { signal });
    return call.identify().finally(() => call.end());
  };
  const identify = async (): Promise<Person | undefined> => {
    const actor = new Actor(await ask());
    // The token is junk, unless a proxy exchanges it for another.
    if (actor.person === undefined) await client.cluster.describeCaller({}, acting({ signal }, actor));
    return actor.person;
  };
  if (pool.tokens?.asking) await ask().catch(() => undefined);
  return withToken(pool, identify, { signal });
}
