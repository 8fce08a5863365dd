//! The OpenID Connect provider: its discovery document, and the authorization code flow with PKCE.
//!
//! The console trusts nothing in a token. Nodes verify it with every call.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::{files, https};
use oauth2::basic::{
    BasicErrorResponse, BasicErrorResponseType, BasicRevocationErrorResponse,
    BasicTokenIntrospectionResponse, BasicTokenType,
};
use oauth2::{
    AccessToken, AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken, EndpointNotSet, EndpointSet,
    ExtraTokenFields, HttpRequest, HttpResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl,
    RefreshToken, RequestTokenError, Scope, StandardRevocableToken, StandardTokenResponse,
    TokenResponse as _, TokenUrl,
};
use serde::{Deserialize, Serialize};
use ureq::Agent;
use url::{Host, Url};

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: u64 = 256 << 10;

/// The options for signing in.
#[derive(Args)]
#[command(next_help_heading = "Sign-in")]
pub(crate) struct ProviderArgs {
    /// Let users sign in at this OpenID Connect issuer, which the nodes must trust. The console then has no access key,
    /// and calls the cluster with each user's own token
    #[arg(long, value_name = "URL", requires = "oidc_client_id")]
    oidc_issuer: Option<String>,
    /// The console's client id at the issuer. Register /callback under the console's address as its redirect URI
    #[arg(long, value_name = "ID", requires = "oidc_issuer")]
    oidc_client_id: Option<String>,
    /// File with the client's secret, unless it is a public client
    #[arg(long, value_name = "FILE", requires = "oidc_issuer")]
    oidc_client_secret_file: Option<PathBuf>,
    /// A scope to request in addition to openid and profile; may be repeated
    #[arg(long, value_name = "SCOPE", requires = "oidc_issuer")]
    oidc_scope: Vec<String>,
    /// Pass on the ID token instead of the access token, for an issuer whose access tokens are not JSON Web Tokens
    #[arg(long, requires = "oidc_issuer")]
    oidc_id_token: bool,
    /// PEM file with the authorities to trust for the issuer, instead of the system's
    #[arg(long, value_name = "FILE", requires = "oidc_issuer")]
    oidc_ca_file: Option<PathBuf>,
}

/// The type of the token hides it from `Debug`.
#[derive(Clone, Debug, Deserialize, Serialize)]
struct IdToken {
    id_token: Option<AccessToken>,
}

impl ExtraTokenFields for IdToken {}

type Answer = StandardTokenResponse<IdToken, BasicTokenType>;

type Client<Set> = oauth2::Client<
    BasicErrorResponse,
    Answer,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
    Set,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    Set,
>;

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: Url,
    token_endpoint: Url,
    #[serde(default)]
    scopes_supported: Vec<String>,
}

/// The client with the provider's endpoints, and the scopes that it requests.
struct Discovered {
    client: Client<EndpointSet>,
    scopes: BTreeSet<String>,
}

/// What the provider has issued for a user.
pub(crate) struct Tokens {
    /// The token that nodes get.
    pub(crate) token: String,
    pub(crate) refresh: Option<String>,
}

/// Why the provider has issued no tokens, as a line for the user.
pub(crate) enum Unissued {
    /// Repeating the request is of no use.
    Refused(String),
    Unavailable(String),
}

impl From<Unissued> for String {
    fn from((Unissued::Refused(line) | Unissued::Unavailable(line)): Unissued) -> Self {
        line
    }
}

/// The provider. Its methods block, and their errors are lines for the user.
pub(crate) struct Provider {
    issuer: String,
    scopes: Vec<String>,
    passes_id_token: bool,
    agent: Agent,
    registered: Client<EndpointNotSet>,
    discovered: OnceLock<Discovered>,
}

/// Whether secrets are safe when they are sent to an address.
fn is_secure(url: &Url) -> bool {
    let is_local = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    };
    url.scheme() == "https" || (url.scheme() == "http" && is_local)
}

impl Provider {
    /// Returns the provider that the options name, if any, for a console at `origin`. It makes no call.
    pub(crate) fn new(options: ProviderArgs, origin: &str) -> Result<Option<Self>, Failure> {
        let (Some(issuer), Some(id)) = (options.oidc_issuer, options.oidc_client_id) else {
            return Ok(None);
        };
        let secure = |text: &str| Url::parse(text).ok().filter(is_secure);
        let url = secure(&issuer).ok_or_else(|| {
            Failure::usage("--oidc-issuer must be an https URL, or an http URL of a loopback host")
        })?;
        let redirect = secure(&format!("{origin}/callback"));
        let redirect = redirect.ok_or_else(|| {
            Failure::usage(
                "signing in needs TLS: give --tls-cert, or the https address of a proxy as --public-url",
            )
        })?;
        let roots = match (&options.oidc_ca_file, url.scheme()) {
            (Some(path), _) => https::file_roots(path)?,
            (None, "https") => https::system_roots()?,
            (None, _) => Vec::new(),
        };
        let mut registered = Client::new(ClientId::new(id)).set_redirect_uri(RedirectUrl::from_url(redirect));
        if let Some(path) = &options.oidc_client_secret_file {
            registered =
                registered.set_client_secret(ClientSecret::new(files::read(path)?.trim().to_owned()));
        }
        Ok(Some(Self {
            issuer,
            scopes: options.oidc_scope,
            passes_id_token: options.oidc_id_token,
            agent: https::agent(roots, TIMEOUT).build().into(),
            registered,
            discovered: OnceLock::new(),
        }))
    }

