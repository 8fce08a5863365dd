// Finds or creates the conversation that the options of `client.conversation` name.
import { checkKeys } from "../calls/keys.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import { EunoeError, malformed, present } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { byId, byRef } from "../input.js";
import { type Consent, type ConsentFields, consentFields, recordChoices } from "./consent.js";
import { settled } from "./spelling.js";
import { entriesOf } from "./summaries.js";
import { isVisitor, seenBy } from "./visitor.js";

const NAMING_KEYS = ["current", "name", "id", "ref"];
export const CONVERSATION_KEYS = ["purpose", ...NAMING_KEYS, "deferCreation", "title", "notice", "consent", "author"];

/** Names a conversation by exactly one of `current`, `name`, `id` and `ref`. */
export interface ConversationOptions {
  /** The purpose of every read and write. */
  purpose: string;
  /** Opens the newest open conversation that is about the visitor, or creates one if they have none. */
  current?: boolean | undefined;
  /**
   * With `current`: creates no conversation before the first `send`. Until then, the view is open and empty. It
   * excludes `notice` and `consent`.
   */
  deferCreation?: boolean | undefined;
  /** Creates or opens the conversation with this name among the visitor's own. It is the same in every SDK. */
  name?: string | undefined;
  /** Opens an existing conversation. */
  id?: string | undefined;
  /** The tenant's own reference. If `author` is a visitor, a missing conversation is created. */
  ref?: string | undefined;
  /** The title of a new conversation. */
  title?: string | undefined;
  /** Records that the visitor was shown the current version of this notice. */
  notice?: string | undefined;
  /** Records a consent to the purposes about which the visitor has no decision. `client.consent` changes one. */
  consent?: Consent | undefined;
  /**
   * Who writes, such as `visitor("visitor/1")`. Default: the person whom the token names. With a visitor, the object
   * also reads as them, and so has nothing of private notes.
   */
  author?: pb.Participant | undefined;
}

/** What a new conversation gets besides its name. */
interface Opening {
  client: Client;
  settings: ConversationOptions;
  choices: ConsentFields;
  options: CallOptions | undefined;
}

export async function findOrCreate(
  client: Client,
  settings: ConversationOptions,
  options?: CallOptions,
): Promise<pb.Conversation> {
  checkSettings(settings);
  const { purpose, current, name, id, ref, notice, author } = settings;
  if (id !== undefined || (ref !== undefined && !isVisitor(author))) {
    if (notice !== undefined) throw malformed("a notice needs a name, or a ref and a visitor as author", "notice");
    const conversation = seenBy(author, id === undefined ? byRef(ref ?? "") : byId(id));
    return present((await client.chat.getConversation({ conversation, purpose }, options)).conversation);
  }
  const choices = settings.consent === undefined ? {} : { ...consentFields(settings.consent), ifUndecided: true };
  try {
    const opening = { client, settings, choices, options };
    if (current) return await findOrCreateCurrent(opening);
    return await create(opening, name && (await requestIdFor(name, opening)));
  } catch (thrown) {
    const { code, field = "" } = fromThrown(thrown);
    if (author !== undefined || code !== "INVALID_ARGUMENT" || !/(participants|subject)$/.test(field)) throw thrown;
    throw malformed('a caller who is not the visitor must name them, such as visitor("visitor/1")', "author");
  }
}

/** Returns what an agent or a bot may see if they are one of the visitors, as on their own HR ticket. */
export async function findOwnTicket(
  client: Client,
  { id, participants }: pb.Conversation,
  { author, purpose }: ConversationOptions,
  options: CallOptions,
): Promise<pb.Conversation | undefined> {
  if (author === undefined || isVisitor(author)) return undefined;
  // Only the node knows who is one person, by another spelling or by a link.
  if (!participants.some(isVisitor)) return undefined;
  const own = await findAsVisitor(client, id, purpose, author.subject, options);
  if (!(own instanceof EunoeError)) return own;
  if (own.reason === "VISITOR_WITHOUT_ACCESS") throw own;
  return undefined;
}

/** A conversation that is left for the first message to create. */
export interface Deferral {
  /** Whether the visitor was stored at the opening. If they no longer are, they have been erased. */
  wasStored: boolean;
}

export async function findDeferral(
  client: Client,
  settings: ConversationOptions,
  options: CallOptions,
): Promise<Deferral | undefined> {
  checkSettings(settings);
  if (!settings.deferCreation) return undefined;
  const { open } = await findCurrent(client, settings, options);
  return open ? undefined : { wasStored: await isStored(client, settings, options) };
}

/** Returns nothing if the visitor has been erased since the opening. */
export async function createDeferred(
  client: Client,
  settings: ConversationOptions,
  { wasStored }: Deferral,
  options: CallOptions,
): Promise<pb.Conversation | undefined> {
  if (wasStored && !(await isStored(client, settings, options))) return undefined;
  return findOrCreate(client, settings, options);
}

async function isStored(client: Client, settings: ConversationOptions, options: CallOptions): Promise<boolean> {
  const request = { purpose: settings.purpose, subject: settings.author?.subject, ownOnly: true, pageSize: 1 };
  try {
    await client.desk.listSummaries(request, options);
    return true;
  } catch (thrown) {
    const { code, reason } = fromThrown(thrown);
    if (code !== "NOT_FOUND" && code !== "FAILED_PRECONDITION") throw thrown;
    return code !== "NOT_FOUND" && reason !== "ERASED";
  }
}

