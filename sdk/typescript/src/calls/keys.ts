// Refuses the keys that would be dropped silently. A dropped `isPrivate` would publish a private note.
import type { DescMessage, DescOneof } from "@bufbuild/protobuf";

import { malformed } from "../error.js";

/** The keys that generated messages have besides their fields. */
const GENERATED = ["$typeName", "$unknown"];

/** The keys that an object may have. */
interface Shape {
  /** Names the object in errors. */
  name: string;
  keys: readonly string[];
  oneofs?: readonly DescOneof[];
}

/** Refuses the unknown keys of a request at any depth. */
export function checkRequest(schema: DescMessage, request: unknown): void {
  if (!isObject(request)) return;
  const { name, members, oneofs } = schema;
  checkKeys({ name, keys: members.map((member) => member.localName), oneofs }, request);
  for (const member of members) {
    const value = request[member.localName];
    if (!isObject(value)) continue;
    if (member.kind === "oneof") {
      checkOneof(member, value);
    } else if (member.message) {
      const items = member.fieldKind === "message" ? [value] : Object.values(value);
      for (const item of items) checkRequest(member.message, item);
    }
  }
}

/** Checks the last argument of a call. */
export function checkCallOptions(options: unknown): void {
  checkKeys({ name: "the call's options", keys: ["signal", "traceparent"] }, options);
}

/** Refuses the unknown keys of one object, unless their value is `undefined`. */
export function checkKeys({ name, keys, oneofs = [] }: Shape, object: unknown): void {
  if (object === undefined) return;
  if (!isObject(object)) throw malformed(`${name} must be an object`);
  const key = Object.keys(object).find((it) => !keys.includes(it) && !GENERATED.includes(it) && object[it] !== undefined);
  if (key === undefined) return;
  // Any other key may be data, such as an e-mail address.
  const field = /^[a-z_$][a-z_-]{0,39}\d?$/i.test(key) ? key : undefined;
  const oneof = oneofs.find(({ fields }) => fields.some(({ localName }) => localName === key));
  const advice = oneof ? `use ${oneof.localName}: { case: "${key}", value }` : `the keys are ${quoted(keys)}`;
  throw malformed(`${field === undefined ? "a key" : `the key "${field}"`} is unknown in ${name}; ${advice}`, field);
}

function checkOneof(oneof: DescOneof, choice: Record<string, unknown>): void {
  const name = `${oneof.parent.name}.${oneof.localName}`;
  const chosen = oneof.fields.find((field) => field.localName === choice.case);
  if (chosen === undefined && Object.values(choice).some((it) => it !== undefined)) {
    const cases = quoted(oneof.fields.map((field) => field.localName));
    throw malformed(`${name} must be { case, value }, with one of the cases ${cases}`, oneof.localName);
  }
  checkKeys({ name, keys: ["case", "value"] }, choice);
  if (chosen?.message) checkRequest(chosen.message, choice.value);
}

function quoted(names: readonly string[]): string {
  return names.map((name) => `"${name}"`).join(", ") || "none";
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !ArrayBuffer.isView(value);
}
