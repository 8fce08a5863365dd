// Messages and acks as plain values, which `JSON.stringify` accepts.
import { type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";
import { base64Encode } from "@bufbuild/protobuf/wire";

import { present } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { textOf } from "../input.js";

/** The lower-case name of an enum's value. A value from a later release is `unspecified`. */
export type Label<Enum> = Lowercase<keyof Enum & string> | "unspecified";

export interface PlainParticipant {
  /** Empty if it is erased. */
  subject: string;
  kind: Label<typeof pb.ParticipantKind>;
}

export interface PlainAttachment {
  id: string;
  name: string;
  contentType: string;
  size: number;
}

export type PlainPart =
  | { type: "text"; text: string }
  | { type: "data"; contentType: string; base64: string }
  | { type: "quote"; messageId: string }
  | { type: "attachment"; id: string; name: string; contentType: string; size: number }
  | { type: "unreadable"; state: Label<typeof pb.ContentState> };

/** One author's state on a message, such as a reaction or a rating. */
export interface PlainAnnotation {
  /** Empty if it is not readable. */
  name: string;
  /** Empty takes the annotation back. */
  value: string;
  author: PlainParticipant;
  /** The author's. The SDK always sets it. */
  subject?: string;
  /** The author's. The SDK always sets it. */
  kind?: PlainParticipant["kind"];
  /** The sequence number of the message that stores it. */
  seq: number;
  private: boolean;
}

/** A message. Its times are in ISO 8601, in UTC. */
export interface PlainMessage {
  id: string;
  seq: number;
  time: string;
  author: PlainParticipant;
  /** The author's. The SDK always sets it. */
  subject?: string;
  /** The author's. The SDK always sets it. */
  kind?: PlainParticipant["kind"];
  /** The readable text parts, one per line. */
  text: string;
  parts: PlainPart[];
  /** The readable attachments among `parts`. The SDK always sets it. */
  attachments?: PlainAttachment[];
  state: Label<typeof pb.ContentState>;
  private: boolean;
  edits: number;
  editTime?: string;
  redaction?: { reason: Label<typeof pb.RedactionReason>; time: string };
  /** The message that it replies to or annotates. */
  parentId?: string;
  /** The number of its replies. Absent if it has none, and in events. */
  replies?: number;
  /** Its current annotations, oldest first. Absent if it has none, and in events. */
  annotations?: PlainAnnotation[];
  /** Set if `annotations` is computed from only its newest 256. */
  moreAnnotations?: true;
  /** Set if the message itself is an annotation of its parent. */
  annotation?: PlainAnnotation;
}

/** A bot's unfinished message. Show it, and never store it. */
export interface PlainDraft {
  /** The id that the finished message will have. */
  id: string;
  author: PlainParticipant;
  /** The author's. */
  subject: string;
  /** The author's. */
  kind: PlainParticipant["kind"];
  /** The whole text so far. */
  text: string;
  private: boolean;
  /** The message that it will reply to. */
  parentId?: string;
}

/** The last message that a participant has read. */
export interface PlainReadMarker {
  participant: PlainParticipant;
  seq: number;
}

/** Confirms that a message is stored. */
export interface PlainAck {
  /** The message's id. */
  id: string;
  seq: number;
  time: string;
  state: Label<typeof pb.ContentState>;
  /** Whether an earlier call with the same request id had stored it. */
  replayed: boolean;
  /** How many card numbers and IBANs were masked. */
  masked: number;
  /** Whether an annotation has made its author a participant, who can now read the conversation. */
  annotatorJoined?: boolean;
}

/** Converts a message from any call of the client. */
export function plainMessage(message: pb.Message): PlainMessage {
  const { id, edits, editTime, redaction, parentMessageId, replies, annotations, annotation } = message;
  const author = plainParticipant(message.author);
  return {
    id,
    seq: Number(message.seq),
    time: iso(message.time),
    author,
    ...author,
    text: textOf(message),
    parts: message.parts.map(plainPart),
    attachments: message.parts.flatMap(({ content }) => (content.case === "attachment" ? plainFile(content.value) : [])),
    state: label(pb.ContentState, message.state),
    private: message.private,
    edits,
    ...(editTime && { editTime: iso(editTime) }),
    ...(redaction && {
      redaction: { reason: label(pb.RedactionReason, redaction.reason), time: iso(redaction.time) },
    }),
    ...(parentMessageId && { parentId: parentMessageId }),
    ...(replies > 0 && { replies }),
    ...(annotations.length > 0 && { annotations: annotations.map(plainAnnotation) }),
    ...(message.moreAnnotations && { moreAnnotations: true }),
    ...(annotation && { annotation: plainAnnotation(annotation) }),
  };
}

function plainAnnotation({ name, value, author, seq, private: isPrivate }: pb.Annotation): PlainAnnotation {
  const plain = plainParticipant(author);
  return { name, value, author: plain, ...plain, seq: Number(seq), private: isPrivate };
}

function plainFile({ id, name, contentType, size }: pb.Attachment): PlainAttachment {
  return { id, name, contentType, size: Number(size) };
}

export function plainDraft(draft: pb.Draft): PlainDraft {
  const { messageId: id, text, parentMessageId: parentId } = draft;
  const author = plainParticipant(draft.author);
  return { id, author, ...author, text, private: draft.private, ...(parentId && { parentId }) };
}

export function plainAck(ack: pb.Ack): PlainAck {
  const { messageId: id, seq, time, state, replayed, masked, annotatorJoined } = ack;
  return {
    id,
    seq: Number(seq),
    time: iso(time),
    state: label(pb.ContentState, state),
    replayed,
    masked,
    annotatorJoined,
  };
}

export function plainParticipant(participant: pb.Participant | undefined): PlainParticipant {
  return { subject: participant?.subject ?? "", kind: label(pb.ParticipantKind, participant?.kind ?? 0) };
}

export function label<Enum extends Record<number, string>>(names: Enum, value: number): Label<Enum> {
  return (names[value]?.toLowerCase() ?? "unspecified") as Label<Enum>;
}

function plainPart({ content, state }: pb.Part): PlainPart {
  switch (content.case) {
    case "text":
      return { type: "text", text: content.value };
    case "data":
      return { type: "data", contentType: content.value.contentType, base64: base64Encode(content.value.value) };
    case "quotedMessageId":
      return { type: "quote", messageId: content.value };
    case "attachment":
      return { type: "attachment", ...plainFile(content.value) };
    case undefined:
      return { type: "unreadable", state: label(pb.ContentState, state) };
  }
}

export function iso(time: Timestamp | undefined): string {
  return timestampDate(present(time)).toISOString();
}