export function checkSettings(settings: ConversationOptions): void {
  checkKeys({ name: "the conversation's options", keys: CONVERSATION_KEYS }, settings);
  const { current, name, id, ref, notice, consent, author } = settings;
  const given = [name, id, ref, current ? "current" : undefined].filter((it) => it !== undefined);
  if (given.length !== 1 || !given[0]) {
    throw malformed("a conversation needs exactly one of current, name, id and ref");
  }
  if (settings.deferCreation && !current) throw malformed("needs the option current", "deferCreation");
  // By the first message, the notice may have another version, and the consent may be withdrawn.
  if (settings.deferCreation && (consent !== undefined || notice !== undefined)) {
    const advice = "record a consent or a notice when the person gives or sees it, or open without deferCreation";
    throw malformed(`cannot wait for the first message; ${advice}`, consent === undefined ? "notice" : "consent");
  }
  if (consent !== undefined && notice === undefined) throw malformed("a consent needs its notice", "notice");
  // A visitor without a reference, or with a label as their kind, would read as the platform.
  if (author !== undefined && !(author?.subject && typeof author.kind === "number")) {
    throw malformed("must be visitor(subject), agent(subject) or bot(subject), with a reference", "author");
  }
  if ((current || name !== undefined) && author !== undefined && !isVisitor(author)) {
    throw malformed(`only a visitor has ${current ? "a current conversation" : "named conversations"}`, "author");
  }
}

function isUsable({ state, contentState }: pb.Conversation): boolean {
  return state === pb.ConversationState.OPEN && contentState === pb.ContentState.OK;
}

async function create(opening: Opening, requestId: string | undefined): Promise<pb.Conversation> {
  const { client, choices, options } = opening;
  const { purpose, ref, title, notice, author } = opening.settings;
  const conversation = {
    requestId,
    externalRef: ref,
    title,
    profile: pb.Profile.SUPPORT,
    participants: author && [author],
    purposes: [purpose],
  };
  const { conversation: stored } = await (notice === undefined
    ? client.chat.createConversation(conversation, options)
    : client.consents.startConversation({ conversation, notice, ...choices }, options));
  const found = present(stored);
  if (!author || !isVisitor(author)) return found;
  if (found.headSeq === 0n && found.participants.some(({ subject }) => subject === author.subject)) return found;
  // A creation that finds the conversation counts its private notes. And only the node knows who is one person.
  const own = await findAsVisitor(client, found.id, purpose, author.subject, options);
  if (!(own instanceof EunoeError)) return own;
  // A platform that uses one ref for two visitors would otherwise show each the other's messages.
  const description = "the name or ref belongs to a conversation of another visitor, or of an erased one";
  throw new EunoeError({ code: "ALREADY_EXISTS", reason: "NAME_TAKEN", description });
}

/** Returns nothing unless the person takes part as a visitor. */
/** Returns a conversation as a visitor sees it, or the error that says why it is not found for them. */
async function findAsVisitor(
  client: Client,
  id: string,
  purpose: string,
  asVisitor: string,
  options: CallOptions | undefined,
): Promise<pb.Conversation | EunoeError> {
  try {
    const request = { conversation: { ...byId(id), asVisitor }, purpose };
    return present((await client.chat.getConversation(request, options)).conversation);
  } catch (thrown) {
    const error = fromThrown(thrown);
    if (error.code !== "NOT_FOUND") throw thrown;
    return error;
  }
}

/** Returns the visitor's newest open conversation if they have one, and otherwise the id of their newest. */
async function findCurrent(
  client: Client,
  { purpose, author }: ConversationOptions,
  options?: CallOptions,
): Promise<{ open?: pb.Conversation; newest: string }> {
  let newest = "";
  for await (const entry of entriesOf(client.desk, { purpose, subject: author?.subject, ownOnly: true }, options)) {
    const conversation = present(entry.conversation);
    newest ||= conversation.id;
    if (isUsable(conversation)) return { open: conversation, newest };
  }
  return { newest };
}

async function findOrCreateCurrent(opening: Opening): Promise<pb.Conversation> {
  const { client, settings, choices, options } = opening;
  const { notice, author } = settings;
  for (let isFirst = true; ; isFirst = false) {
    const { open, newest } = await findCurrent(client, settings, options);
    if (open) {
      const subject = (author ?? open.participants.find(isVisitor))?.subject;
      if (notice !== undefined) await recordChoices(client, { ...choices, notice, subject }, options);
      return open;
    }
    if (!isFirst) return create(opening, newRequestId());
    // Tabs that do this at the same time choose the same name, and so get one conversation.
    const created = await create(opening, await nameAfter(newest, author)).catch((error: unknown) => {
      if (!["ALREADY_EXISTS", "FAILED_PRECONDITION"].includes(fromThrown(error).code)) throw error;
    });
    if (created && isUsable(created)) return created;
  }
}

/** A platform's request ids are shared by its tenant, so they must differ by visitor without containing a reference. */
async function nameAfter(id: string, visitor: pb.Participant | undefined): Promise<string> {
  return visitor === undefined ? `current/${id}` : `current/${id}/${await sha256(visitor.subject)}`;
}

async function requestIdFor(name: string, { client, settings: { author }, options }: Opening): Promise<string> {
  if (author === undefined) return name;
  return sha256(`${String([...name].length)} ${name} ${await settled(client, author.subject, options)}`);
}

async function sha256(text: string): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text)));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
