// The trusted authorities and the caller's certificate. Files are read again while the client is in use.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";

import { badContext, EunoeError } from "../error.js";
import type { ClientCertificate, Pem } from "./context.js";
import { codeOf } from "./files.js";
import { nameOf, readPem, type Wanted } from "./pem.js";

const MAX_AGE_MS = 5_000;
const [CA, CERT, KEY] = ["the CA certificate", "the client certificate", "the client key"];

interface Loaded {
  text: string;
  context: SecureContext;
  own: X509Certificate | undefined;
}

export class Credentials {
  readonly #ca: Pem;
  readonly #certificate: ClientCertificate | undefined;
  readonly #warned = new Set<string>();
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
    const files = this.#certificate;
    const ca = await this.#read(this.#ca, "certificate", CA);
    const cert = files && (await this.#read(files.cert, "certificate", CERT));
    const key = files && (await this.#read(files.key, "private key", KEY));
    const text = [ca, cert, key].join();
    if (this.#loaded?.text === text) return this.#loaded.context;
    // Node.js would ignore a CA that it cannot parse.
    usable(nameOf(this.#ca, CA), () => new X509Certificate(ca));
    const own = files && matching(files, cert ?? "", key ?? "");
    const context = usable("the client certificate or its key", () =>
      createSecureContext({ ca, cert, key, minVersion: "TLSv1.3" }),
    );
    this.#loaded = { text, context, own };
    return context;
  }

  async #read(source: Pem, wanted: Wanted, what: string): Promise<string> {
    const { pem, warnings } = await readPem(source, wanted, what);
    for (const warning of warnings.filter((it) => !this.#warned.has(it))) {
      this.#warned.add(warning);
      process.emitWarning(warning, "EunoeWarning");
    }
    return pem;
  }
}

/** Returns the first certificate of `cert`, if `key` is its key. */
function matching(files: ClientCertificate, cert: string, key: string): X509Certificate {
  const [certName, keyName] = [nameOf(files.cert, CERT), nameOf(files.key, KEY)];
  const own = usable(certName, () => new X509Certificate(cert));
  if (!usable(keyName, () => own.checkPrivateKey(createPrivateKey(key)))) {
    throw badContext(`${keyName} does not match ${certName}`);
  }
  return own;
}

function usable<T>(what: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw badContext(`${what} cannot be used: ${codeOf(error)}`);
  }
}
