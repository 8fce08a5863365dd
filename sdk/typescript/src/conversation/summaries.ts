// A person's list of conversations, as plain values.
import { checkKeys } from "../calls/keys.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import { malformed, present } from "../error.js";
import { ConversationState } from "../generated/eunoe/chat/v1/chat_pb.js";
import type { InboxEntry } from "../generated/eunoe/desk/v1/desk_pb.js";
import { pages } from "../pages.js";
import type { Desk } from "../services/desk.js";
import { iso, type Label, label, type PlainParticipant, plainParticipant } from "./plain.js";

/** Selects a person's conversations. */
export interface SummaryOptions {
  purpose: string;
  /** Default: the person whom the token names. */
  subject?: string | undefined;
  /** Only the support conversations that are about the person, and not those that they joined. */
  ownOnly?: boolean | undefined;
}

/** A conversation as one person sees it. A visitor's has nothing of private notes. */
export interface PlainSummary {
  id: string;
  title: string;
  state: Label<typeof ConversationState>;
  /** Of the last message, or of the creation. */
  time: string;
  /** The first 200 characters of the last readable message. */
  preview: string;
  previewAuthor?: PlainParticipant;
  /** The messages of others after the person's read marker and last message, among the last 100. */
  unread: number;
}

/** Yields the entries of all pages. A person or a tenant that is not stored has none. */
export async function* entriesOf(desk: Desk, request: SummaryOptions, options?: CallOptions): AsyncGenerator<InboxEntry, void> {
  checkKeys({ name: "the summaries' options", keys: ["purpose", "subject", "ownOnly"] }, request);
  const { purpose, subject, ownOnly } = request;
  try {
    for await (const page of pages(desk.listSummaries, { purpose, subject, ownOnly }, options)) yield* page.entries;
  } catch (thrown) {
    const { code, field } = fromThrown(thrown);
    if (code === "INVALID_ARGUMENT" && field === "subject" && !subject) {
      throw malformed("must name the person whose conversations are listed, unless a token names them", "subject");
    }
    if (code !== "NOT_FOUND" || (field !== "subject" && field !== "tenant")) throw thrown;
  }
}

export async function* summaries(...settings: Parameters<typeof entriesOf>): AsyncGenerator<PlainSummary, void> {
  for await (const { conversation, activityTime, preview, previewAuthor, unread } of entriesOf(...settings)) {
    const { id, title, state } = present(conversation);
    const author = previewAuthor && { previewAuthor: plainParticipant(previewAuthor) };
    yield { id, title, state: label(ConversationState, state), time: iso(activityTime), preview, ...author, unread };
  }
}
