// Every change of what a tenant's back end may read, so that its copy stays equal to a fresh read.
import { create } from "@bufbuild/protobuf";

import { checkKeys } from "../calls/keys.js";
import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { type Cursor, resumable, retriesAfterPolicyChange } from "../calls/stream.js";
import { isTemporary, pause } from "../calls/temporary.js";
import { unary } from "../calls/unary.js";
import { EunoeError, malformed, present } from "../error.js";
import * as pb from "../generated/eunoe/desk/v1/desk_pb.js";
import { warn } from "../warn.js";
import { type PlainMessage, plainMessage } from "./plain.js";
import { load, type Positions, save, STREAM } from "./positions.js";

/** Stands for an empty position in a saved value. */
const NO_COPY = "-";
/** The sequence number of the removal of a whole conversation. */
const ALL = 0;
const KINDS: Partial<Record<pb.ChangeKind, Upsert["kind"]>> = {
  [pb.ChangeKind.MESSAGE]: "message",
  [pb.ChangeKind.EDITED]: "edited",
  [pb.ChangeKind.RESTORED]: "restored",
};

/** The settings of `client.changes`. */
export interface ChangesOptions {
  /** The purpose for which the messages are read. */
  purpose: string;
  /** If it is empty, the changes start now. */
  positions: Positions;
  /** Whether the messages that are annotations come too. */
  annotations?: boolean | undefined;
  /** Whether empty positions start with all existing messages. */
  history?: boolean | undefined;
}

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
export type Change = Upsert | Removal;

/** Yields each change at least once. It counts as handled when the caller asks for the next. */
export async function* changes(pool: Pool, settings: ChangesOptions, options?: CallOptions): AsyncGenerator<Change, void> {
  checkSettings(settings);
  const { purpose, positions, annotations, history } = settings;
  const reader = new Reader(pool, purpose, positions, options);
  for (let hasWaited = false; ; await pause(pool, options?.signal)) {
    try {
      for await (const change of reader.follow({ fromNow: !history && !hasWaited })) {
        if (annotations || change.message?.annotation === undefined) yield change;
      }
    } catch (error) {
      if (isUnknownTenant(error)) {
        if ((await positions.get(STREAM)) !== undefined) yield* reader.removeAll();
        if (!hasWaited) warn("the tenant does not exist; changes() waits for it");
        hasWaited = true;
      } else if (!(error instanceof EunoeError && isTemporary(pool, error))) {
        throw error;
      }
    }
  }
}

function checkSettings(settings: ChangesOptions): void {
  checkKeys({ name: "the changes' options", keys: ["purpose", "positions", "annotations", "history"] }, settings);
  if (!settings.purpose) throw malformed("changes need a purpose", "purpose");
  if ((["get", "set", "delete", "clear"] as const).some((name) => typeof settings.positions?.[name] !== "function")) {
    throw malformed("changes need positions with get, set, delete and clear, such as a Map", "positions");
  }
}

function isUnknownTenant(error: unknown): boolean {
  return error instanceof EunoeError && error.fromNode && error.code === "NOT_FOUND" && error.field === "tenant";
}

class Reader {
  constructor(
    private readonly pool: Pool,
    private readonly purpose: string,
    private readonly positions: Positions,
    private readonly options: CallOptions | undefined,
  ) {}

  /** Continues from the saved positions until a call fails. `fromNow` matters only if there are none. */
  async *follow({ fromNow }: { fromNow: boolean }): AsyncGenerator<Change, void> {
    const { pool, purpose, positions, options } = this;
    let [position = "", ...unread] = await load(positions, STREAM);
    const request = create(pb.WatchChangesRequestSchema, { tenant: pool.tenant, purpose, position, relist: true, fromNow });
    for await (const response of resumable(pool, pb.DeskService.method.watchChanges, cursor(request), options)) {
      if (response.reset) {
        yield* this.removeAll();
        [position, unread] = ["", []];
      }
      unread.push(...response.conversations.map((it) => it.conversationId));
      // A start without a position, or at a time, would not report the erasure of what the caller is about to copy.
      if (unread.length > 0 && !isIssued(position)) await save(positions, STREAM, response.position, unread);
      const heads = new Map(response.conversations.map((it) => [it.conversationId, Number(it.headSeq)]));
      for (const id of unread) yield* this.#read(id, heads.get(id) ?? 0, response);
      if (unread.length > 0 || response.position !== position) await save(positions, STREAM, response.position);
      [position, unread] = [response.position, []];
    }
  }

  /** The positions go once the caller has handled the removal, so that a crash repeats it. */
  async *removeAll(): AsyncGenerator<Removal, void> {
    yield { kind: "removed" };
    await this.positions.clear();
  }

  /**
   * A node takes the copy to be exactly at its position. So the numbers of a page are saved before it is yielded, and
   * after an interruption, those that the node does not send again are removed.
   */
  async *#read(conversationId: string, headSeq: number, named: pb.WatchChangesResponse): AsyncGenerator<Change, void> {
    const { sinceTime, handledTime } = named;
    const { pool, purpose, positions, options } = this;
    const [start = "", ...numbers] = await load(positions, conversationId);
    const [saved = "", last = 0] = start.split(":");
    let [position, handled, doubtful] = [saved === NO_COPY ? "" : saved, Number(last), numbers.map(Number)];
    const keep = (at: string, unfinished: number[] = []): Promise<void> =>
      save(positions, conversationId, at && `${at}:${String(handled)}`, unfinished.map(String));
    for (;;) {
      const request = { conversationId, purpose, position, sinceTime, handledTime };
      const { response: page } = await unary(pool, pb.DeskService.method.listChanges, request, options);
      const sent = page.changes.map(({ seq }) => Number(seq));
      // The caller may have emptied a copy that the node takes to be whole. From a number, the node restores it.
      if (isIssued(position) && doubtful.includes(ALL) && !sent.includes(ALL)) {
        position = handled > 0 ? String(handled) : "";
        continue;
      }
      const touched = [...new Set([...doubtful, ...sent])].sort((first, second) => first - second);
      if (touched.length > doubtful.length) await keep(position || NO_COPY, touched);
      for (const seq of doubtful) if (!sent.includes(seq)) yield removal(conversationId, seq);
      for (const change of page.changes) yield plainChange(conversationId, change);
      handled = Math.max(handled, ...sent);
      if (touched.length > 0 || page.position !== position) await keep(page.position);
      // The stream names a conversation again that has grown since, so a busy one need not delay the others.
      if (!page.hasMore || (headSeq > 0 && sent.some((seq) => seq > headSeq))) return;
      [position, doubtful] = [page.position, []];
    }
  }
}

/** Whether a position is from a node, and neither empty nor a number. */
function isIssued(position: string): boolean {
  return /\D/.test(position);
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

function plainChange(conversationId: string, change: pb.Change): Change {
  const seq = Number(change.seq);
  if (change.kind === pb.ChangeKind.REMOVED) return removal(conversationId, seq);
  return { kind: present(KINDS[change.kind]), conversationId, seq, message: plainMessage(present(change.message)) };
}
