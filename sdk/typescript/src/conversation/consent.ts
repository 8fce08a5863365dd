// Records the notice that a person was shown, and what they agreed to.
import { actorOf, subOf } from "../calls/actor.js";
import { checkKeys } from "../calls/keys.js";
import { enumValue } from "../calls/labels.js";
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import { malformed } from "../error.js";
import { type ConsentMethod, ConsentMethodSchema } from "../generated/eunoe/rights/v1/consent_pb.js";
import type { Label } from "./plain.js";

/** What a person has agreed to, and by which act. */
export interface Consent {
  purposes: string[];
  method: Exclude<Label<typeof ConsentMethod>, "unspecified">;
}

/** A consent that a person has just given. */
export interface ConsentOptions extends Consent {
  /** The notice that they were shown. */
  notice: string;
  /** The version that was on their screen. Default: the current one. */
  noticeVersion?: number | undefined;
  /** Default: the person whom the token names. */
  subject?: string | undefined;
}

/** The fields that `StartConversation` has for a consent. */
export interface ConsentFields {
  consentedPurposes?: string[];
  method?: ConsentMethod;
  ifUndecided?: boolean;
}

interface Choices extends ConsentFields, Pick<ConsentOptions, "notice" | "noticeVersion" | "subject"> {
  requestId?: string | undefined;
}

export function consentFields(consent: Consent): ConsentFields {
  checkKeys({ name: "the consent", keys: ["purposes", "method"] }, consent);
  if (!Array.isArray(consent.purposes)) {
    throw malformed('a consent must be like { purposes: ["support"], method: "checkbox" }', "consent");
  }
  return { consentedPurposes: consent.purposes, method: enumValue(ConsentMethodSchema, consent.method, "method") };
}

/** Records a consent, even after a withdrawal. A call that repeats `requestId` changes no decision. */
export async function giveConsent(
  client: Client,
  settings: ConsentOptions,
  options: CallOptions,
  requestId?: string,
): Promise<void> {
  const keys = ["notice", "noticeVersion", "purposes", "method", "subject"];
  checkKeys({ name: "the consent", keys }, settings);
  const { notice, noticeVersion, purposes, method, subject } = settings;
  if (!notice) throw malformed("a consent needs the name of the notice that was shown", "notice");
  if (!Array.isArray(purposes) || purposes.length === 0) {
    throw malformed('a consent needs a list of purposes, such as ["support"]', "purposes");
  }
  const fields = consentFields({ purposes, method });
  const choices = { ...fields, notice, noticeVersion, requestId };
  await forSubject(client, subject, options, (named) => recordChoices(client, { ...choices, subject: named }, options));
}

/** Makes a call that needs a person's reference, which by default is the token's. `options` must be bound to an actor. */
async function forSubject<T>(
  client: Client,
  subject: string | undefined,
  options: CallOptions | undefined,
  call: (subject: string) => Promise<T>,
): Promise<T> {
  if (subject) return call(subject);
  const { role } = await client.cluster.describeCaller({}, options);
  if (role !== "subject") throw malformed("must name the person, unless a visitor's token names them", "subject");
  return call(subOf(actorOf(options).person) ?? "").catch((error: unknown) => {
    // The nodes take the reference from another claim.
    if (fromThrown(error).reason === "SUBJECT") return call("");
    throw error;
  });
}

/** Records what starting a conversation would have. */
export async function recordChoices({ consents }: Client, choices: Choices, options?: CallOptions): Promise<void> {
  const { consentedPurposes = [], ...common } = choices;
  const { subject, notice, noticeVersion } = choices;
  await consents.recordNoticeShown({ subject, notice, version: noticeVersion }, options);
  for (const purpose of consentedPurposes) await consents.recordConsent({ ...common, purpose }, options);
}
