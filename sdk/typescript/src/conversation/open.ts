// Finds or creates the conversation that the options of `client.conversation` name.
import { checkKeys } from "../calls/keys.js";
import { newRequestId } from "../calls/requests.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import { EunoeError, malformed, present } from "../error.js";
import * as pb from "../generated/eunoe/chat/v1/chat_pb.js";
import { ConsentMethod } from "../generated/eunoe/rights/v1/consent_pb.js";
import { byId, byRef } from "../input.js";
import type { Label } from "./plain.js";
import { entriesOf } from "./summaries.js";

const KEYS = ["purpose", "current", "name", "id", "ref", "title", "notice", "consent", "author"];

/** Names a conversation by exactly one of `current`, `name`, `id` and `ref`. */
export interface ConversationOptions {
  /** The purpose of every read and write. */
  purpose: string;
  /** Opens the newest open conversation that is about the visitor, or creates one if they have none. */
  current?: boolean | undefined;
  /**
   * Creates the conversation, or opens the one that was created under this name. With a visitor's token, each
   * visitor has their own names. A platform's names are shared by its tenant. It must not identify a person.
   */
  name?: string | undefined;
  /** Opens an existing conversation. */
  id?: string | undefined;
  /** The tenant's own reference. If `author` is a visitor, a missing conversation is created. */
  ref?: string | undefined;
  /** The title of a new conversation. */
  title?: string | undefined;
  /** Records that the visitor was shown the current version of this notice. */
  notice?: string | undefined;
  /** Records a consent, even after a withdrawal. Pass it only when the visitor has just given it. */
  consent?: { purposes: string[]; method: Exclude<Label<typeof ConsentMethod>, "unspecified"> } | undefined;
  /** Who writes, such as `visitor("visitor/1")`. Default: the person whom the token names. */
  author?: pb.Participant | undefined;
}

export async function findOrCreate(
  client: Client,
  settings: ConversationOptions,
  options?: CallOptions,
): Promise<pb.Conversation> {
  checkKeys({ name: "the conversation's options", keys: KEYS, isOfMessage: true }, settings);
  const { purpose, name, id, ref, title, notice, consent, author } = settings;
  const given = [name, id, ref, settings.current ? "current" : undefined].filter((it) => it !== undefined);
  if (given.length !== 1 || !given[0]) throw malformed("a conversation needs exactly one of current, name, id and ref");
  if (consent !== undefined && notice === undefined) throw malformed("a consent needs its notice", "notice");
  const isVisitor = author?.kind === pb.ParticipantKind.VISITOR;
  if (settings.current) {
    if (author !== undefined && !isVisitor) throw malformed("only a visitor has a current conversation", "author");
    return findOrCreateCurrent(client, { ...settings, current: undefined }, options);
  }
  if (name === undefined && !(ref !== undefined && isVisitor)) {
    if (notice !== undefined) throw malformed("a notice needs a name, or a ref and a visitor as author", "notice");
    const conversation = id === undefined ? byRef(given[0]) : byId(id);
    return present((await client.chat.getConversation({ conversation, purpose }, options)).conversation);
  }
  const conversation = {
    requestId: name,
    externalRef: ref,
    title,
    profile: pb.Profile.SUPPORT,
    participants: author && [author],
    purposes: [purpose],
  };
  const { conversation: stored } = await (notice === undefined
    ? client.chat.createConversation(conversation, options)
    : client.consents.startConversation({ conversation, notice, ...consentFields(consent) }, options));
  if (isVisitor) requireOwn(present(stored), author);
  return present(stored);
}

function isUsable({ state, contentState }: pb.Conversation): boolean {
  return state === pb.ConversationState.OPEN && contentState === pb.ContentState.OK;
}

async function findOrCreateCurrent(
  client: Client,
  settings: ConversationOptions,
  options?: CallOptions,
): Promise<pb.Conversation> {
  const { purpose, author, consent } = settings;
  const create = (name: string): Promise<pb.Conversation> => findOrCreate(client, { ...settings, name }, options);
  for (let isFirst = true; ; isFirst = false) {
    let newest = "";
    let open: pb.Conversation | undefined;
    try {
      for await (const entry of entriesOf(client.desk, { purpose, subject: author?.subject, ownOnly: true }, options)) {
        const conversation = present(entry.conversation);
        if (isUsable(conversation)) open = conversation;
        if (open) break;
        newest ||= conversation.id;
      }
    } catch (error) {
      if (consent === undefined || fromThrown(error).code !== "FAILED_PRECONDITION") throw error;
      // The consent may follow a withdrawal, which only a new name undoes.
      return create(newRequestId());
    }
    if (open) {
      const visitor = author ?? open.participants.find(({ kind }) => kind === pb.ParticipantKind.VISITOR);
      await recordChoices(client, { ...settings, author: visitor }, options);
      return open;
    }
    if (!isFirst) return create(newRequestId());
    // Tabs that do this at the same time choose the same name, and so get one conversation.
    const created = await create(await nameAfter(newest, author?.subject)).catch((error: unknown) => {
      if (!["ALREADY_EXISTS", "FAILED_PRECONDITION"].includes(fromThrown(error).code)) throw error;
    });
    if (created && isUsable(created)) return created;
  }
}

/** Records what starting a conversation would have. */
async function recordChoices({ consents }: Client, settings: ConversationOptions, options?: CallOptions): Promise<void> {
  const [{ notice, author }, { consentedPurposes = [], method }] = [settings, consentFields(settings.consent)];
  if (notice === undefined) return;
  const shown = { subject: author?.subject, notice };
  await consents.recordNoticeShown(shown, options);
  for (const purpose of consentedPurposes) await consents.recordConsent({ ...shown, purpose, method }, options);
}

/** A platform's names are shared by its tenant, so they must differ by visitor without containing a reference. */
async function nameAfter(id: string, subject: string | undefined): Promise<string> {
  if (subject === undefined) return `current/${id}`;
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(subject)));
  return `current/${id}/${Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

function consentFields(consent: ConversationOptions["consent"]): {
  consentedPurposes?: string[];
  method?: ConsentMethod;
} {
  if (consent === undefined) return {};
  checkKeys({ name: "the consent", keys: ["purposes", "method"] }, consent);
  const method = ConsentMethod[String(consent.method).toUpperCase() as keyof typeof ConsentMethod];
  if (typeof method !== "number" || !Array.isArray(consent.purposes)) {
    throw malformed('a consent must be like { purposes: ["support"], method: "checkbox" }', "consent");
  }
  return { consentedPurposes: consent.purposes, method };
}

/** A platform that uses one name for two visitors would otherwise show each the other's messages. */
function requireOwn({ participants }: pb.Conversation, visitor: pb.Participant): void {
  if (participants.some(({ subject }) => subject === visitor.subject)) return;
  const description = "the name or ref belongs to a conversation of another visitor, or of an erased one";
  throw new EunoeError({ code: "ALREADY_EXISTS", reason: "NAME_TAKEN", description });
}
