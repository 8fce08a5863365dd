// Signs the tokens that name a caller to the cluster.
import { createPrivateKey, type KeyObject, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { checkKeys } from "../calls/keys.js";
import { badContext, EunoeError } from "../error.js";
import { contextPath, type Pem, type Role } from "./context.js";
import { codeOf, decodeText } from "./files.js";

const RSA_BITS_MIN = 2_048;
const DIGESTS = { ES256: "sha256", ES384: "sha384", RS256: "sha256", EdDSA: null };

/** The issuer, as the nodes' `[identity.oidc]` describes it. */
export interface SignerOptions {
  /** A private key: P-256 for ES256, P-384 for ES384, RSA for RS256, or Ed25519 for EdDSA. A file is read once. */
  key: Pem;
  /** The `kid` of its public key in the nodes' key set. */
  keyId: string;
  issuer: string;
  audience: string;
  tenant: string;
}

/** Whom a token names. */
export interface TokenClaims {
  role: Role;
  /** The tenant's reference for the person. The roles `subject` and `agent` need it. */
  subject?: string | undefined;
  /** The agent who takes part in the conversations that this token creates. */
  agent?: string | undefined;
  /** Default: 600. */
  ttlSeconds?: number | undefined;
}

/** Returns a JWT. */
export type SignToken = (claims: TokenClaims) => string;

/** Returns a function that signs tokens. The key's holder can act in any role for any tenant. */
export function tokenSigner(options: SignerOptions): SignToken {
  checkKeys({ name: "the signer's options", keys: ["key", "keyId", "issuer", "audience", "tenant"] }, options);
  const { key: pem, keyId, issuer, audience, tenant } = options;
  for (const [name, value] of Object.entries({ keyId, issuer, audience, tenant })) requireText(name, value);
  const key = loadKey(pem);
  const alg = algorithmOf(key);
  const digest = DIGESTS[alg];
  const header = encode({ alg, typ: "JWT", kid: keyId });
  return (given) => {
    checkKeys({ name: "the claims", keys: ["role", "subject", "agent", "ttlSeconds"] }, given);
    const { role, subject, agent, ttlSeconds = 600 } = given;
    requireText("role", role);
    if (role === "subject" || role === "agent") requireText("subject", subject);
    if (!Number.isSafeInteger(ttlSeconds) || ttlSeconds < 1) {
      throw badContext("ttlSeconds must be a positive integer");
    }
    const iat = Math.floor(Date.now() / 1_000);
    const claims = { iss: issuer, aud: audience, iat, exp: iat + ttlSeconds, tenant, role };
    const signed = `${header}.${encode({ ...claims, sub: subject, eunoe_agent: agent })}`;
    const signature = sign(digest, Buffer.from(signed), { key, dsaEncoding: "ieee-p1363" });
    return `${signed}.${signature.toString("base64url")}`;
  };
}

/** Signs as the issuer of a cluster of `eunoe dev`. `path` is its context file, as for `readContext`. */
export function devTokenSigner(options: { tenant: string; path?: string | undefined }): SignToken {
  checkKeys({ name: "the signer's options", keys: ["tenant", "path"] }, options);
  const { tenant, path } = options;
  const key = { path: join(dirname(contextPath(path)), "oidc/issuer.pem") };
  return tokenSigner({ key, keyId: "dev-1", issuer: "https://issuer.eunoe.invalid", audience: "eunoe", tenant });
}

function requireText(name: string, value: unknown): void {
  if (typeof value !== "string" || value === "") throw badContext(`${name} is missing or is not a string`);
}

function loadKey(pem: Pem): KeyObject {
  const name = typeof pem === "object" ? `the issuer's key ${pem.path}` : "the issuer's key";
  if (typeof pem === "object") checkKeys({ name: "the issuer's key", keys: ["path"] }, pem);
  try {
    return createPrivateKey(typeof pem === "object" ? decodeText(readFileSync(pem.path), name) : pem);
  } catch (error) {
    throw error instanceof EunoeError ? error : badContext(`${name} cannot be used: ${codeOf(error)}`);
  }
}

function algorithmOf({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): keyof typeof DIGESTS {
  if (type === "ec" && details?.namedCurve === "prime256v1") return "ES256";
  if (type === "ec" && details?.namedCurve === "secp384r1") return "ES384";
  if (type === "rsa" && (details?.modulusLength ?? 0) >= RSA_BITS_MIN) return "RS256";
  if (type === "ed25519") return "EdDSA";
  throw badContext("the issuer's key must be P-256, P-384, Ed25519, or RSA with at least 2,048 bits");
}

function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}
