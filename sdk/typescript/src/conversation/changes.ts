// The changes of a tenant, for a back end. The stream names conversations, and their messages are then read.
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
import { warn } from "../warn.js";
import { type CompleteChange, CopyReader, type Upsert } from "./copy.js";
import { type PlainMessage, plainMessage } from "./plain.js";
import { type ClearablePositions, isUnknownTenant, type Positions, saved, STREAM } from "./positions.js";

/** Takes the place of the stream's position until the first response for a new tenant is handled. */
const BEGINNING = "beginning";
/** How far the clock that dates a message may be behind that of the first start. */
const SKEW_MS = 60_000;
/** Small, because an erasure does not reach the messages that wait here. */
const PAGE_SIZE = 20;
/** The reasons for which one conversation may not be read, although others may. */
const WITHHELD = ["RESTRICTED", "PURPOSE_ENDED", "CONSENT_REQUIRED", "ERASED"];

/** The settings of `client.changes`. */
export interface ChangesOptions {
  /** The purpose for which the messages are read. */
  purpose: string;
  /** If it is empty, the changes start now. */
  positions: Positions;
  /** Whether the messages that are annotations come too. */
  annotations?: boolean | undefined;
  complete?: false | undefined;
}

/** The settings of `client.changes` for a caller that keeps a copy. */
export interface CompleteChangesOptions extends Omit<ChangesOptions, "positions" | "complete"> {
  /** If it is empty, the changes start with all existing messages. Each mode needs its own. */
  positions: ClearablePositions;
  complete: true;
}

/** A new message. The SDK sets every field. The optional ones are for programs that build such a value themselves. */
export interface Change {
  kind?: "message";
  conversationId: string;
  seq?: number;
  message: PlainMessage;
}

interface Source extends ChangesOptions {
  chat: Chat;
  options: CallOptions | undefined;
}

/** Yields each change at least once. It counts as handled when the caller asks for the next. */
export async function* changes(
  pool: Pool,
  chat: Chat,
  settings: ChangesOptions | CompleteChangesOptions,
  options?: CallOptions,
): AsyncGenerator<CompleteChange, void> {
  checkSettings(settings);
  for (let hasWaited = false; ; await pause(pool, options?.signal)) {
    const all = settings.complete
      ? new CopyReader(pool, settings.purpose, settings.positions, options).follow()
      : newMessages(pool, { ...settings, chat, options }, hasWaited);
    try {
      for await (const change of all) if (settings.annotations || change.message?.annotation === undefined) yield change;
    } catch (error) {
      if (isUnknownTenant(error) && (await settings.positions.get(STREAM)) === undefined) {
        if (!hasWaited) warn("the tenant does not exist; changes() waits for it");
        hasWaited = true;
      } else if (!(error instanceof EunoeError && isTemporary(pool, error))) {
        throw error;
      }
    }
  }
}

function checkSettings(settings: ChangesOptions | CompleteChangesOptions): void {
  checkKeys({ name: "the changes' options", keys: ["purpose", "positions", "annotations", "complete"] }, settings);
  if (!settings.purpose) throw malformed("changes need a purpose", "purpose");
  if (typeof settings.positions?.get !== "function") throw malformed("changes need positions, such as a Map", "positions");
  if (settings.complete && typeof settings.positions.clear !== "function") {
    throw malformed("complete changes need positions with clear(), such as a Map", "positions");
  }
}

async function* newMessages(pool: Pool, source: Source, isNewTenant: boolean): AsyncGenerator<Upsert, void> {
  const { purpose, positions, options } = source;
  let last = await saved(positions, STREAM, /^\d+ \S+$/);
  const start = last || (isNewTenant ? `0 ${BEGINNING}` : "");
  const [since = "", position = ""] = start.split(" ");
  const request = create(pb.WatchInboxRequestSchema, { tenant: pool.tenant, filter: { purpose }, headsOnly: true });
  if (position === BEGINNING) request.fromBeginning = true;
  else request.position = position;
  let sinceMs = since === "" ? undefined : Number(since);
  for await (const response of resumable(pool, pb.DeskService.method.watchInbox, headsCursor(request), options)) {
    if (start && !last) await positions.set(STREAM, (last = start));
    sinceMs ??= timestampMs(present(response.time)) - SKEW_MS;
    for (const head of response.heads) yield* unhandled(source, head, sinceMs);
    for (const id of response.erasedIds) await positions.delete(id);
    const reached = `${String(sinceMs)} ${response.position}`;
    if (reached !== last) await positions.set(STREAM, (last = reached));
  }
}

function headsCursor(request: pb.WatchInboxRequest): Cursor<pb.WatchInboxRequest, pb.WatchInboxResponse> {
  return {
    request: () => request,
    accept({ position }) {
      request.position = position;
      return "deliver";
    },
    retries: retriesAfterPolicyChange,
  };
}

/** Stops at the head, so that a busy conversation does not delay the others without end. */
async function* unhandled(source: Source, { conversationId, headSeq }: pb.Head, sinceMs: number): AsyncGenerator<Upsert, void> {
  const { chat, purpose, positions, options } = source;
  const last = await saved(positions, conversationId, /^\d+$/);
  if (BigInt(last) >= headSeq) return;
  const start = last || sinceMs === 0
    ? ({ case: "fromSeq", value: BigInt(last) + 1n } as const)
    : ({ case: "fromTime", value: timestampFromMs(sinceMs) } as const);
  const request = { conversation: byId(conversationId), purpose, start, pageSize: PAGE_SIZE };
  try {
    for await (const page of pages(chat.listMessages, request, options)) {
      for (const message of page.messages.map(plainMessage)) {
        const { seq, state } = message;
        if (state !== "erased" && state !== "withheld") yield { kind: "message", conversationId, seq, message };
        await positions.set(conversationId, String(seq));
        if (seq >= headSeq) return;
      }
    }
  } catch (thrown) {
    const { fromNode, code, reason } = fromThrown(thrown);
    if (!(fromNode && (code === "NOT_FOUND" || WITHHELD.includes(reason)))) throw thrown;
  }
}
