// The entry point for Node.js: gRPC over HTTP/2, with mutual TLS or a token.
import { Call } from "./calls/call.js";
import { checkKeys } from "./calls/keys.js";
import { Pool } from "./calls/pool.js";
import { resolveTimeouts, type Timeouts } from "./calls/settings.js";
import { Tokens } from "./calls/tokens.js";
import { type Client, createClient } from "./client.js";
import { badContext } from "./error.js";
import type { Context } from "./node/context.js";
import { Credentials } from "./node/credentials.js";
import { NodeLink } from "./node/link.js";

export * from "./common.js";
export { readContext } from "./node/context.js";
export type { ClientCertificate, Context, ContextOptions, Pem, Role } from "./node/context.js";
export { filePositions } from "./node/positions.js";
export { devTokenSigner, tokenSigner } from "./node/signer.js";
export type { SignerOptions, SignToken, TokenClaims } from "./node/signer.js";

/** The settings for {@link connect}. */
export interface NodeOptions extends Context {
  /** The tenant (data controller) on whose behalf calls are made. An operator may leave it empty. */
  tenant: string;
  timeouts?: Partial<Timeouts>;
}

/** Loads the credentials, and connects to the first node that can be reached. */
export async function connect(options: NodeOptions): Promise<Client> {
  const keys = ["endpoints", "ca", "serverName", "certificate", "token", "tenant", "timeouts"];
  checkKeys({ name: "the client's options", keys }, options);
  checkKeys({ name: "the certificate", keys: ["cert", "key"] }, options.certificate);
  const { certificate, token, tenant = "", serverName = "localhost" } = options;
  if (certificate === undefined && token === undefined) {
    throw badContext("there is neither a client certificate nor a token");
  }
  const timeouts = resolveTimeouts(options.timeouts);
  const credentials = new Credentials(options.ca, certificate);
  await credentials.context();
  const links = options.endpoints.map((it) => new NodeLink(it, credentials, serverName, timeouts.connectMs));
  const pool = new Pool(links, tenant, timeouts, token === undefined ? undefined : new Tokens(token));
  const call = new Call(pool);
  try {
    await call.start();
  } catch (error) {
    pool.close();
    throw error;
  } finally {
    call.end();
  }
  return createClient(pool);
}
