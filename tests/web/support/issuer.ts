// An OpenID Connect provider on loopback that requires PKCE. Its tokens have the claims of a `Product`.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

import Provider, { type Configuration } from "oidc-provider";

export const CLIENT = { id: "console", secret: randomUUID(), scope: "eunoe" };
export const AUDIENCE = "eunoe";

const RESOURCE = "urn:eunoe";
const LIFETIME_S = 3_600;
const LOGIN = `<!doctype html><title>Provider</title>
  <form><label>Account <input name="account"></label><button>Continue</button></form>`;

export interface Account {
  sub: string;
  name: string;
  role: string;
  tenant: string;
}

/** How a provider differs from others. */
export interface Product {
  /** The claims of an access token for the requested scopes. Without this, access tokens are opaque. */
  claims?: (account: Account, scopes: string[]) => object;
  issuesRefreshToken: (scopes: string[]) => boolean;
  /** A scope without which it refuses a refresh. */
  refreshScope?: string;
}

/** Its tokens have the claims that nodes read by default, and the subject as `account`. */
const PLAIN: Product = {
  claims: (account) => ({ ...account, account: account.name === "" ? undefined : account.sub }),
  issuesRefreshToken: () => true,
};

export class Issuer {
  /** The lifetime of the access tokens that it issues from now on. */
  tokenSeconds = LIFETIME_S;
  /** The claims of each access token, oldest first. */
  readonly issued: { exp: number }[] = [];
  /** The scopes of the last sign-in. */
  scopes: string[] = [];
  /** The accounts that can sign in, by `sub`. */
  readonly accounts = new Map<string, Account>();
  readonly #key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
  #provider: Provider;

  private constructor(
    private readonly server: Server,
    private readonly product: Product,
  ) {
    this.#provider = new Provider(this.url, this.#configuration([]));
    server.on("request", (request: IncomingMessage, response: ServerResponse) => {
      const { pathname, searchParams } = new URL(request.url!, this.url);
      if (pathname === "/auth") this.scopes = searchParams.get("scope")!.split(" ");
      this.#serve(pathname, request, response).catch((error: Error) => response.writeHead(500).end(error.message));
    });
  }

  static async start(product = PLAIN) {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    return new Issuer(server, product);
  }

  get url() {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  /** Registers the consoles. They start after the nodes, which need the keys first. */
  register(consoles: string[]) {
    const redirect_uris = consoles.map((url) => `${url}callback`);
    const grant_types = ["authorization_code", "refresh_token"];
    const client = { client_id: CLIENT.id, client_secret: CLIENT.secret, redirect_uris, grant_types };
    this.#provider = new Provider(this.url, this.#configuration([client]));
  }

  stop() {
    this.server.close().closeAllConnections();
  }

  #configuration(clients: Configuration["clients"]): Configuration {
    return {
      clients,
      jwks: { keys: [this.#key] },
      cookies: { keys: [randomUUID()] },
      pkce: { required: () => true },
      ttl: {
        ...Object.fromEntries(["Grant", "IdToken", "Interaction", "RefreshToken", "Session"].map((it) => [it, LIFETIME_S])),
        AccessToken: () => this.tokenSeconds,
      },
      claims: { openid: ["sub"], profile: ["name"] },
      issueRefreshToken: () => this.product.issuesRefreshToken(this.scopes),
      // Using a refresh token twice then ends the session.
      rotateRefreshToken: true,
      interactions: { url: (_context, { uid }) => `/login/${uid}` },
      findAccount: (_context, sub) => (this.accounts.has(sub) ? { accountId: sub, claims: () => ({ sub }) } : undefined),
      formats: {
        customizers: {
          jwt: (_context, token, jwt) => {
            const account = this.accounts.get("accountId" in token ? token.accountId : "")!;
            Object.assign(jwt.payload, this.product.claims!(account, this.scopes));
            this.issued.push(jwt.payload as { exp: number });
          },
        },
      },
      features: {
        // These pages load a font from another site.
        devInteractions: { enabled: false },
        resourceIndicators: {
          defaultResource: () => RESOURCE,
          useGrantedResource: () => true,
          getResourceServerInfo: () => ({
            scope: CLIENT.scope,
            audience: AUDIENCE,
            accessTokenFormat: this.product.claims ? "jwt" : "opaque",
          }),
        },
      },
    };
  }

  async #serve(path: string, request: IncomingMessage, response: ServerResponse) {
    if (path.startsWith("/login/")) return this.#login(request, response);
    const { refreshScope } = this.product;
    if (path === "/token" && refreshScope) {
      const { scope = "", ...body } = Object.fromEntries(new URLSearchParams(await text(request)));
      if (body.grant_type === "refresh_token" && !scope.split(" ").includes(refreshScope)) {
        const refusal = JSON.stringify({ error: "invalid_request", error_description: "AADSTS90009" });
        return void response.writeHead(400, { "content-type": "application/json" }).end(refusal);
      }
      // The library does not know the product's scopes. It accepts a body that is already parsed.
      Object.assign(request, { body });
    }
    return this.#provider.callback()(request, response);
  }

  /** Asks for the account, and grants the console its scopes, as a company's own provider does. */
  async #login(request: IncomingMessage, response: ServerResponse) {
    const accountId = new URL(request.url!, this.url).searchParams.get("account") ?? "";
    if (!this.accounts.has(accountId)) return void response.setHeader("content-type", "text/html").end(LOGIN);
    const grant = new this.#provider.Grant({ accountId, clientId: CLIENT.id });
    grant.addOIDCScope("openid profile");
    grant.addResourceScope(RESOURCE, CLIENT.scope);
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    await this.#provider.interactionFinished(request, response, result);
  }
}
