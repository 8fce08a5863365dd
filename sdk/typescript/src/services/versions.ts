// A node of an older release ignores new fields. It would show a private note to the visitor, and store a reply as a root.
import type { Pool } from "../calls/pool.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { unary } from "../calls/unary.js";
import { amend, EunoeError } from "../error.js";
import type { MessageInput } from "../generated/eunoe/chat/v1/chat_pb.js";
import { ClusterService } from "../generated/eunoe/cluster/v1/cluster_pb.js";
import { DeskService } from "../generated/eunoe/desk/v1/desk_pb.js";

const NOTES_VERSION = 7;
const PARENTS_VERSION = 17;
const EXPECTED_EDITS_VERSION = 18;
/** The version of a cluster never decreases, so one confirmation is enough. */
const confirmed = new WeakMap<Pool, number>();

function isConfirmed(pool: Pool, version: number): boolean {
  return (confirmed.get(pool) ?? 0) >= version;
}

function confirm(pool: Pool, version: number): void {
  if (!isConfirmed(pool, version)) confirmed.set(pool, version);
}

/** Fails unless the cluster stores all fields of `messages`. */
export async function requireFields(pool: Pool, messages: MessageInput[], options?: CallOptions): Promise<void> {
  if (messages.some(({ parentMessageId }) => parentMessageId !== "")) await requireParents(pool, options);
  await requireNotes(pool, messages, options);
}

/** Fails unless the cluster has replies and annotations. */
export function requireParents(pool: Pool, options?: CallOptions): Promise<void> {
  return requireVersion(pool, PARENTS_VERSION, "has no replies or annotations", options);
}

/** Fails unless every node compares the number of edits. */
export function requireExpectedEdits(pool: Pool, options?: CallOptions): Promise<void> {
  return requireVersion(pool, EXPECTED_EDITS_VERSION, "cannot compare the number of edits", options);
}

/** Every role may ask. */
async function requireVersion(pool: Pool, needed: number, lack: string, options?: CallOptions): Promise<void> {
  if (isConfirmed(pool, needed)) return;
  let version = 0;
  try {
    version = (await unary(pool, ClusterService.method.describeCaller, {}, options)).response.clusterVersion;
  } catch (thrown) {
    const error = fromThrown(thrown);
    if (error.reason !== "UNIMPLEMENTED") throw amend(error, { outcome: "no_effect" });
  }
  if (version < needed) {
    const description = `the cluster ${lack} until it is fully upgraded`;
    throw new EunoeError({ code: "FAILED_PRECONDITION", reason: "UPGRADE_UNDER_WAY", description });
  }
  confirm(pool, version);
}

async function requireNotes(pool: Pool, messages: MessageInput[], options?: CallOptions): Promise<void> {
  const first = messages.find((message) => message.private || message.time !== undefined);
  if (first === undefined || isConfirmed(pool, NOTES_VERSION)) return;
  let isSupported;
  try {
    isSupported = (await byStatus(pool, options)) ?? (await byInbox(pool, first.purpose, options));
  } catch (thrown) {
    const error = fromThrown(thrown);
    const description = `cannot confirm that the cluster stores private notes and times: ${error.description}`;
    throw amend(error, { description, outcome: "no_effect" });
  }
  if (!isSupported) {
    const description = "the cluster cannot store private notes or times until it is fully upgraded";
    throw new EunoeError({ code: "FAILED_PRECONDITION", reason: "UPGRADE_UNDER_WAY", description });
  }
  confirm(pool, NOTES_VERSION);
}

/** Returns `undefined` if the caller may not read the status. */
async function byStatus(pool: Pool, options?: CallOptions): Promise<boolean | undefined> {
  try {
    const { response } = await unary(pool, ClusterService.method.getStatus, {}, options);
    return response.clusterVersion >= NOTES_VERSION;
  } catch (error) {
    if (fromThrown(error).code === "PERMISSION_DENIED") return undefined;
    throw error;
  }
}

/** Only a cluster that stores notes serves an inbox. */
async function byInbox(pool: Pool, purpose: string, options?: CallOptions): Promise<boolean> {
  const retries = (error: EunoeError): boolean => error.retryable && error.reason !== "INDEX_BUILDING";
  try {
    await unary(pool, DeskService.method.listInbox, { filter: { purpose }, pageSize: 1 }, options, {
      retries,
    });
    return true;
  } catch (error) {
    const { reason } = fromThrown(error);
    if (reason === "INDEX_BUILDING") return true;
    if (reason === "UNIMPLEMENTED") return false;
    throw error;
  }
}
