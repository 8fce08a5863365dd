// What Eunoe knows about the visitor, and the calls by which they exercise their rights with their own token.
import { toJson } from "@bufbuild/protobuf";
import { ErasureReason, EunoeError } from "@eunoe/client/browser";
import { ExportSubjectResponseSchema, type GetNoticeResponse, PurposeState } from "@eunoe/client/browser";

import { save } from "../browser/files.js";
import { openSession, type Session } from "../browser/session.js";
import { NOTICE as notice, PURPOSE as purpose } from "../settings.js";
import { keepErasure, keepKey, loadErasure, loadKey, type OwnErasure } from "./storage.js";

export interface Visitor {
  key: string;
  session: Session;
  notice: GetNoticeResponse;
  consent: "none" | "given" | "withdrawn";
  chatId?: string | undefined;
  erasure?: OwnErasure | undefined;
}

/** The properties of a view that changes the visitor. */
export interface ViewProps {
  visitor: Visitor;
  onChange: (next: Visitor) => void;
}

export async function loadVisitor(): Promise<Visitor> {
  const key = loadKey();
  const session = await openSession(key);
  const { client, subject } = session;
  const known = { key, session, notice: await client.consents.getNotice({ notice }), erasure: loadErasure() };
  if (known.erasure) return { ...known, consent: "none" };
  const { decisions } = await client.consents.listConsents({ subject }).catch((error: unknown) => {
    // Eunoe does not know a new visitor.
    if (error instanceof EunoeError && error.code === "NOT_FOUND") return { decisions: [] };
    throw error;
  });
  const decision = decisions.find((it) => it.purpose === purpose);
  if (decision?.state !== PurposeState.CONSENTED)
    return { ...known, consent: decision ? "withdrawn" : "none" };
  return { ...known, consent: "given", chatId: await findOpenChat(session) };
}

async function findOpenChat({ client }: Session): Promise<string | undefined> {
  try {
    for await (const { id, state } of client.summaries({ purpose, ownOnly: true })) if (state === "open") return id;
  } catch (error) {
    // A restricted visitor has no chat that may be read. Starting one reports the cause.
    if (!(error instanceof EunoeError && error.code === "FAILED_PRECONDITION")) throw error;
  }
  return undefined;
}

/** Records the consent to the version of the notice that is on the screen, and starts a chat. */
export async function consentAndStart(visitor: Visitor, name: string): Promise<Visitor> {
  const { client } = visitor.session;
  const noticeVersion = visitor.notice.notice?.version;
  keepKey(visitor.key);
  await client.consent({ notice, noticeVersion, purposes: [purpose], method: "checkbox" });
  // The title is erased with the visitor, so it can hold their name.
  const chat = await client.conversation({ purpose, current: true, title: name.trim() });
  return { ...visitor, consent: "given", chatId: chat.id };
}

export async function downloadData({ session: { client, subject } }: Visitor): Promise<void> {
  const items = [];
  for await (const item of client.subjects.exportSubject({ subject })) {
    items.push(toJson(ExportSubjectResponseSchema, item));
  }
  save("my-chat-data.json", [JSON.stringify(items, null, 2)]);
}

/** Opens the visitor's page in the console. Its address is a credential, so it is created only on request. */
export async function openPrivacyPage({ session: { client } }: Visitor, consoleOrigin: string): Promise<void> {
  // Some browsers open a tab only during the click, before the call has returned.
  const tab = open();
  try {
    const { token } = await client.subjects.createPrivacyLink({});
    if (tab) tab.opener = null;
    (tab ?? window).location.href = `${consoleOrigin}/privacy/${token}/`;
  } catch (error) {
    tab?.close();
    throw error;
  }
}

export async function withdraw(visitor: Visitor): Promise<Visitor> {
  const { client, subject } = visitor.session;
  await client.consents.withdrawConsent({ subject, purpose });
  return { ...visitor, consent: "withdrawn", chatId: undefined };
}

export async function erase(visitor: Visitor): Promise<Visitor> {
  const { client, subject } = visitor.session;
  const requested = await client.erasures.request({
    target: { case: "subject", value: subject },
    reason: ErasureReason.SUBJECT_REQUEST,
    // The visitor is waiting for the receipt.
    urgent: true,
  });
  const erasure = { erasureId: requested.erasure.id, ticket: requested.ticket };
  keepErasure(erasure);
  return { ...visitor, consent: "none", chatId: undefined, erasure };
}