    fn call(&self, request: HttpRequest) -> Result<HttpResponse, ureq::Error> {
        let (parts, mut body) = self.agent.run(request)?.into_parts();
        Ok(HttpResponse::from_parts(
            parts,
            body.with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?,
        ))
    }

    fn discover(&self) -> Result<&Discovered, String> {
        if let Some(discovered) = self.discovered.get() {
            return Ok(discovered);
        }
        let url = format!(
            "{}/.well-known/openid-configuration",
            self.issuer.trim_end_matches('/')
        );
        let body = self.agent.get(url).call().and_then(|mut it| {
            it.body_mut()
                .with_config()
                .limit(RESPONSE_BYTES_MAX)
                .read_to_vec()
        });
        let body = body.map_err(|error| format!("the issuer cannot be reached: {error}"))?;
        let found: Discovery =
            serde_json::from_slice(&body).map_err(|_| "the issuer serves no valid discovery document")?;
        if found.issuer != self.issuer
            || !is_secure(&found.authorization_endpoint)
            || !is_secure(&found.token_endpoint)
        {
            return Err("the discovery document names another issuer than `--oidc-issuer`, or an endpoint without TLS".to_owned());
        }
        let client = self
            .registered
            .clone()
            .set_auth_uri(AuthUrl::from_url(found.authorization_endpoint));
        // Some providers put a person's name and id only into a token with this scope.
        let profile = found.scopes_supported.into_iter().filter(|it| it == "profile");
        Ok(self.discovered.get_or_init(|| Discovered {
            client: client.set_token_uri(TokenUrl::from_url(found.token_endpoint)),
            scopes: profile
                .chain(["openid".to_owned()])
                .chain(self.scopes.clone())
                .collect(),
        }))
    }

    /// Starts a sign-in. Returns the address for the browser, and the state and the PKCE verifier that it must keep.
    pub(crate) fn start(&self) -> Result<(String, String, String), String> {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let Discovered { client, scopes } = self.discover()?;
        let (url, state) = client
            .authorize_url(CsrfToken::new_random)
            .add_scopes(scopes.iter().cloned().map(Scope::new))
            .set_pkce_challenge(challenge)
            .url();
        Ok((url.into(), state.into_secret(), verifier.into_secret()))
    }

    /// Exchanges the code of a sign-in for tokens.
    pub(crate) fn exchange(&self, code: String, verifier: String) -> Result<Tokens, String> {
        let request = self
            .discover()?
            .client
            .exchange_code(AuthorizationCode::new(code));
        let request = request.set_pkce_verifier(PkceCodeVerifier::new(verifier));
        Ok(self.tokens(request.request(&|request| self.call(request)))?)
    }

    /// Exchanges a refresh token for new tokens. The provider may accept it only once.
    pub(crate) fn refresh(&self, token: String) -> Result<Tokens, Unissued> {
        let Discovered { client, scopes } = self.discover().map_err(Unissued::Unavailable)?;
        let token = RefreshToken::new(token);
        let send = |scopes: &BTreeSet<String>| {
            let request = client.exchange_refresh_token(&token);
            let request = request.add_scopes(scopes.iter().cloned().map(Scope::new));
            request.request(&|request| self.call(request))
        };
        // Entra ID needs the scopes if the client is also the API (AADSTS90009). A provider that has granted only some of
        // them refuses the others, and needs none.
        self.tokens(match send(scopes) {
            Err(RequestTokenError::ServerResponse(refusal))
                if *refusal.error() == BasicErrorResponseType::InvalidScope =>
            {
                send(&BTreeSet::new())
            }
            answer => answer,
        })
    }

    fn tokens(
        &self,
        answer: Result<Answer, RequestTokenError<ureq::Error, BasicErrorResponse>>,
    ) -> Result<Tokens, Unissued> {
        let answer = answer.map_err(|error| match error {
            RequestTokenError::ServerResponse(response) => {
                let line = format!("the issuer refused the sign-in: {}", response.error());
                match *response.error() == BasicErrorResponseType::InvalidGrant {
                    true => Unissued::Refused(line),
                    false => Unissued::Unavailable(line),
                }
            }
            RequestTokenError::Request(error) => {
                Unissued::Unavailable(format!("the issuer cannot be reached: {error}"))
            }
            RequestTokenError::Parse(..) | RequestTokenError::Other(_) => {
                Unissued::Unavailable("the issuer's answer has no token".to_owned())
            }
        })?;
        let token = match self.passes_id_token {
            true => answer.extra_fields().id_token.as_ref(),
            false => Some(answer.access_token()),
        };
        let token =
            token.ok_or_else(|| Unissued::Refused("the issuer's answer has no ID token".to_owned()))?;
        Ok(Tokens {
            token: token.secret().clone(),
            refresh: answer.refresh_token().map(|it| it.secret().clone()),
        })
    }
}
