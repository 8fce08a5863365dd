// Keeps a call, or all calls of a conversation object, with one person while others sign in.
import { base64Decode } from "@bufbuild/protobuf/wire";

import { EunoeError } from "../error.js";
import { checkCallOptions } from "./keys.js";
import type { CallOptions } from "./settings.js";

/** A token's issuer and subject. It is only compared, and never shown. */
export type Person = string;

const ACTOR = Symbol("actor");

type Bound = CallOptions & { [ACTOR]?: Actor };

/** The person as whom some calls act. Unless it is given, the first token that names one decides. */
export class Actor {
  constructor(public person?: Person) {}

  /** Fails if a token names another person. No node accepts a token that names none. */
  admit(person: Person | undefined): void {
    if (differ(this.person, person)) throw personChanged();
    this.person ??= person;
  }
}

/** Binds all calls with the returned options to one person. Without `actor`, an existing binding stays. */
export function acting(options: CallOptions | undefined, actor = actorOf(options)): CallOptions {
  checkCallOptions(options);
  const bound: Bound = { ...options, [ACTOR]: actor };
  return bound;
}

/** Returns the actor to which options are bound, or a new one. */
export function actorOf(options: Bound | undefined): Actor {
  return options?.[ACTOR] ?? new Actor();
}

/** Whether both people are known, and are not the same. */
export function differ(first: Person | undefined, second: Person | undefined): boolean {
  return first !== undefined && second !== undefined && first !== second;
}

/** Decodes a token without verifying it. Junk has no claims. */
export function claimsOf(token: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(new TextDecoder().decode(base64Decode(token.split(".")[1] ?? ""))) as object) };
  } catch {
    return {};
  }
}

export function personOf(token: string): Person | undefined {
  const { iss, sub } = claimsOf(token);
  return iss === undefined && sub === undefined ? undefined : JSON.stringify([iss, sub]);
}

/** Returns the claim `sub`, which is the person's reference unless the nodes are configured to use another claim. */
export function subOf(person: Person | undefined): string | undefined {
  const sub = person === undefined ? undefined : (JSON.parse(person) as unknown[])[1];
  return typeof sub === "string" ? sub : undefined;
}

export function personChanged(): EunoeError {
  const description = "the token function now names another person; open the conversation or call again as them";
  return new EunoeError({ code: "UNAUTHENTICATED", reason: "PERSON_CHANGED", description });
}
