// Finds the keys that the encoder would drop silently. A dropped `isPrivate` would publish a private note.
import type { DescMessage, DescOneof } from "@bufbuild/protobuf";

import { type EunoeError, malformed } from "../error.js";
import { warn } from "../warn.js";
import { closest, meansParent, meansPrivate } from "./spelling.js";

const WARNINGS_MAX = 256;
const warned = new Set<string>();

/** The keys that an object may have. */
interface Shape {
  /** Names the object in errors and warnings. */
  name: string;
  keys: readonly string[];
  oneofs?: readonly DescOneof[];
  /** Whether the object is a message to append, or belongs to one. */
  isOfMessage?: boolean;
}

/** Refuses the misspelt keys of a request at any depth, and warns about its other unknown keys. */
export function checkRequest(schema: DescMessage, request: unknown, isInMessage = false): void {
  if (!isObject(request)) return;
  const { name, members, oneofs } = schema;
  const keys = members.map((member) => member.localName);
  const isOfMessage = isInMessage || keys.includes("private");
  checkKeys({ name, keys, oneofs, isOfMessage }, request);
  for (const member of members) {
    const value = request[member.localName];
    if (!isObject(value)) continue;
    if (member.kind === "oneof") {
      checkOneof(member, value, isOfMessage);
    } else if (member.message) {
      const items = member.fieldKind === "message" ? [value] : Object.values(value);
      for (const item of items) checkRequest(member.message, item, isOfMessage);
    }
  }
}

/** Refuses `private` among the options of a call that appends, where it would have no effect. */
export function checkAppendOptions(options: unknown): void {
  checkKeys({ name: "the call's options", keys: ["signal", "traceparent"], isOfMessage: true }, options);
}

/** Checks the keys of one object. */
export function checkKeys(shape: Shape, object: unknown): void {
  if (!isObject(object)) return;
  for (const key of Object.keys(object)) {
    if (shape.keys.includes(key) || key.startsWith("$") || object[key] === undefined) continue;
    const advice = adviceFor(key, shape, object);
    // Any other key may be data, such as an e-mail address.
    const field = /^[a-z_][a-z_-]{0,39}$/i.test(key) ? key : undefined;
    const fault = `${field === undefined ? "a key" : `the key "${field}"`} is unknown in ${shape.name}`;
    if (advice !== undefined) throw malformed(`${fault}; use ${advice}`, field);
    if (warned.has(fault) || warned.size >= WARNINGS_MAX) continue;
    warned.add(fault);
    warn(`${fault}, and is ignored`);
  }
}

function checkOneof(oneof: DescOneof, choice: Record<string, unknown>, isOfMessage: boolean): void {
  const name = `${oneof.parent.name}.${oneof.localName}`;
  const chosen = oneof.fields.find((field) => field.localName === choice.case);
  if (chosen === undefined && !isBlank(choice)) throw unknownCase(name, oneof);
  checkKeys({ name, keys: ["case", "value"], isOfMessage }, choice);
  if (chosen?.message) checkRequest(chosen.message, choice.value, isOfMessage);
}

function unknownCase(name: string, oneof: DescOneof): EunoeError {
  const cases = oneof.fields.map((field) => `"${field.localName}"`).join(", ");
  return malformed(`${name} must be { case, value }, with one of the cases ${cases}`, oneof.localName);
}

function adviceFor(key: string, shape: Shape, object: Record<string, unknown>): string | undefined {
  if (shape.isOfMessage && meansPrivate(key)) {
    return shape.keys.includes("private") ? '"private"' : '"private" in the message itself';
  }
  // A message that is stored without its parent never gets one.
  const parent = shape.keys.find(meansParent);
  if (parent !== undefined && meansParent(key) && isBlank(object[parent])) return `"${parent}"`;
  // A key next to the option that it resembles is left over from a spread, such as `purpose` with `purposes`.
  const isUnset = (name: string): boolean => isBlank(object[name]);
  const option = closest(key, shape.keys.filter(isUnset));
  if (option !== undefined) return `"${option}"`;
  for (const { localName, fields } of shape.oneofs ?? []) {
    const cases = fields.map((field) => field.localName);
    const choice = isUnset(localName) ? closest(key, cases) : undefined;
    if (choice !== undefined) return `${localName}: { case: "${choice}", value }`;
  }
  return undefined;
}

/** Whether a value is absent, or is the default that generated messages have in its place. */
function isBlank(value: unknown): boolean {
  return isObject(value) ? Object.values(value).every((item) => item === undefined) : !value;
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !ArrayBuffer.isView(value);
}
