// The trusted authorities and the caller's certificate. Files are read again while the client is in use.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";

import { checkKeys } from "../calls/keys.js";
import { badContext, type EunoeError, RefusedCertificate } from "../error.js";
import type { ClientCertificate, Pem } from "./context.js";
import { codeOf, readText } from "./files.js";

const MAX_AGE_MS = 5_000;
const [CA, CERT, KEY] = ["the CA certificate", "the client certificate", "the client key"];

const UNTRUSTED = [
  "CERTIFICATE_UNTRUSTED",
  "it does not chain to an authority that the node trusts; " +
    "if an intermediate issued it, append that to the file",
] as const;
const MALFORMED = [
  "CERTIFICATE_UNUSABLE",
  "it is malformed, is an authority's, or has an unsupported extension",
] as const;
/** The reason and the cause for each TLS alert that concerns the client's certificate. */
const ALERTS: Partial<Record<string, readonly [string, string]>> = {
  UNKNOWN_CA: UNTRUSTED,
  DECRYPT_ERROR: UNTRUSTED,
  ACCESS_DENIED: [
    "CERTIFICATE_IDENTITY",
    "it must have exactly one URI, spiffe://REALM/tenant/TENANT/role/ROLE, with this cluster's realm, and a " +
      "role and tenant that its authority may certify",
  ],
  UNSUPPORTED_CERTIFICATE: ["CERTIFICATE_UNUSABLE", "it lacks the extended key usage clientAuth"],
  BAD_CERTIFICATE: MALFORMED,
  CERTIFICATE_UNKNOWN: MALFORMED,
  CERTIFICATE_EXPIRED: [
    "CERTIFICATE_EXPIRED",
    "it is not currently valid; compare the clocks, and check the certificates in its chain",
  ],
  CERTIFICATE_REVOKED: ["KEY_REVOKED", "its key is revoked"],
};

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

  /** Returns the error for a socket's failure, if that is an alert about the caller's certificate. */
  refusal(failure: unknown): EunoeError | undefined {
    const alert = codeOf(failure).split("_ALERT_")[1] ?? "";
    if (alert === "CERTIFICATE_REQUIRED") {
      const cause = "because it has no `[identity.oidc]` for tokens";
      return new RefusedCertificate(alert, `the node requires a client certificate, ${cause}`);
    }
    const known = (alert === "CERTIFICATE_EXPIRED" ? this.#invalidity() : undefined) ?? ALERTS[alert];
    if (known === undefined || this.#certificate === undefined) return undefined;
    // The certificate may have been renewed since the files were read.
    this.#readAt = -Infinity;
    const [reason, cause] = known;
    const name = nameOf(this.#certificate.cert, CERT);
    return new RefusedCertificate(reason, `the node refused ${name}: ${cause}`);
  }

  /** Returns the reason and the cause if, by this machine's clock, the certificate is not valid. */
  #invalidity(): [string, string] | undefined {
    const { validFrom = "", validTo = "" } = this.#loaded?.own ?? {};
    if (Date.parse(validTo) < Date.now()) return ["CERTIFICATE_EXPIRED", `it expired on ${validTo}`];
    const isEarly = Date.parse(validFrom) > Date.now();
    return isEarly ? ["CERTIFICATE_NOT_YET_VALID", `it is not valid before ${validFrom}`] : undefined;
  }

  async #load(): Promise<SecureContext> {
    const files = this.#certificate;
    const ca = await read(this.#ca, CA);
    const cert = files && (await read(files.cert, CERT));
    const key = files && (await read(files.key, KEY));
    const text = [ca, cert, key].join();
    if (this.#loaded?.text === text) return this.#loaded.context;
    firstCertificate(this.#ca, CA, ca);
    const own = files && matching(files, cert ?? "", key ?? "");
    const context = usable(`${nameOf(files?.cert ?? "", CERT)} or its key cannot be used`, () =>
      // Like the nodes, trust an intermediate whose root is not listed.
      createSecureContext({ ca, cert, key, minVersion: "TLSv1.3", allowPartialTrustChain: true }),
    );
    this.#loaded = { text, context, own };
    return context;
  }
}

function nameOf(source: Pem, what: string): string {
  return typeof source === "string" ? what : `${what} ${source.path}`;
}

async function read(source: Pem, what: string): Promise<string> {
  if (typeof source !== "string") {
    checkKeys({ name: what, keys: ["path"] }, source);
    return readText(source.path, what);
  }
  if (!source.includes("-----BEGIN ")) throw badContext(`${what} is not PEM text; give a file as { path }`);
  return source;
}

/** Returns the first certificate of `pem`, if Node.js can parse all of them. */
function firstCertificate(source: Pem, what: string, pem: string): X509Certificate {
  return usable(`${nameOf(source, what)} is not a certificate in PEM, or is damaged`, () => {
    // As `ca`, a damaged one would be ignored. This context never connects, so weak keys do not matter.
    createSecureContext({ cert: pem, ciphers: "DEFAULT:@SECLEVEL=0" });
    return new X509Certificate(pem);
  });
}

/** Returns the first certificate of `cert`, if `key` is its key. */
function matching(files: ClientCertificate, cert: string, key: string): X509Certificate {
  const own = firstCertificate(files.cert, CERT, cert);
  const name = nameOf(files.key, KEY);
  const parsed = usable(`${name} is not an unencrypted private key in PEM`, () => createPrivateKey(key));
  if (!own.checkPrivateKey(parsed)) throw badContext(`${name} does not match ${nameOf(files.cert, CERT)}`);
  return own;
}

function usable<T>(problem: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw badContext(`${problem}: ${codeOf(error)}`);
  }
}
