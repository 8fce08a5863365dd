// What both entry points export. The other generated types are in @eunoe/client/proto/*.
export { timestampDate, timestampFromDate } from "@bufbuild/protobuf/wkt";

export { type CachedToken, cachedToken } from "./calls/cached-token.js";
export { newRequestId } from "./calls/requests.js";
export type { CallOptions, Timeouts } from "./calls/settings.js";
export type { TokenSource } from "./calls/tokens.js";
export type { Client } from "./client.js";
export type { OpenConversation, PlainErasure } from "./conversation/conversation.js";
export type { Change, ChangesOptions, Removal, Upsert } from "./conversation/changes.js";
export type { Consent, ConsentOptions } from "./conversation/consent.js";
export type { ConversationEvents, ConversationView, LiveView } from "./conversation/events.js";
export type { FollowOptions } from "./conversation/follow.js";
export type { ConnectionState } from "./conversation/hub.js";
export type { ConversationOptions } from "./conversation/open.js";
export type {
  PlainAck,
  PlainAnnotation,
  PlainAttachment,
  PlainDraft,
  PlainMessage,
  PlainPart,
  PlainParticipant,
  PlainReadMarker,
} from "./conversation/plain.js";
export { plainMessage } from "./conversation/plain.js";
export type { Positions } from "./conversation/positions.js";
export type { Edit, PlainEditAck } from "./conversation/revise.js";
export type { AnnotationDraft, AnswerOptions, Draft, DraftPart } from "./conversation/sender.js";
export type { PlainSummary, SummaryOptions } from "./conversation/summaries.js";
export { type ErrorCode, EunoeError, type Outcome } from "./error.js";
export * from "./generated/eunoe/chat/v1/chat_pb.js";
export * from "./generated/eunoe/desk/v1/desk_pb.js";
export * from "./generated/eunoe/erasure/v1/erasure_pb.js";
export * from "./generated/eunoe/policy/v1/processing_pb.js";
export * from "./generated/eunoe/rights/v1/consent_pb.js";
export * from "./generated/eunoe/rights/v1/subject_pb.js";
export * from "./input.js";
export { pages } from "./pages.js";
export type { AnswerInput, Chunks } from "./services/answer.js";
export type { Chat } from "./services/chat.js";
export type { Desk } from "./services/desk.js";
export type { Erasures, RequestedErasure } from "./services/erasure.js";
export type { Subjects } from "./services/subjects.js";
