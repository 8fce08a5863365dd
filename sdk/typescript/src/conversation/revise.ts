// Edits and redactions, with plain values.
import { checkKeys } from "../calls/keys.js";
import { malformed } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { iso, type Label, label, type PlainAck, type PlainMessage } from "./plain.js";
import { type Draft, partsOf } from "./sender.js";

/** The whole new content of a message. */
export interface Edit extends Pick<Draft, "text" | "parts" | "requestId"> {
  /** The edit fails with `EDITS_DIFFER` unless the message has had this many. */
  expectedEdits?: number | undefined;
}

/** Confirms an edit. Its `time` is that of the edit. */
export interface PlainEditAck extends Omit<PlainAck, "annotatorJoined"> {
  /** The number of this edit, which is the `expectedEdits` of the next. */
  edits: number;
}

export type RedactionLabel = Exclude<Label<typeof pb.RedactionReason>, "unspecified">;

/** A message as it was shown, or its id. */
export type MessageOrId = string | Pick<PlainMessage, "id" | "edits">;

export function nameOf(message: MessageOrId): { case: "messageId"; value: string } {
  const value = typeof message === "string" ? message : { ...message }.id;
  if (typeof value !== "string") throw malformed("must be a message, or its id", "message");
  return { case: "messageId", value };
}

/** Returns the fields of an `EditMessageRequest` that name the message and its content. */
export function editFields(
  message: MessageOrId,
  content: string | Edit,
): Pick<pb.EditMessageRequest, "message" | "parts" | "expectedEdits" | "requestId"> {
  const edit = typeof content === "string" ? { text: content } : { ...content };
  checkKeys({ name: "the edit", keys: ["text", "parts", "requestId", "expectedEdits"] }, edit);
  const name = nameOf(message);
  const { requestId = "", expectedEdits = typeof message === "string" ? undefined : message.edits } = edit;
  return { message: name, parts: partsOf(edit), requestId, expectedEdits };
}

export function plainEditAck(response: pb.EditMessageResponse): PlainEditAck {
  const { messageId: id, seq, edit: edits, time, state, replayed, masked } = response;
  return { id, seq: Number(seq), edits, time: iso(time), state: label(pb.ContentState, state), replayed, masked };
}
