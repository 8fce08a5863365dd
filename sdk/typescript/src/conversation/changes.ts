// Every new message of a tenant, for a back end. The stream names conversations, and their messages are then read.
import { create } from "@bufbuild/protobuf";
import { timestampFromMs, timestampMs } from "@bufbuild/protobuf/wkt";

import { checkKeys } from "../calls/keys.js";
import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { type Cursor, resumable, retriesAfterPolicyChange } from "../calls/stream.js";
import { isTemporary, pause } from "../calls/temporary.js";
import { EunoeError, malformed, present } from "../error.js";
import * as pb from "../generated/eunoe/desk/v1/desk_pb.js";
import { byId } from "../input.js";
import { pages } from "../pages.js";
import type { Chat } from "../services/chat.js";
import { type PlainMessage, plainMessage } from "./plain.js";

/** The key of the stream's position. The others are the ids of conversations. */
const STREAM = "stream";
/** How far the clock that dates a message may be behind that of the first start. */
const SKEW_MS = 60_000;
/** Small, because an erasure does not reach the messages that wait here. */
const PAGE_SIZE = 20;
/** The reasons for which one conversation may not be read, although others may. */
const WITHHELD = ["RESTRICTED", "PURPOSE_ENDED", "CONSENT_REQUIRED", "ERASED"];

/** Where a reader of changes saves what it has handled. It gets ids and numbers, and no content. A `Map` is one. */
export interface Positions {
  get(key: string): string | undefined | Promise<string | undefined>;
  set(key: string, value: string): unknown;
  delete(key: string): unknown;
}

/** The settings of `client.changes`. */
export interface ChangesOptions {
  /** The purpose for which the messages are read. */
  purpose: string;
  /** If it is empty, the changes start now. */
  positions: Positions;
  /** Whether the messages that are annotations come too. */
  annotations?: boolean | undefined;
}

/** A new message. */
export interface Change {
  conversationId: string;
  message: PlainMessage;
}

interface Source extends ChangesOptions {
  chat: Chat;
  options: CallOptions | undefined;
}

/** Yields each new message at least once. It counts as handled when the caller asks for the next. */
export async function* changes(
  pool: Pool,
  chat: Chat,
  settings: ChangesOptions,
  options?: CallOptions,
): AsyncGenerator<Change, void> {
  checkKeys({ name: "the changes' options", keys: ["purpose", "positions", "annotations"] }, settings);
  if (!settings.purpose) throw malformed("changes need a purpose", "purpose");
  if (typeof settings.positions?.get !== "function") throw malformed("changes need positions, such as a Map", "positions");
  for (;;) {
    try {
      return yield* follow(pool, { ...settings, chat, options });
    } catch (error) {
      if (!(error instanceof EunoeError && isTemporary(pool, error))) throw error;
      await pause(pool, options?.signal);
    }
  }
}

async function* follow(pool: Pool, source: Source): AsyncGenerator<Change, void> {
  const { purpose, positions, options } = source;
  let saved = (await positions.get(STREAM))?.trim();
  const [, since = "", position = ""] = /^(\d+) (\S+)$/.exec(saved ?? "") ?? [];
  if (saved !== undefined && since === "") throw malformed("the saved position is damaged", "positions");
  const request = create(pb.WatchInboxRequestSchema, { tenant: pool.tenant, filter: { purpose }, position, headsOnly: true });
  let sinceMs = since === "" ? undefined : Number(since);
  for await (const response of resumable(pool, pb.DeskService.method.watchInbox, headsCursor(request), options)) {
    sinceMs ??= timestampMs(present(response.time)) - SKEW_MS;
    for (const head of response.heads) yield* unhandled(source, head, sinceMs);
    for (const id of response.erasedIds) await positions.delete(id);
    const reached = `${String(sinceMs)} ${response.position}`;
    if (reached !== saved) await positions.set(STREAM, (saved = reached));
  }
}

function headsCursor(request: pb.WatchInboxRequest): Cursor<pb.WatchInboxRequest, pb.WatchInboxResponse> {
  return {
    request: () => request,
    accept({ time, position }) {
      if (time === undefined) {
        const description = "this node cannot report changes until it is upgraded";
        throw new EunoeError({ code: "FAILED_PRECONDITION", reason: "UPGRADE_UNDER_WAY", description, fromNode: true });
      }
      request.position = position;
      return "deliver";
    },
    retries: retriesAfterPolicyChange,
  };
}

/** Stops at the head, so that a busy conversation does not delay the others without end. */
async function* unhandled(source: Source, { conversationId, headSeq }: pb.Head, sinceMs: number): AsyncGenerator<Change, void> {
  const { chat, purpose, positions, options } = source;
  const last = (await positions.get(conversationId))?.trim();
  if (!/^\d+$/.test(last ?? "0")) throw malformed("the saved position of a conversation is damaged", "positions");
  if (BigInt(last ?? 0) >= headSeq) return;
  const start = last
    ? ({ case: "fromSeq", value: BigInt(last) + 1n } as const)
    : ({ case: "fromTime", value: timestampFromMs(sinceMs) } as const);
  const request = { conversation: byId(conversationId), purpose, start, pageSize: PAGE_SIZE };
  try {
    for await (const page of pages(chat.listMessages, request, options)) {
      for (const message of page.messages.map(plainMessage)) {
        const isWanted = source.annotations || message.annotation === undefined;
        if (isWanted && message.state !== "erased" && message.state !== "withheld") yield { conversationId, message };
        await positions.set(conversationId, String(message.seq));
        if (message.seq >= headSeq) return;
      }
    }
  } catch (thrown) {
    const { fromNode, code, reason } = fromThrown(thrown);
    if (!(fromNode && (code === "NOT_FOUND" || WITHHELD.includes(reason)))) throw thrown;
  }
}
