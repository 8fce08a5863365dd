// Finds the certificates or the private key in a PEM file as people save it. Nothing here quotes the file.
// The rules are those of crates/types/src/pem.rs, except that Node.js can use a TRUSTED CERTIFICATE.
import { checkKeys } from "../calls/keys.js";
import { badContext } from "../error.js";
import type { Pem } from "./context.js";
import { readText } from "./files.js";

const [START, END] = ["-----BEGIN ", "-----END "];
const LABELS = {
  certificate: /^(X509 |TRUSTED )?CERTIFICATE$/,
  "private key": /^(RSA |EC |ENCRYPTED )?PRIVATE KEY$/,
};
const EXPECTED = [...Object.values(LABELS), /^(EC|DH) PARAMETERS$/];
const OTHERS: [RegExp, string][] = [
  [/^(PKCS7|CMS)$/, "a PKCS#7 bundle; convert it with `openssl pkcs7 -print_certs`"],
  [/^OPENSSH PRIVATE KEY$/, "an OpenSSH key; convert it with `ssh-keygen -p -m PKCS8`"],
  [/^(NEW )?CERTIFICATE REQUEST$/, "a certificate request"],
  [/^(RSA )?PUBLIC KEY$/, "a public key"],
  [/^X509 CRL$/, "a revocation list; revoke keys with `eunoe cluster revoke`"],
];
const ENCRYPTED = "an encrypted private key";
/** Includes byte order marks, and the line feeds that JSON escapes. */
const BLANK = /\s|\\[nr]/g;

/** What is read from a file. */
export type Wanted = keyof typeof LABELS;
type Skip = (line: number, content: string) => void;

interface Block {
  line: number;
  label: string;
  body: string;
}

/** What a file contains. */
export interface Contents {
  /** The wanted blocks, in the strict form that every PEM parser reads. */
  pem: string;
  /** One for everything that is not used. */
  warnings: string[];
}

/** Returns `what` with the path of its file, if it has one. */
export function nameOf(source: Pem, what: string): string {
  return typeof source === "string" ? what : `${what} ${source.path}`;
}

/** Returns all certificates of `source`, or its first key. `what` describes it in errors. */
export async function readPem(source: Pem, wanted: Wanted, what: string): Promise<Contents> {
  const isText = typeof source === "string";
  if (!isText) checkKeys({ name: what, keys: ["path"] }, source);
  const text = isText ? source.replace(/\r\n?/g, "\n") : await readText(source.path, what);
  const [name, isKey] = [nameOf(source, what), wanted === "private key"];
  const skipped: string[] = [];
  const skip: Skip = (line, content) => skipped.push(`line ${String(line)} has ${content}`);
  let pem = "";
  for (const block of blocks(text, name, skip)) {
    const { line, label, body } = block;
    if (!EXPECTED.some((labels) => labels.test(label))) {
      skip(line, OTHERS.find(([labels]) => labels.test(label))?.[1] ?? "a block of an unknown type");
    } else if (LABELS[wanted].test(label)) {
      if (isKey && (label.startsWith("ENCRYPTED") || body.includes("4,ENCRYPTED"))) skip(line, ENCRYPTED);
      else if (isKey && pem !== "") skip(line, "a second private key");
      else pem += strict(block, name);
    }
  }
  if (pem === "") {
    const hint = isText && !text.includes(START) ? "; give a file as { path }" : "";
    throw badContext(`${name} ${whyUnusable(text, wanted, skipped)}${hint}`);
  }
  return { pem, warnings: skipped.map((it) => `part of ${isText ? what : source.path} is ignored: ${it}`) };
}

function strict({ line, label, body }: Block, name: string): string {
  const [digits, type] = [body.replace(BLANK, ""), label.replace("X509 ", "")];
  if (!/^[A-Za-z0-9+/=]+$/.test(digits)) {
    throw badContext(`${name} is damaged: the block in line ${String(line)} is not base64`);
  }
  return `${START}${type}-----\n${digits.replace(/.{1,64}/g, "$&\n")}${END}${type}-----\n`;
}

function whyUnusable(text: string, wanted: Wanted, skipped: string[]): string {
  if (skipped.some((it) => it.endsWith(ENCRYPTED))) {
    return "is encrypted: remove the passphrase with `openssl pkey -in OLD -out NEW`";
  }
  if (skipped[0] !== undefined) return `cannot be used: ${skipped[0]}`;
  if (text.trim() === "") return "is empty";
  const isBinary = text.startsWith("0") && text.includes("\ufffd");
  return isBinary
    ? "is binary (DER or PKCS#12): convert it to PEM with openssl"
    : `contains no ${wanted} in PEM`;
}

/** Yields the blocks that start a line or follow a block. Others may be disabled deliberately. */
function* blocks(text: string, name: string, skip: Skip): Generator<Block, void> {
  const linesIn = (part: string): number => part.split("\n").length - 1;
  const parts = text.split(START);
  let [before, line] = [parts.shift() ?? "", 1];
  for (const part of [...parts, undefined]) {
    const stray = before.indexOf(END);
    if (stray >= 0) skip(line + linesIn(before.slice(0, stray)), "an END line without its start");
    if (part === undefined) return;
    line += linesIn(before);
    const [label = ""] = part.split("-----", 1);
    const [start, marker] = [label.length + "-----".length, `${END}${label}-----`];
    const end = part.indexOf(marker, start);
    if (before.slice(before.lastIndexOf("\n") + 1).replace(BLANK, "") !== "") {
      skip(line, "a block after other text; start it on a line of its own, or delete it");
    } else if (end < 0) {
      throw badContext(`${name} is incomplete: the block in line ${String(line)} has no END line`);
    } else {
      yield { line, label, body: part.slice(start, end) };
    }
    before = end < 0 ? part : part.slice(end + marker.length);
    line += linesIn(part) - linesIn(before);
  }
}
