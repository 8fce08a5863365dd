//! Signs users in and out. A token stays in the console's memory, and the browser gets only a random id.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use axum::http::header::{COOKIE, REFERER, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{Method, Uri};
use axum::response::{AppendHeaders, IntoResponse as _, Redirect, Response};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use cookie::{Cookie, SameSite};
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::options::Global;
use sha2::{Digest as _, Sha256};

use crate::expiring::Expiring;
use crate::provider::Provider;
use crate::query::Query;
use crate::session::{Session, User};

/// Maximum length of the address to which a user returns. It must fit into a cookie.
const PAGE_BYTES_MAX: usize = 1_024;
/// How long a user may take at the provider.
const ATTEMPT_MAX: Duration = Duration::from_mins(10);
/// The cookie with the id of a user.
const USER: &str = "eunoe-user";
/// The cookie with the state, the PKCE verifier and the page of an attempt, so that it costs the console no memory.
const ATTEMPT: &str = "eunoe-attempt";

/// The provider and its users.
pub(crate) struct SignIn {
    provider: Arc<Provider>,
    pub(crate) users: Expiring<Arc<Mutex<Session>>>,
    has_tls: bool,
}

/// Encodes the page that a request is for, or whose form it sends.
pub(crate) fn encode_page(request: &Parts) -> String {
    let uri = match request.method == Method::POST {
        true => request
            .headers
            .get(REFERER)
            .and_then(|it| Uri::try_from(it.as_bytes()).ok()),
        false => Some(request.uri.clone()),
    };
    let page = uri
        .as_ref()
        .and_then(Uri::path_and_query)
        .and_then(|it| it.as_str().strip_prefix('/'));
    BASE64_URL_SAFE_NO_PAD.encode(page.unwrap_or_default())
}

/// Returns the relative address of an encoded page. Anyone can put one into a link, so it must be the console's own.
fn decode_page(encoded: &str) -> String {
    let is_own = |page: &String| {
        let (name, query) = page.split_once('?').unwrap_or((page, ""));
        page.len() <= PAGE_BYTES_MAX
            && !["sign-in", "callback"].contains(&name)
            && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-')
            && query.bytes().all(|byte| byte.is_ascii_graphic())
    };
    let page = BASE64_URL_SAFE_NO_PAD
        .decode(encoded)
        .ok()
        .and_then(|it| String::from_utf8(it).ok());
    page.filter(is_own).unwrap_or_default()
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
        let name = format!("{}{name}", self.prefix());
        let headers = request
            .headers
            .get_all(COOKIE)
            .into_iter()
            .filter_map(|header| header.to_str().ok());
        let mut cookies = headers.flat_map(Cookie::split_parse).flatten();
        cookies.find(|cookie| cookie.name() == name)?.value_raw()
    }

    /// Redirects, and sets cookies with their lifetimes.
    fn redirect(&self, to: &str, cookies: &[(&str, &str, Duration)]) -> Response {
        let headers = cookies.iter().map(|(name, value, lifetime)| {
            let cookie = Cookie::build((format!("{}{name}", self.prefix()), *value))
                .max_age((*lifetime).try_into().unwrap_or_default())
                .path("/")
                .http_only(true)
                .same_site(SameSite::Lax)
                .secure(self.has_tls);
            (SET_COOKIE, cookie.to_string())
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

    /// Returns the id in a request's cookie.
    pub(crate) fn id<'a>(&self, request: &'a Parts) -> Option<&'a str> {
        self.cookie(request, USER)
    }

    /// Returns the user with this id and a valid token, or else a line that explains why there is none.
    pub(crate) async fn user(&self, id: &str) -> Result<User, String> {
        let session = self.users.get(id).ok_or("your sign-in has ended")?;
        // Only one request uses a refresh token, and it stores the new one even if its browser disconnects.
        self.call(move |provider| {
            let mut session = session.lock().unwrap_or_else(PoisonError::into_inner);
            session.user(SystemTime::now, |token| provider.refresh(token))
        })
        .await
    }

    /// Sends the browser to the provider. Afterwards it gets the encoded `page`.
    pub(crate) async fn start(&self, page: &str) -> Result<Response, String> {
        let (url, state, verifier) = self.call(Provider::start).await?;
        let page = BASE64_URL_SAFE_NO_PAD.encode(decode_page(page));
        Ok(self.redirect(
            &url,
            &[(ATTEMPT, &format!("{state}.{verifier}.{page}"), ATTEMPT_MAX)],
        ))
    }

    /// Returns the state, the verifier and the encoded page of the attempt that this browser has started.
    pub(crate) fn attempt<'a>(&self, request: &'a Parts) -> [&'a str; 3] {
        let mut parts = self.cookie(request, ATTEMPT).unwrap_or_default().split('.');
        [(); 3].map(|()| parts.next().unwrap_or_default())
    }

    /// Completes that attempt, if nodes accept its token.
    pub(crate) async fn finish(
        &self,
        request: &Parts,
        query: &Query,
        global: &Global,
    ) -> Result<Response, String> {
        let [state, verifier, page] = self.attempt(request);
        if state.is_empty() || Sha256::digest(state) != Sha256::digest(query.get("state")) {
            return Err("this sign-in was not started in this browser, or took too long".to_owned());
        }
        let verifier = verifier.to_owned();
        let code = Some(query.get("code").to_owned()).filter(|code| !code.is_empty());
        let code = code.ok_or_else(|| format!("the issuer refused the sign-in: {}", query.get("error")))?;
        let tokens = self
            .call(move |provider| provider.exchange(code, verifier))
            .await?;
        let mut session = Session::new(tokens, SystemTime::now())?;
        session.verify(global).await?;
        let id = hex(&random::<32>().map_err(|failure| failure.to_string())?);
        let lifetime = session.lifetime(SystemTime::now());
        let to = format!("./{}", decode_page(page));
        self.users.insert(&id, Arc::new(Mutex::new(session)), lifetime);
        Ok(self.redirect(&to, &[(USER, &id, lifetime), (ATTEMPT, "", Duration::ZERO)]))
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
    fn a_user_returns_only_to_a_page_of_the_console() {
        let returns_to = |page: &str| decode_page(&BASE64_URL_SAFE_NO_PAD.encode(page));
        for page in ["case?id=0a", "cases?closed&after=a%2Fb", "breach-report", ""] {
            assert_eq!(returns_to(page), page);
        }
        let long = "a".repeat(PAGE_BYTES_MAX + 1);
        for page in [
            "/other.example",
            "\\other",
            "https://other.example",
            "../x",
            "case?\r\nx",
            "sign-in",
            "callback?a",
            &long,
        ] {
            assert_eq!(returns_to(page), "", "{page}");
        }
    }
}
