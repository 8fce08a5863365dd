//! The token issuer of a development cluster. Not for production: its key is stored next to the data.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::{Global, seconds};
use eunoe_cli_common::{output, reference};
use eunoe_types::{Role, TenantId};
use jsonwebtoken::jwk::{Jwk, JwkSet};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rcgen::KeyPair;
use serde::Serialize;
use serde_json::json;

use super::layout::Layout;

/// The tokens' `iss` claim.
pub(super) const ISSUER: &str = "https://issuer.eunoe.invalid";
/// The tokens' `aud` claim.
pub(super) const AUDIENCE: &str = "eunoe";
const KEY_ID: &str = "dev-1";
const ALGORITHM: Algorithm = Algorithm::ES256;

/// `eunoe dev token`. The tenant and role come from --tenant and --role.
#[derive(Args)]
pub(super) struct TokenArgs {
    /// The tenant's reference for the person. Required for the roles agent and subject. For the role
    /// recipient, its name in the policy
    #[arg(long, value_name = "SUBJECT")]
    subject: Option<String>,
    /// The agent who joins the conversations that the token starts
    #[arg(long, value_name = "SUBJECT", requires = "subject")]
    agent: Option<String>,
    /// Seconds until the token expires
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = seconds)]
    ttl: Duration,
}

#[derive(Serialize)]
struct Claims<'a> {
    iss: &'static str,
    aud: &'static str,
    exp: u64,
    iat: u64,
    tenant: &'a str,
    role: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    sub: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    eunoe_agent: Option<&'a str>,
}

/// Returns the path of the issuer's public key set.
pub(super) fn key_set(layout: &Layout) -> PathBuf {
    layout.oidc().join("jwks.json")
}

fn private_key(layout: &Layout) -> PathBuf {
    layout.oidc().join("issuer.pem")
}

/// Generates the issuer's key and publishes the public key, unless that is already done.
pub(super) fn ensure_created(layout: &Layout) -> Result<(), Failure> {
    let published = key_set(layout);
    if published.is_file() {
        return Ok(());
    }
    files::create_dir(&layout.oidc())?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|error| token_error(&error))?;
    let signing = EncodingKey::from_ec_der(key.serialized_der());
    let mut public = Jwk::from_encoding_key(&signing, ALGORITHM).map_err(|error| token_error(&error))?;
    public.common.key_id = Some(KEY_ID.to_owned());
    let text = serde_json::to_string(&JwkSet { keys: vec![public] }).map_err(|error| token_error(&error))?;
    files::write(&private_key(layout), &key.serialize_pem(), Access::Private)?;
    // Write the key set last, because its presence marks the issuer as complete.
    files::write(&published, &text, Access::Public)
}

/// Prints a token.
pub(super) fn run(global: &Global, dir: &Path, arguments: &TokenArgs) -> Result<(), Failure> {
    reference::warn(
        global.output,
        arguments.subject.iter().map(|subject| ("--subject", subject)),
    );
    let (layout, _) = Layout::existing(dir)?;
    let token = token(&layout, global, arguments)?;
    output::result(global.output, &json!({"token": token}), || token.clone())
}

fn token(layout: &Layout, global: &Global, arguments: &TokenArgs) -> Result<String, Failure> {
    let role = global.role.ok_or_else(|| Failure::usage("--role is missing"))?;
    let tenant = global
        .tenant
        .as_deref()
        .ok_or_else(|| Failure::usage("--tenant is missing"))?;
    if tenant != "*" || role != Role::Operator {
        TenantId::new(tenant).map_err(|error| Failure::usage(format!("--tenant: {error}")))?;
    }
    let subject = arguments.subject.as_deref();
    if matches!(role, Role::Agent | Role::Subject) && subject.is_none() {
        let role = role.name();
        return Err(Failure::usage(format!(
            "--subject is missing: role {role} identifies a person"
        )));
    }
    if role == Role::Recipient && subject.is_none() {
        return Err(Failure::usage(
            "--subject is missing: role recipient needs the recipient's name",
        ));
    }
    let now = SystemTime::now();
    let expiry = now + arguments.ttl;
    let claims = Claims {
        iss: ISSUER,
        aud: AUDIENCE,
        exp: expiry.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs(),
        iat: now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs(),
        tenant,
        role: role.name(),
        sub: subject,
        eunoe_agent: arguments.agent.as_deref(),
    };
    let key = KeyPair::from_pem(&files::read(&private_key(layout))?).map_err(|error| token_error(&error))?;
    let mut header = Header::new(ALGORITHM);
    header.kid = Some(KEY_ID.to_owned());
    let signing = EncodingKey::from_ec_der(key.serialized_der());
    jsonwebtoken::encode(&header, &claims, &signing).map_err(|error| token_error(&error))
}

fn token_error(error: &dyn std::fmt::Display) -> Failure {
    Failure::io("create tokens", error)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use jsonwebtoken::{DecodingKey, Validation};

    use super::*;
    use crate::args::Arguments;

    fn global(extra: &[&str]) -> Global {
        let base = ["eunoe", "dev", "stop"];
        Arguments::try_parse_from(base.iter().chain(extra))
            .unwrap()
            .global
    }

    fn person(subject: Option<&str>) -> TokenArgs {
        TokenArgs {
            subject: subject.map(str::to_owned),
            agent: None,
            ttl: Duration::from_mins(10),
        }
    }

    #[test]
    fn a_token_identifies_the_caller_and_is_signed_by_the_published_key() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        ensure_created(&layout).unwrap();
        let published = files::read(&key_set(&layout)).unwrap();
        ensure_created(&layout).unwrap();
        assert_eq!(files::read(&key_set(&layout)).unwrap(), published);

        let global = global(&["--tenant", "acme", "--role", "subject"]);
        let token = token(&layout, &global, &person(Some("visitor/anna"))).unwrap();
        let keys: JwkSet = serde_json::from_str(&published).unwrap();
        let key = DecodingKey::from_jwk(keys.find(KEY_ID).unwrap()).unwrap();
        let mut validation = Validation::new(ALGORITHM);
        validation.set_audience(&[AUDIENCE]);
        validation.set_issuer(&[ISSUER]);
        let claims = jsonwebtoken::decode::<serde_json::Value>(&token, &key, &validation)
            .unwrap()
            .claims;
        assert_eq!(
            [&claims["tenant"], &claims["role"], &claims["sub"]],
            ["acme", "subject", "visitor/anna"]
        );
    }

    #[test]
    fn a_token_without_a_complete_identity_is_not_issued() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        ensure_created(&layout).unwrap();
        for (arguments, field) in [
            (["--tenant", "acme"].as_slice(), "--role"),
            (&["--role", "dpo"], "--tenant"),
            (&["--role", "dpo", "--tenant", "*"], "--tenant"),
            (&["--role", "agent", "--tenant", "acme"], "--subject"),
            (&["--role", "recipient", "--tenant", "acme"], "--subject"),
        ] {
            let error = token(&layout, &global(arguments), &person(None)).unwrap_err();
            assert!(error.to_string().starts_with(field), "{error}");
        }
        let operator = global(&["--role", "operator", "--tenant", "*"]);
        token(&layout, &operator, &person(None)).unwrap();
        let recipient = global(&["--role", "recipient", "--tenant", "acme"]);
        token(&layout, &recipient, &person(Some("crm"))).unwrap();
    }
}
