// Whether the shared stream should move to a leader, where events arrive a round trip sooner.
import { Call } from "../calls/call.js";
import type { Link, Pool } from "../calls/pool.js";
import { conversationIdOf } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { only } from "../calls/stream.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";

/** Another node must lead more than this many times as many subscriptions, so that a few new ones move nothing back. */
const MARGIN = 2;

/** A subscription, and the node on which it is best served. */
export interface Seat {
  readonly target: { conversation: pb.ConversationName; purpose: string };
  readonly leader: Link | undefined;
}

/** Returns a subscription whose leader is a clearly better place for the stream than `current`. */
export function chooseGuide(pool: Pool, current: Link, seats: readonly Seat[]): Seat | undefined {
  const ledBy = (link: Link): Seat[] => seats.filter(({ leader }) => leader === link);
  const groups = pool.links.filter((link) => pool.followsHintsTo(link)).map(ledBy);
  const [largest = []] = groups.sort((first, second) => second.length - first.length);
  return largest.length > MARGIN * ledBy(current).length ? largest[0] : undefined;
}

/**
 * Subscribes on the leader until the first event, and returns whether it accepted and named no other node. A
 * connection alone would not show that, and a browser cannot even open one without a call.
 */
export async function leaderServes(pool: Pool, { target, leader }: Seat, options: CallOptions): Promise<boolean> {
  const conversationId = conversationIdOf(target);
  const { attemptMs } = pool.timeouts;
  const call = new Call(pool, options, { conversationId, retries: () => false });
  try {
    const attempt = await call.start();
    if (attempt.link !== leader) return false;
    const method = pb.ChatService.method.tailConversations;
    const requests = only({ tenant: pool.tenant, subscribe: [{ id: 1n, tail: target }] });
    const opening = attempt.transport.stream(method, attempt.signal, undefined, attempt.headers, requests);
    const responses = (await call.wait(opening, attemptMs)).message[Symbol.asyncIterator]();
    const first = await call.wait(responses.next(), attemptMs);
    const event = first.done ? undefined : first.value.events[0];
    if (event?.outcome.case !== "tail") return false;
    pool.learn(conversationId, event.leader || leader.address);
    return event.leader === "";
  } catch (thrown) {
    // This penalises a node that is at fault. The subscribers have lost nothing, so they are not told.
    await call.recover(thrown).catch(() => undefined);
    return false;
  } finally {
    call.end();
  }
}
