// Every change of what a tenant's back end may read, so that its copy stays equal to a fresh read.
import { create } from "@bufbuild/protobuf";

import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { type Cursor, resumable, retriesAfterPolicyChange } from "../calls/stream.js";
import { unary } from "../calls/unary.js";
import { present } from "../error.js";
import * as pb from "../generated/eunoe/desk/v1/desk_pb.js";
import { type PlainMessage, plainMessage } from "./plain.js";
import { type ClearablePositions, COMPLETE, isUnknownTenant, saved, STREAM } from "./positions.js";

/** A position, and the conversations that must still be read before it is reached. */
const SAVED_STREAM = new RegExp(`^${COMPLETE}\\S+( [0-9a-f]{32})*$`);
/** A position, and the sequence numbers of the page that is being handled. */
const SAVED_CONVERSATION = new RegExp(`^${COMPLETE}\\S+( \\d+)*$`);
/** Stands for an empty position in a saved value. */
const NO_COPY = "-";
/** The sequence number of the removal of a whole conversation. */
const ALL = 0;
const KINDS: Partial<Record<pb.ChangeKind, Upsert["kind"]>> = {
  [pb.ChangeKind.MESSAGE]: "message",
  [pb.ChangeKind.EDITED]: "edited",
  [pb.ChangeKind.RESTORED]: "restored",
};

/** Store this message, in the place of any that has its `conversationId` and `seq`. */
export interface Upsert {
  /** `restored` is a message that was removed, or that could not be read when it was new. */
  kind: "message" | "edited" | "restored";
  conversationId: string;
  seq: number;
  message: PlainMessage;
}

/** Delete one message, without `seq` the whole conversation, and without `conversationId` the whole copy. */
export interface Removal {
  kind: "removed";
  conversationId?: string;
  seq?: number;
  message?: undefined;
}

/** One step that keeps a copy equal to a fresh read. */
export type CompleteChange = Upsert | Removal;

export class CopyReader {
  constructor(
    private readonly pool: Pool,
    private readonly purpose: string,
    private readonly positions: ClearablePositions,
    private readonly options: CallOptions | undefined,
  ) {}

  /** Continues from the saved positions until a call fails. */
  async *follow(): AsyncGenerator<CompleteChange, void> {
    const { pool, purpose, options } = this;
    let [position = "", ...unread] = (await this.#saved(STREAM, SAVED_STREAM)).split(" ");
    const request = create(pb.WatchChangesRequestSchema, { tenant: pool.tenant, purpose, position, relist: true });
    try {
      for await (const response of resumable(pool, pb.DeskService.method.watchChanges, cursor(request), options)) {
        if (response.reset) {
          yield* this.#removeAll();
          [position, unread] = ["", []];
        }
        unread.push(...response.conversations.map((it) => it.conversationId));
        // No earlier position would report the erasure of what the caller is about to copy.
        if (unread.length > 0 && position === "") await this.#save(STREAM, response.position, unread);
        for (const conversationId of unread) yield* this.#read(conversationId);
        if (unread.length > 0 || response.position !== position) await this.#save(STREAM, response.position);
        [position, unread] = [response.position, []];
      }
    } catch (error) {
      if (isUnknownTenant(error) && (await this.positions.get(STREAM)) !== undefined) yield* this.#removeAll();
      throw error;
    }
  }

  /** The positions go once the caller has handled the removal, so that a crash repeats it. */
  async *#removeAll(): AsyncGenerator<Removal, void> {
    yield { kind: "removed" };
    await this.positions.clear();
  }

  /**
   * A node takes the copy to be exactly at its position. So the numbers of a page are saved before it is yielded, and
   * after an interruption, those that the node does not send again are removed.
   */
  async *#read(conversationId: string): AsyncGenerator<CompleteChange, void> {
    const { pool, purpose, options } = this;
    const [start = "", ...numbers] = (await this.#saved(conversationId, SAVED_CONVERSATION)).split(" ");
    let doubtful = numbers.map(Number);
    let position = start === NO_COPY || doubtful.includes(ALL) ? "" : start;
    for (let hasMore = true; hasMore; doubtful = []) {
      const request = { conversationId, purpose, position };
      const { response: page } = await unary(pool, pb.DeskService.method.listChanges, request, options);
      const sent = page.changes.map(({ seq }) => Number(seq));
      const touched = [...new Set([...doubtful, ...sent])].sort((first, second) => first - second);
      if (touched.length > doubtful.length) await this.#save(conversationId, position || NO_COPY, touched.map(String));
      for (const seq of doubtful) if (!sent.includes(seq)) yield removal(conversationId, seq);
      for (const change of page.changes) yield plainChange(conversationId, change);
      if (touched.length > 0 || page.position !== position) await this.#save(conversationId, page.position);
      ({ position, hasMore } = page);
    }
  }

  async #saved(key: string, pattern: RegExp): Promise<string> {
    return (await saved(this.positions, key, pattern, { complete: true })).slice(COMPLETE.length);
  }

  async #save(key: string, position: string, unfinished: string[] = []): Promise<void> {
    if (position === "") await this.positions.delete(key);
    else await this.positions.set(key, COMPLETE + [position, ...unfinished].join(" "));
  }
}

function cursor(request: pb.WatchChangesRequest): Cursor<pb.WatchChangesRequest, pb.WatchChangesResponse> {
  return {
    request: () => request,
    accept({ position }) {
      request.position = position;
      return "deliver";
    },
    retries: retriesAfterPolicyChange,
  };
}

function removal(conversationId: string, seq: number): Removal {
  return { kind: "removed", conversationId, ...(seq !== ALL && { seq }) };
}

function plainChange(conversationId: string, change: pb.Change): CompleteChange {
  const seq = Number(change.seq);
  if (change.kind === pb.ChangeKind.REMOVED) return removal(conversationId, seq);
  return { kind: present(KINDS[change.kind]), conversationId, seq, message: plainMessage(present(change.message)) };
}
