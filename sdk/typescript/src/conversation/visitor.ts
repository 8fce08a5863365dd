// A conversation object's visitor: what they may see, and whom `erase` is about.
import { fromThrown } from "../calls/status.js";
import { malformed } from "../error.js";
import {
  ContentState,
  type Conversation,
  type ConversationName,
  type Participant,
  ParticipantKind,
} from "../generated/eunoe/chat/v1/chat_pb.js";

export function isVisitor(participant: Participant | undefined): boolean {
  return participant?.kind === ParticipantKind.VISITOR;
}

/** Returns the name by which a call sees what `author`'s token would, if that is a visitor. */
export function seenBy(author: Participant | undefined, name: ConversationName): ConversationName {
  return author && isVisitor(author) ? { ...name, asVisitor: author.subject } : name;
}

/** Returns the reference of the caller if they are a visitor, and otherwise of the only current visitor. */
export async function findVisitor(
  self: Participant | undefined,
  atOpening: Participant[],
  read: () => Promise<Conversation | undefined>,
): Promise<string> {
  if (self?.kind === ParticipantKind.VISITOR && self.subject !== "") return self.subject;
  const current = await read().catch((thrown: unknown) => {
    // A visitor whose conversation is withheld or erased can still be erased.
    if (!["FAILED_PRECONDITION", "NOT_FOUND"].includes(fromThrown(thrown).code)) throw thrown;
    return undefined;
  });
  const people = current?.contentState === ContentState.OK ? current.participants : atOpening;
  const [visitor, ...others] = people.filter(isVisitor);
  if (!visitor?.subject || others.length > 0) {
    throw malformed("the conversation does not name exactly one visitor; open it with one as author", "author");
  }
  return visitor.subject;
}
