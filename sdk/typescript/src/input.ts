// Shorthands for the nested values of requests.
import { create } from "@bufbuild/protobuf";

import { checkRequest } from "./calls/keys.js";
import {
  AttachmentSchema,
  type ConversationName,
  ConversationNameSchema,
  type Message,
  type Part,
  type Participant,
  ParticipantKind,
  ParticipantSchema,
  PartSchema,
} from "./generated/eunoe/chat/v1/chat_pb.js";

/** The person being served. */
export function visitor(subject: string): Participant {
  return create(ParticipantSchema, { subject, kind: ParticipantKind.VISITOR });
}

/** A person who serves visitors. */
export function agent(subject: string): Participant {
  return create(ParticipantSchema, { subject, kind: ParticipantKind.AGENT });
}

/** A program. */
export function bot(subject: string): Participant {
  return create(ParticipantSchema, { subject, kind: ParticipantKind.BOT });
}

/** Names a conversation by the id that the cluster assigned. */
export function byId(id: string): ConversationName {
  return create(ConversationNameSchema, { name: { case: "id", value: id } });
}

/** Names a conversation by the tenant's own reference. */
export function byRef(externalRef: string): ConversationName {
  return create(ConversationNameSchema, { name: { case: "externalRef", value: externalRef } });
}

/** A part that is text. */
export function text(value: string): Part {
  return create(PartSchema, { content: { case: "text", value } });
}

/** A part that references an upload. */
export function attachment(value: { id: string; name: string; contentType: string }): Part {
  checkRequest(AttachmentSchema, value);
  return create(PartSchema, { content: { case: "attachment", value } });
}

/** Returns the readable text parts of a message, one per line. */
export function textOf(message: Message): string {
  return message.parts.flatMap(({ content }) => (content.case === "text" ? [content.value] : [])).join("\n");
}
