// The context file, which lists a cluster's endpoints and either a certificate per role or a token.
import { dirname, resolve } from "node:path";

import { parse, TomlError } from "smol-toml";

import { checkKeys } from "../calls/keys.js";
import type { TokenSource } from "../calls/tokens.js";
import { badContext } from "../error.js";
import { warn } from "../warn.js";
import { readText } from "./files.js";

/** PEM text, or a file that contains it. A file may be replaced while the client is in use. */
export type Pem = string | { path: string };

/** The caller's certificate chain and private key. */
export interface ClientCertificate {
  cert: Pem;
  key: Pem;
}

/** The role of a caller. */
export type Role = "platform" | "agent" | "subject" | "dpo" | "auditor" | "operator" | "recipient";

/** A cluster's addresses, and the caller's identity. */
export interface Context {
  /** The nodes, as `host:port`. */
  endpoints: readonly string[];
  /** The authorities that issued the nodes' certificates. */
  ca: Pem;
  /** The name in every node's certificate. Default: `localhost`. */
  serverName?: string;
  /** Optional if there is a token. If both are set, the certificate's identity must cover the token's. */
  certificate?: ClientCertificate | undefined;
  token?: TokenSource | undefined;
}

/** Selects the file and the identity for {@link readContext}. */
export interface ContextOptions {
  /** Default: `$EUNOE_CONTEXT`, or else `.eunoe/context.toml`. */
  path?: string | undefined;
  /** The role whose certificate is presented. Default: none if there is a token, and otherwise `platform`. */
  role?: Role | undefined;
  /** Replaces the file's `token_file`. */
  token?: TokenSource | undefined;
}

/** Reads a context file, such as the one that `eunoe dev` writes. Its paths are relative to the file. */
export async function readContext(options: ContextOptions = {}): Promise<Context> {
  checkKeys({ name: "the context's options", keys: ["path", "role", "token"] }, options);
  const path = contextPath(options.path);
  const file = parseToml(await readText(path, "the context file"), path);
  for (const key of unknownKeys(file)) warn(`${path}: the unknown key ${JSON.stringify(key)} is ignored`);
  const string = (value: unknown, key: string): string => {
    if (typeof value !== "string") throw badContext(`${path}: ${key} is missing or is not a string`);
    return value;
  };
  const located = (value: unknown, key: string): { path: string } => ({
    path: resolve(dirname(path), string(value, key)),
  });
  if (!Array.isArray(file.endpoints)) throw badContext(`${path}: endpoints is missing or is not a list`);
  const tokenFile = file.token_file === undefined ? undefined : located(file.token_file, "token_file").path;
  const token = options.token ?? (tokenFile && ((): Promise<string> => readText(tokenFile, "the token")));
  const role = options.role ?? (token === undefined ? "platform" : undefined);
  const own = (key: string): Pem =>
    located(member(member(file.roles, role ?? ""), key), `roles.${role ?? ""}.${key}`);
  return {
    endpoints: file.endpoints.map((endpoint) => string(endpoint, "an endpoint")),
    ca: located(file.ca, "ca"),
    serverName: string(file.server_name ?? "localhost", "server_name"),
    certificate: role && { cert: own("cert"), key: own("key") },
    token,
  };
}

/** Applies the defaults to the path of a context file. */
export function contextPath(path: string | undefined): string {
  return path ?? process.env.EUNOE_CONTEXT ?? ".eunoe/context.toml";
}

/** Returns the keys that are misspelt or from a later release. */
function unknownKeys(file: Record<string, unknown>): string[] {
  const keys = (table: unknown): string[] =>
    typeof table === "object" && table !== null ? Object.keys(table) : [];
  const within = (table: unknown, known: string[]): string[] =>
    keys(table).filter((key) => !known.includes(key));
  const inEach = (name: string, known: string[]): string[] =>
    keys(file[name]).flatMap((entry) =>
      within(member(file[name], entry), known).map((key) => `${name}.${entry}.${key}`),
    );
  return [
    ...within(file, ["endpoints", "ca", "server_name", "token_file", "roles", "nodes", "http_url"]),
    ...inEach("roles", ["cert", "key"]),
    ...inEach("nodes", ["id", "endpoint"]),
  ];
}

function member(table: unknown, key: string): unknown {
  return typeof table === "object" && table !== null ? Reflect.get(table, key) : undefined;
}

function parseToml(text: string, path: string): Record<string, unknown> {
  try {
    return parse(text);
  } catch (error) {
    // The parser's own text quotes the file.
    throw badContext(
      `${path}: ${error instanceof TomlError ? `line ${String(error.line)}: ` : ""}invalid TOML`,
    );
  }
}
