// The spellings of a reference that a tenant takes for one person.
import type { CallOptions } from "../calls/settings.js";
import { fromThrown } from "../calls/status.js";
import type { Client } from "../client.js";
import { ReferenceRule } from "../generated/eunoe/policy/v1/processing_pb.js";

const INVISIBLE = /[\p{Cc}\p{Cf}\u115f\u1160\u3164\uffa0]|\u034f|[\ufe00-\ufe0f]/gu;

/** Returns a reference as the rule `canonical` spells it. */
function canonical(subject: string): string {
  return subject.replace(INVISIBLE, "").trim().normalize("NFC");
}

/** Returns the canonical form if the tenant takes it for the same person. Only another form needs a call. */
export async function settled(client: Client, subject: string, options?: CallOptions): Promise<string> {
  const form = canonical(subject);
  if (form === subject) return subject;
  try {
    const { referenceRule } = await client.policies.getProcessingPolicy({}, options);
    if (referenceRule === ReferenceRule.EXACT) return subject;
  } catch (thrown) {
    const { code } = fromThrown(thrown);
    // A new tenant gets the rule `canonical`.
    if (code === "NOT_FOUND") return form;
    // A person's token has one spelling, and may not read the rule.
    if (code === "PERMISSION_DENIED") return subject;
    throw thrown;
  }
  // A person who was stored before the rule stays separate.
  const own = await generationOf(client, subject, options);
  return own !== "" && own !== (await generationOf(client, form, options)) ? subject : form;
}

async function generationOf(client: Client, subject: string, options: CallOptions | undefined): Promise<string> {
  try {
    return (await client.subjects.getSubject({ subject }, options)).generation.join();
  } catch (thrown) {
    if (fromThrown(thrown).code !== "NOT_FOUND") throw thrown;
    return "";
  }
}
