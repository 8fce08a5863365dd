//! Signs users in and out. A token stays in the console's memory, and the browser gets only a random id.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::request::Parts;
use axum::response::{AppendHeaders, IntoResponse as _, Redirect, Response};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use eunoe_cli_common::encoding::{hex, random};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::expiring::Expiring;
use crate::provider::Provider;
use crate::query::Query;

/// The longest time for which a user stays signed in.
const SIGNED_IN_MAX: Duration = Duration::from_secs(12 * 3_600);
/// How long a user may take at the provider.
const ATTEMPT_MAX: Duration = Duration::from_secs(600);
/// The cookie with the id of a user.
const USER: &str = "eunoe-user";
/// The cookie with the state and the PKCE verifier of an attempt, so that an attempt costs the console no memory.
const ATTEMPT: &str = "eunoe-attempt";

/// A user who has signed in.
#[derive(Clone)]
pub(crate) struct User {
    pub(crate) token: String,
    /// As the token states it, only to show it.
    pub(crate) name: String,
    /// The token's claim `tenant`, which nodes check.
    pub(crate) tenant: Option<String>,
}

/// The provider and its users.
pub(crate) struct SignIn {
    provider: Arc<Provider>,
    pub(crate) users: Expiring<User>,
    has_tls: bool,
}

/// Returns the user whom a token names, and how long it stays valid.
fn read_token(token: String) -> Result<(User, Duration), String> {
    let payload = token
        .split('.')
        .nth(1)
        .and_then(|payload| BASE64_URL_SAFE_NO_PAD.decode(payload).ok());
    let claims: Option<Value> = payload.and_then(|payload| serde_json::from_slice(&payload).ok());
    let claims = claims
        .ok_or("the issuer's token is not a JSON Web Token; start the console with `--oidc-id-token`")?;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64();
    let left = claims["exp"]
        .as_f64()
        .and_then(|until| Duration::try_from_secs_f64(until - now).ok());
    let left = left.ok_or("the issuer's token has expired, or has no expiry")?;
    let name = ["name", "preferred_username", "email", "sub"]
        .into_iter()
        .find_map(|claim| claims[claim].as_str());
    let user = User {
        token,
        name: name.unwrap_or_default().to_owned(),
        tenant: claims["tenant"].as_str().map(str::to_owned),
    };
    Ok((user, left.min(SIGNED_IN_MAX)))
}

impl SignIn {
    pub(crate) fn new(provider: Provider, has_tls: bool) -> Self {
        Self {
            provider: Arc::new(provider),
            users: Expiring::default(),
            has_tls,
        }
    }

    /// With this prefix, a browser lets no other host set the cookie.
    fn prefix(&self) -> &'static str {
        if self.has_tls { "__Host-" } else { "" }
    }

    fn cookie<'a>(&self, request: &'a Parts, name: &str) -> Option<&'a str> {
        let headers = request
            .headers
            .get_all(COOKIE)
            .into_iter()
            .filter_map(|header| header.to_str().ok());
        let mut cookies = headers.flat_map(|header| header.split(';'));
        cookies.find_map(|cookie| {
            cookie
                .trim()
                .strip_prefix(self.prefix())?
                .strip_prefix(name)?
                .strip_prefix('=')
        })
    }

    /// Redirects, and sets cookies with their lifetimes.
    fn redirect(&self, to: &str, cookies: &[(&str, &str, Duration)]) -> Response {
        let (prefix, secure) = (self.prefix(), if self.has_tls { "; Secure" } else { "" });
        let headers = cookies.iter().map(|(name, value, lifetime)| {
            (
                SET_COOKIE,
                format!(
                    "{prefix}{name}={value}; Max-Age={}; Path=/; HttpOnly; SameSite=Lax{secure}",
                    lifetime.as_secs()
                ),
            )
        });
        (AppendHeaders(headers), Redirect::to(to)).into_response()
    }

    async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&Provider) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let provider = Arc::clone(&self.provider);
        tokio::task::spawn_blocking(move || call(&provider))
            .await
            .map_err(|_| "the console failed")?
    }

    /// Returns the id in a request's cookie and its user, unless their token has expired.
    pub(crate) fn user<'a>(&self, request: &'a Parts) -> Option<(&'a str, User)> {
        let id = self.cookie(request, USER)?;
        Some((id, self.users.get(id)?))
    }

    /// Sends the browser to the provider.
    pub(crate) async fn start(&self) -> Result<Response, String> {
        let (url, state, verifier) = self.call(Provider::start).await?;
        Ok(self.redirect(&url, &[(ATTEMPT, &format!("{state}.{verifier}"), ATTEMPT_MAX)]))
    }

    /// Completes the attempt that this browser has started.
    pub(crate) async fn finish(&self, request: &Parts, query: &Query) -> Result<Response, String> {
        let attempt = self
            .cookie(request, ATTEMPT)
            .and_then(|attempt| attempt.split_once('.'));
        let attempt = attempt.filter(|(state, _)| {
            !state.is_empty() && Sha256::digest(state) == Sha256::digest(query.get("state"))
        });
        let verifier = attempt
            .ok_or("this sign-in was not started in this browser, or took too long")?
            .1
            .to_owned();
        let code = Some(query.get("code").to_owned()).filter(|code| !code.is_empty());
        let code = code.ok_or_else(|| format!("the issuer refused the sign-in: {}", query.get("error")))?;
        let (user, lifetime) = read_token(
            self.call(move |provider| provider.exchange(code, verifier))
                .await?,
        )?;
        let id = hex(&random::<32>().map_err(|failure| failure.to_string())?);
        self.users.insert(&id, user, lifetime);
        Ok(self.redirect("./", &[(USER, &id, lifetime), (ATTEMPT, "", Duration::ZERO)]))
    }

    /// Forgets a user's token.
    pub(crate) fn sign_out(&self, id: &str) -> Response {
        self.users.remove(id);
        self.redirect("./", &[(USER, "", Duration::ZERO)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_stays_signed_in_no_longer_than_their_token_is_valid() {
        let read = |claims: &str| read_token(format!("x.{}.x", BASE64_URL_SAFE_NO_PAD.encode(claims)));
        let (user, lifetime) =
            read(r#"{"sub": "7", "email": "d@example.eu", "tenant": "shop", "exp": 1e11}"#).unwrap();
        assert_eq!(
            (user.name.as_str(), user.tenant.as_deref(), lifetime),
            ("d@example.eu", Some("shop"), SIGNED_IN_MAX)
        );
        for (claims, cause) in [
            (r#"{"exp": 1}"#, "has expired"),
            ("[]", "no expiry"),
            ("opaque", "--oidc-id-token"),
        ] {
            assert!(read(claims).err().unwrap().contains(cause), "{claims}");
        }
    }
}
