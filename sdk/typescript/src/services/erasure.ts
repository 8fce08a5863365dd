import { clone, equals, type MessageInitShape as Init } from "@bufbuild/protobuf";

import type { Pool } from "../calls/pool.js";
import { prepare } from "../calls/requests.js";
import { bind, type Service } from "../calls/service.js";
import type { CallOptions } from "../calls/settings.js";
import { resumable } from "../calls/stream.js";
import { iso } from "../conversation/plain.js";
import { amend, badAnswer, EunoeError, present } from "../error.js";
import * as pb from "../generated/eunoe/erasure/v1/erasure_pb.js";
import { type Items, items } from "../pages.js";

/** The result of {@link Erasures.request}. */
export interface RequestedErasure {
  /** At least FENCED. That of a tenant may be REQUESTED, and with `acceptDeferral` one that is `deferred`. */
  erasure: pb.Erasure;
  /** False if the erasure already existed. */
  created: boolean;
  /** Personal data that the caller must keep: nothing else proves whom the receipt is about. May be empty. */
  ticket: string;
  /** To erase a tenant, a second person repeats the request with this id. */
  requestId: string;
}

/** Erasures and their receipts. */
export interface Erasures extends Service<typeof pb.ErasureService, "requestErasure" | "watchErasure"> {
  /** Starts an erasure. */
  request(
    request: Init<typeof pb.RequestErasureRequestSchema>,
    options?: CallOptions,
  ): Promise<RequestedErasure>;
  /** Yields the tenant's erasures, newest first. */
  readonly list: Items<Init<typeof pb.ListErasuresRequestSchema>, pb.Erasure>;
  /** Yields the current state and each change, until it is CANCELLED, or DESTROYED with no missing nodes. */
  readonly watch: Items<Init<typeof pb.WatchErasureRequestSchema>, pb.Erasure>;
  /**
   * Waits until the erasure has reached `state` or a later one, and fails with `ERASURE_CANCELLED` if it is
   * cancelled instead. To limit the wait, pass `AbortSignal.timeout(ms)` as the signal. The brake may hold an
   * erasure for days, so without a signal the wait for a `braked` one fails at once with `ERASURE_BRAKED`.
   */
  waitFor(
    request: Init<typeof pb.WatchErasureRequestSchema>,
    state: pb.ErasureState,
    options?: CallOptions,
  ): Promise<pb.Erasure>;
}

export function bindErasures(pool: Pool): Erasures {
  const { requestErasure, ...rpcs } = bind(pool, pb.ErasureService, ["watchErasure"]);
  return {
    ...rpcs,
    async request(init, options) {
      const request = prepare(pb.RequestErasureRequestSchema, init, pool.tenant);
      const { erasure, created, ticket } = await requestErasure(request, options);
      return { erasure: present(erasure), created, ticket, requestId: request.requestId };
    },
    list: items(rpcs.listErasures, (page) => page.erasures),
    watch: (request, options) => watch(pool, request, options),
    waitFor: (request, state, options) => waitFor(watch(pool, request, options), state, options?.signal),
  };
}

async function waitFor(
  changes: AsyncIterable<pb.Erasure>,
  state: pb.ErasureState,
  signal: AbortSignal | undefined,
): Promise<pb.Erasure> {
  let delay: string | undefined;
  try {
    for await (const erasure of changes) {
      if (erasure.state >= pb.ErasureState.CANCELLING && state < pb.ErasureState.CANCELLING) {
        const description = "the erasure was cancelled";
        throw new EunoeError({ code: "FAILED_PRECONDITION", reason: "ERASURE_CANCELLED", description });
      }
      if (erasure.state >= state) return erasure;
      delay = erasure.braked ? describeBrake(erasure) : undefined;
      if (delay !== undefined && signal === undefined && state < pb.ErasureState.CANCELLING) {
        const description = `${delay}; pass a signal to wait`;
        throw new EunoeError({ code: "FAILED_PRECONDITION", reason: "ERASURE_BRAKED", description, retryable: true });
      }
    }
  } catch (error) {
    if (delay === undefined || !(error instanceof EunoeError) || error.reason !== "CALL_CANCELLED") throw error;
    throw amend(error, { description: `${error.description}; ${delay}` });
  }
  throw badAnswer("the erasure ended without reaching that state");
}

function describeBrake({ holdEndTime }: pb.Erasure): string {
  const until = iso(holdEndTime);
  return `the erasure is fenced, but the tenant's brake keeps its keys until ${until} unless a DPO releases it`;
}

async function* watch(
  pool: Pool,
  init: Init<typeof pb.WatchErasureRequestSchema>,
  options?: CallOptions,
): AsyncGenerator<pb.Erasure, void> {
  const request = prepare(pb.WatchErasureRequestSchema, init, pool.tenant);
  let last: pb.Erasure | undefined;
  const accept = (response: pb.WatchErasureResponse): "deliver" | "last" | "skip" => {
    const erasure = present(response.erasure);
    // A new stream starts with the current state, and its node may lag behind the previous one.
    if (last && (erasure.state < last.state || equals(pb.ErasureSchema, erasure, last))) return "skip";
    last = clone(pb.ErasureSchema, erasure);
    const isDestroyed = erasure.state === pb.ErasureState.DESTROYED && erasure.missingNodes.length === 0;
    return isDestroyed || erasure.state === pb.ErasureState.CANCELLED ? "last" : "deliver";
  };
  const cursor = { request: () => request, accept };
  for await (const response of resumable(pool, pb.ErasureService.method.watchErasure, cursor, options)) {
    yield present(response.erasure);
  }
}
