//! The tokens of one user who has signed in, and when they must be refreshed.

use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use eunoe_cli_common::context::operator_client;
use eunoe_cli_common::options::Global;
use serde_json::Value;

use crate::problem::{Problem, ask};
use crate::provider::{Tokens, Unissued};

/// The longest time for which a user stays signed in.
const SIGNED_IN_MAX: Duration = Duration::from_hours(12);
/// How long before its end a token is refreshed. An export ends with its token, and may take two minutes.
const REFRESH_MARGIN: Duration = Duration::from_secs(150);
/// How long a valid token is used after a refresh has failed.
const RETRY_DELAY: Duration = Duration::from_secs(20);

/// A user who has signed in.
#[derive(Clone)]
pub(crate) struct User {
    pub(crate) token: String,
    /// As the token states it, only to show it.
    pub(crate) name: String,
    /// As nodes read it from the token.
    pub(crate) tenant: Option<String>,
}

/// A user with the means to keep their token valid.
pub(crate) struct Session {
    user: User,
    refresh: Option<String>,
    refresh_at: SystemTime,
    until: SystemTime,
}

/// Returns a token's claims, without verifying them.
fn claims(token: &str) -> Result<Value, String> {
    let payload = token
        .split('.')
        .nth(1)
        .and_then(|payload| BASE64_URL_SAFE_NO_PAD.decode(payload).ok());
    let claims = payload.and_then(|payload| serde_json::from_slice(&payload).ok());
    claims.ok_or_else(|| {
        "the issuer's token is not a JSON Web Token; start the console with `--oidc-id-token`".to_owned()
    })
}

impl Session {
    pub(crate) fn new(tokens: Tokens, now: SystemTime) -> Result<Self, String> {
        let claims = claims(&tokens.token)?;
        let seconds = now
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs_f64();
        let left = claims["exp"]
            .as_f64()
            .and_then(|until| Duration::try_from_secs_f64(until - seconds).ok());
        let left = left
            .ok_or("the issuer's token has expired, or has no expiry")?
            .min(SIGNED_IN_MAX);
        let name = ["name", "preferred_username", "email", "sub"]
            .into_iter()
            .find_map(|claim| claims[claim].as_str());
        Ok(Self {
            user: User {
                token: tokens.token,
                name: name.unwrap_or_default().to_owned(),
                tenant: None,
            },
            refresh: tokens.refresh,
            refresh_at: now + left.saturating_sub(REFRESH_MARGIN.min(left / 2)),
            until: now + left,
        })
    }

    /// Asks a node whether it accepts the token, and for which tenant.
    pub(crate) async fn verify(&mut self, global: &Global) -> Result<(), String> {
        let mut global = global.clone();
        global.token = Some(self.user.token.clone());
        global.role = None;
        let described = ask(async {
            let client = operator_client(&global, None).await?;
            Ok::<_, Problem>(client.cluster().describe_caller().await?)
        });
        let caller = described.await.map_err(|problem| problem.line())?;
        self.user.tenant = Some(caller.tenant).filter(|it| !it.is_empty());
        match caller.has_subject {
            true => Ok(()),
            false => Err(
                "the token lacks the claim that the nodes' `subject_claim` names, so no record would \
                          show who acted"
                    .to_owned(),
            ),
        }
    }

    /// How long the user can stay signed in.
    pub(crate) fn lifetime(&self, now: SystemTime) -> Duration {
        match self.refresh {
            Some(_) => SIGNED_IN_MAX,
            None => self.until.duration_since(now).unwrap_or_default(),
        }
    }

    /// Returns the user with a valid token, or else a line that explains why there is none. It may call `refresh`.
    pub(crate) fn user(
        &mut self,
        clock: impl Fn() -> SystemTime,
        refresh: impl FnOnce(String) -> Result<Tokens, Unissued>,
    ) -> Result<User, String> {
        let mut problem = "your sign-in has ended".to_owned();
        if let Some(token) = self.refresh.clone().filter(|_| clock() >= self.refresh_at) {
            match refresh(token).and_then(|tokens| Self::new(tokens, clock()).map_err(Unissued::Refused)) {
                Ok(mut new) => {
                    new.user.tenant = self.user.tenant.take();
                    new.refresh = new.refresh.or(self.refresh.take());
                    *self = new;
                }
                // The provider has ended the user's session.
                Err(Unissued::Refused(_)) => {
                    self.refresh = None;
                    self.until = SystemTime::UNIX_EPOCH;
                }
                Err(Unissued::Unavailable(line)) => {
                    problem = line;
                    self.refresh_at = self.until.min(clock() + RETRY_DELAY);
                }
            }
        }
        (clock() < self.until).then(|| self.user.clone()).ok_or(problem)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
    }

    fn tokens(claims: &str, refresh: Option<&str>) -> Tokens {
        Tokens {
            token: format!("x.{}.x", BASE64_URL_SAFE_NO_PAD.encode(claims)),
            refresh: refresh.map(str::to_owned),
        }
    }

    #[test]
    fn without_a_refresh_token_a_user_stays_signed_in_no_longer_than_their_token_is_valid() {
        let read = |claims: &str| Session::new(tokens(claims, None), at(100));
        let session = read(r#"{"sub": "7", "email": "d@example.eu", "exp": 1e11}"#).unwrap();
        assert_eq!(
            (&*session.user.name, session.lifetime(at(100))),
            ("d@example.eu", SIGNED_IN_MAX)
        );
        assert_eq!(read(r#"{"exp": 400}"#).unwrap().lifetime(at(100)).as_secs(), 300);
        for (claims, cause) in [
            (r#"{"exp": 1}"#, "has expired"),
            ("[]", "no expiry"),
            ("opaque", "--oidc-id-token"),
        ] {
            assert!(read(claims).err().unwrap().contains(cause), "{claims}");
        }
    }

    #[test]
    fn a_session_outlasts_its_token_and_an_outage_but_not_a_refusal() {
        let issued = |name: &str, until: u64, refresh| {
            Ok(tokens(
                &format!(r#"{{"sub": "{name}", "exp": {until}}}"#),
                refresh,
            ))
        };
        let down = || Err(Unissued::Unavailable("down".to_owned()));
        let mut session = Session::new(issued("a", 300, Some("1")).ok().unwrap(), at(0)).unwrap();
        session.user.tenant = Some("shop".to_owned());
        // The time, the provider's answer, the refresh token that it gets, and the result.
        for (now, answer, sent, expected) in [
            (149, down(), "", Ok("a")),
            (150, down(), "1", Ok("a")),
            (160, down(), "", Ok("a")),
            (300, down(), "1", Err("down")),
            (301, issued("b", 600, Some("2")), "1", Ok("b")),
            (900, issued("c", 1_200, None), "2", Ok("c")),
            (
                1_100,
                Err(Unissued::Refused(String::new())),
                "2",
                Err("your sign-in has ended"),
            ),
            (1_101, issued("d", 2_000, None), "", Err("your sign-in has ended")),
        ] {
            let mut got = String::new();
            let user = session.user(
                || at(now),
                |token| {
                    got = token;
                    answer
                },
            );
            assert!(user.iter().all(|it| it.tenant.as_deref() == Some("shop")));
            assert_eq!(
                (&*got, user.as_ref().map(|it| &*it.name).map_err(String::as_str)),
                (sent, expected),
                "{now}"
            );
        }
    }
}
