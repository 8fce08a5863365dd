// A stored message has no request id, so only its content can suggest that it is a pending one.
import type { PlainMessage } from "../conversation/plain.js";
import type { Draft } from "../conversation/sender.js";

/** Fewer than any card number or IBAN has. */
const MASKED_DIGITS_MIN = 6;
/** The letters of an IBAN that precede its first digit. */
const COUNTRY_LETTERS = 2;

/** Whether `message` may be what a node has made of `draft`. It errs towards yes. */
export function mayBe(message: PlainMessage, draft: Draft): boolean {
  if (message.edits > 0 || message.state !== "ok") return true;
  const texts = (draft.parts ?? []).flatMap((part) => (part.type === "text" ? [part.text] : []));
  // The encoding replaces half of a surrogate pair, and drops a byte order mark.
  const sent = normalise([...(draft.text === "" ? [] : [draft.text]), ...texts].join("\n"));
  const stored = normalise(message.text);
  if ((sent.match(/\d/g)?.length ?? 0) < MASKED_DIGITS_MIN) return stored === sent;
  const unmasked = sent.slice(0, Math.max(0, sent.search(/\d/) - COUNTRY_LETTERS));
  return stored === sent || (stored.startsWith(unmasked) && stored.includes("*"));
}

function normalise(text: string): string {
  return text.replace(/[\ufeff\ufffd\p{Surrogate}]/gu, "");
}
