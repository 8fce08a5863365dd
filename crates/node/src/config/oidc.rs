//! `[identity]`: the issuer whose tokens are accepted in addition to certificates.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::Deserialize;

use super::{ConfigError, is_text, require};

/// Maximum configurable clock skew, in seconds.
const LEEWAY_SECONDS_MAX: u64 = 300;
/// A token and the other headers of a request share 16 KiB.
const TOKEN_BYTES: std::ops::RangeInclusive<usize> = 256..=12_288;

/// An OpenID Connect issuer whose tokens identify callers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Oidc {
    /// The exact value required in a token's `iss`.
    pub issuer: String,
    /// The value that a token's `aud` must include.
    pub audience: String,
    /// The issuer's public keys, as a JSON Web Key Set. Reloaded when it changes.
    pub jwks_file: PathBuf,
    /// The claim that names the tenant.
    pub tenant_claim: String,
    /// The claim that names the role.
    pub role_claim: String,
    /// The claim that names the person, by the tenant's reference.
    pub subject_claim: String,
    /// The claim with the code of the country where the person is. Tokens may omit it. There is no default,
    /// because issuers use country claims in other formats and for other purposes.
    pub country_claim: Option<String>,
    /// Allowed clock skew of the issuer, in seconds: 0 to 300.
    pub leeway_seconds: u64,
    /// Maximum size of a token in bytes: 256 to 12,288.
    pub token_bytes_max: usize,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct IdentityFile {
    /// An OpenID Connect issuer whose tokens identify callers. The claim names must all differ. If a token
    /// has no claim with exactly the given name, the name is read as a dotted path, such as
    /// `realm_access.roles`.
    oidc: Option<OidcFile>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OidcFile {
    /// The exact value that a token's `iss` must have.
    issuer: String,
    /// A value that a token's `aud` must include.
    audience: String,
    /// The issuer's public keys, as a JSON Web Key Set. The node reloads the file when it changes.
    jwks_file: PathBuf,
    /// The claim that names the tenant.
    tenant_claim: Option<String>,
    /// The claim that names the role: a string, or an array with exactly one known role.
    role_claim: Option<String>,
    /// The claim that names the person, by the tenant's reference.
    subject_claim: Option<String>,
    /// The claim with the code of the caller's country. A token may omit it. If this key is not set, no
    /// country is read from tokens.
    country_claim: Option<String>,
    /// Tolerated skew of the issuer's clock in seconds: 0 to 300.
    leeway_seconds: Option<u64>,
    /// Maximum size of a token in bytes: 256 to 12,288.
    token_bytes_max: Option<usize>,
}

impl IdentityFile {
    pub(super) fn read(self) -> Option<Oidc> {
        let file = self.oidc?;
        let claim = |value: Option<String>, default: &str| value.unwrap_or_else(|| default.to_owned());
        Some(Oidc {
            issuer: file.issuer,
            audience: file.audience,
            jwks_file: file.jwks_file,
            tenant_claim: claim(file.tenant_claim, "tenant"),
            role_claim: claim(file.role_claim, "role"),
            subject_claim: claim(file.subject_claim, "sub"),
            country_claim: file.country_claim,
            leeway_seconds: file.leeway_seconds.unwrap_or(30),
            token_bytes_max: file.token_bytes_max.unwrap_or(8_192),
        })
    }
}

impl Oidc {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let country = self.country_claim.as_ref();
        for (name, text) in [
            ("issuer", &self.issuer),
            ("audience", &self.audience),
            ("tenant_claim", &self.tenant_claim),
            ("role_claim", &self.role_claim),
            ("subject_claim", &self.subject_claim),
        ]
        .into_iter()
        .chain(country.map(|claim| ("country_claim", claim)))
        {
            let field = format!("identity.oidc.{name}");
            require(is_text(text), &field, "must be 1 to 256 printable characters")?;
        }
        let claims = [&self.tenant_claim, &self.role_claim, &self.subject_claim];
        let claims: Vec<&String> = claims.into_iter().chain(country).collect();
        require(
            claims.iter().collect::<BTreeSet<_>>().len() == claims.len(),
            "identity.oidc.role_claim",
            "must differ from the other claims, which must all be distinct",
        )?;
        require(
            !self.jwks_file.as_os_str().is_empty(),
            "identity.oidc.jwks_file",
            "must not be empty",
        )?;
        require(
            self.leeway_seconds <= LEEWAY_SECONDS_MAX,
            "identity.oidc.leeway_seconds",
            "is out of range",
        )?;
        require(
            TOKEN_BYTES.contains(&self.token_bytes_max),
            "identity.oidc.token_bytes_max",
            "is out of range",
        )
    }
}
