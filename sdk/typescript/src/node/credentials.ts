// The trusted authorities and the caller's certificate. Files are read again while the client is in use.
import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";

import { badContext, EunoeError } from "../error.js";
import type { ClientCertificate, Pem } from "./context.js";
import { codeOf, readText } from "./files.js";

const MAX_AGE_MS = 5_000;

interface Loaded {
  text: string;
  context: SecureContext;
  own: X509Certificate | undefined;
}

export class Credentials {
  readonly #ca: Pem;
  readonly #certificate: ClientCertificate | undefined;
  #loaded: Loaded | undefined;
  #current: Promise<SecureContext> | undefined;
  #readAt = 0;

  constructor(ca: Pem, certificate: ClientCertificate | undefined) {
    this.#ca = ca;
    this.#certificate = certificate;
  }

  /** Returns the same object until the files change. */
  context(): Promise<SecureContext> {
    if (this.#current === undefined || performance.now() - this.#readAt > MAX_AGE_MS) {
      this.#readAt = performance.now();
      this.#current = this.#load().catch((error: unknown) => {
        // A renewal replaces the certificate and the key one after the other.
        if (this.#loaded) return this.#loaded.context;
        throw error;
      });
    }
    return this.#current;
  }

  /** Names the caller's certificate as the cause of a failed connection, if it has expired. */
  explain(failure: EunoeError): EunoeError {
    const validTo = this.#loaded?.own?.validTo;
    if (failure.code !== "UNAVAILABLE" || validTo === undefined || Date.parse(validTo) > Date.now())
      return failure;
    this.#readAt = -Infinity;
    const [code, reason] = ["UNAUTHENTICATED", "CERTIFICATE_EXPIRED"] as const;
    const description = `the client certificate expired on ${validTo}`;
    return new EunoeError({ code, reason, description, outcome: failure.outcome });
  }

  async #load(): Promise<SecureContext> {
    const ca = await read(this.#ca, "the CA certificate");
    const cert = this.#certificate && (await read(this.#certificate.cert, "the client certificate"));
    const key = this.#certificate && (await read(this.#certificate.key, "the client key"));
    const text = [ca, cert, key].join();
    if (this.#loaded?.text === text) return this.#loaded.context;
    // Node.js would ignore a CA that is not PEM, and would trust the public authorities if it is empty.
    usable("the CA certificate", () => new X509Certificate(ca));
    const own =
      cert === undefined ? undefined : usable("the client certificate", () => new X509Certificate(cert));
    const context = usable("the client key", () =>
      createSecureContext({ ca, cert, key, minVersion: "TLSv1.3" }),
    );
    this.#loaded = { text, context, own };
    return context;
  }
}

async function read(pem: Pem, what: string): Promise<string> {
  const text = (typeof pem === "string" ? pem : await readText(pem.path, what)).trim();
  if (!text.includes("-----BEGIN ")) {
    const hint = typeof pem === "string" ? "; give a file as { path }" : `: ${pem.path}`;
    throw badContext(`${what} is not PEM${hint}`);
  }
  return `${text}\n`;
}

function usable<T>(what: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw badContext(`${what} cannot be used: ${codeOf(error)}`);
  }
}
