// Lets callers name an enum's value by the lower-case label that plain values have.
import type { DescEnum, DescField, DescMessage } from "@bufbuild/protobuf";

import { malformed } from "../error.js";
import { isObject } from "./keys.js";

/** Returns the number for a label, or fails with the list of labels. */
export function enumValue(schema: DescEnum, label: unknown, field: string): number {
  const values = schema.values.filter(({ localName }) => localName !== "UNSPECIFIED");
  const found = values.find(({ localName }) => typeof label === "string" && localName === label.toUpperCase());
  if (found) return found.number;
  throw malformed(`must be one of ${values.map(({ localName }) => `"${localName.toLowerCase()}"`).join(", ")}`, field);
}

/** Returns a request with numbers in place of its labels, at any depth. Fails if text stands for a message. */
export function resolveLabels<Request>(schema: DescMessage, request: Request): Request {
  if (!isObject(request)) return request;
  const changes: Record<string, unknown> = {};
  for (const member of schema.members) {
    const given = request[member.localName];
    let resolved = given;
    if (member.kind === "field") {
      resolved = resolveField(member, given);
    } else if (isObject(given)) {
      const chosen = member.fields.find(({ localName }) => localName === given.case);
      const value = chosen ? resolveField(chosen, given.value) : given.value;
      if (value !== given.value) resolved = { ...given, value };
    }
    if (resolved !== given) changes[member.localName] = resolved;
  }
  return Object.keys(changes).length === 0 ? request : { ...request, ...changes };
}

function resolveField(field: DescField, given: unknown): unknown {
  if (field.fieldKind === "map") return given;
  if (field.fieldKind !== "list" || !Array.isArray(given)) return resolveValue(field, given);
  const items = given.map((item) => resolveValue(field, item));
  return items.some((item, index) => item !== given[index]) ? items : given;
}

const EXAMPLES: Partial<Record<string, string>> = {
  Participant: "visitor(subject), agent(subject) or bot(subject)",
  ConversationName: "byId(id) or byRef(reference)",
  Part: "text(value) or attachment(file)",
};

function resolveValue({ enum: names, message, localName }: DescField, given: unknown): unknown {
  if (localName === "conversationId" && isObject(given)) {
    throw malformed("must be the conversation's id as a string, which chat.getConversation returns", localName);
  }
  if (typeof given !== "string") return message ? resolveLabels(message, given) : given;
  const example = EXAMPLES[message?.name ?? ""];
  if (example !== undefined) throw malformed(`must not be a string; use ${example}`, localName);
  return names ? enumValue(names, given, localName) : given;
}
