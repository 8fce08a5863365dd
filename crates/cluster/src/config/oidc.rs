//! `[identity]`: the issuers whose tokens are accepted in addition to certificates.

use std::collections::BTreeSet;
use std::path::PathBuf;

use eunoe_types::{Grant, IssuedPeople, TenantId, limits};
use serde::Deserialize;
use url::{Host, Url};

use super::{ConfigError, GRANTS_MAX, grant, is_text, require};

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
    /// The issuer's public keys, as a JSON Web Key Set. Reloaded when it changes. Empty if there is a `jwks_url`.
    pub jwks_file: PathBuf,
    /// The address at which the issuer serves them.
    pub jwks_url: Option<String>,
    /// The authorities to trust for that address, instead of the system's.
    pub jwks_ca_file: Option<PathBuf>,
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
    /// The longest time from a token's issue to its expiry, in days.
    pub token_days_max: u32,
    /// What its tokens may claim.
    pub grant: Grant,
    /// The tenant of a token without a tenant claim.
    pub default_tenant: Option<TenantId>,
    /// How each subject must start. It may be empty.
    pub subject_prefix: String,
    /// How the reference in the claim `eunoe_agent` must start, if that is configured.
    pub agent_prefix: Option<String>,
    /// Whether a subject means the same person in all issuers that say so.
    pub shared_references: bool,
    /// Whether it is `[identity.oidc]`, whose tokens need a subject only for the roles agent and subject.
    pub is_in_oidc_table: bool,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct IdentityFile {
    /// Up to 16 OpenID Connect issuers whose tokens identify callers. Every token needs a subject. An issuer's claim
    /// names must all differ. If a token has no claim with exactly the given name, the name is read as a dotted path,
    /// such as `realm_access.roles`.
    #[serde(default)]
    issuers: Vec<OidcFile>,
    /// One more issuer, which counts as the first. Its tokens need a subject only for the roles `agent` and `subject`.
    oidc: Option<OidcFile>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OidcFile {
    /// The exact value that a token's `iss` must have. No two issuers have the same.
    issuer: String,
    /// A value that a token's `aud` must include.
    audience: String,
    /// The roles that its tokens may have. Default: required.
    roles: Option<Vec<String>>,
    /// The tenants that its tokens may be for, or `["*"]` for all, which the role `operator` needs. Default: required.
    tenants: Option<Vec<String>>,
    /// The tenant of a token that has no tenant claim.
    default_tenant: Option<String>,
    /// Refuses a token whose subject does not start with this text, so that the issuer cannot act as other people.
    subject_prefix: Option<String>,
    /// Refuses a token whose `eunoe_agent` does not start with this text, so that the issuer cannot add other people to
    /// a conversation. Default: `subject_prefix`.
    agent_prefix: Option<String>,
    /// Declares that a subject means the same person here as in the other issuers that set this. Otherwise issuers of
    /// the roles `subject` or `agent` for one tenant need prefixes of which neither starts with the other.
    #[serde(default)]
    shared_references: bool,
    /// The issuer's public keys, as a JSON Web Key Set. The node reloads the file when it changes. Set either
    /// this or `jwks_url`.
    jwks_file: Option<PathBuf>,
    /// The issuer's `jwks_uri`, from which the node fetches the keys every minute. It must be https unless the host is
    /// loopback.
    jwks_url: Option<String>,
    /// A PEM file with the authorities to trust for `jwks_url`. Defaults to the system's.
    jwks_ca_file: Option<PathBuf>,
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
    /// Refuses a token that lasts longer, because it would outlast its revocation: 1 to 3,650. Default: 90.
    token_days_max: Option<u32>,
}

impl IdentityFile {
    pub(super) fn read(self) -> Result<Vec<Oidc>, ConfigError> {
        require(
            self.issuers.len() <= GRANTS_MAX,
            "identity.issuers",
            "must have at most 16 entries",
        )?;
        let first = self.oidc.map(|file| ("identity.oidc.".to_owned(), true, file));
        let listed = self.issuers.into_iter().enumerate();
        let listed = listed.map(|(index, file)| (format!("identity.issuers[{index}]."), false, file));
        let mut all: Vec<Oidc> = Vec::new();
        for (prefix, is_in_oidc_table, file) in first.into_iter().chain(listed) {
            for (name, list) in [("roles", &file.roles), ("tenants", &file.tenants)] {
                let is_given = list.as_ref().is_some_and(|list| !list.is_empty());
                require(is_given, &format!("{prefix}{name}"), "must be set, and not empty")?;
            }
            let is_new = all.iter().all(|other| other.issuer != file.issuer);
            require(is_new, &format!("{prefix}issuer"), "is listed twice")?;
            let new = file.read(&prefix, is_in_oidc_table)?;
            require(
                !all.iter().any(|other| other.people().confuses(&new.people())),
                &format!("{prefix}subject_prefix"),
                "overlaps with an earlier issuer's, so users of both could be taken for one person: give each issuer a \
                 prefix of its own, or set `shared_references = true` in both if a subject means one person in both",
            )?;
            all.push(new);
        }
        Ok(all)
    }
}

impl OidcFile {
    fn read(self, prefix: &str, is_in_oidc_table: bool) -> Result<Oidc, ConfigError> {
        let claim = |value: Option<String>, default: &str| value.unwrap_or_else(|| default.to_owned());
        let grant = grant(prefix, self.roles.as_deref(), self.tenants.as_deref())?;
        let default_tenant = self.default_tenant.map(|name| {
            let granted = TenantId::new(&name).ok().filter(|it| grant.has_tenant(Some(it)));
            granted.ok_or_else(|| {
                ConfigError::field(&format!("{prefix}default_tenant"), "must be one of `tenants`")
            })
        });
        let oidc = Oidc {
            issuer: self.issuer,
            audience: self.audience,
            jwks_file: self.jwks_file.unwrap_or_default(),
            jwks_url: self.jwks_url,
            jwks_ca_file: self.jwks_ca_file,
            tenant_claim: claim(self.tenant_claim, "tenant"),
            role_claim: claim(self.role_claim, "role"),
            subject_claim: claim(self.subject_claim, "sub"),
            country_claim: self.country_claim,
            leeway_seconds: self.leeway_seconds.unwrap_or(30),
            token_bytes_max: self.token_bytes_max.unwrap_or(8_192),
            token_days_max: self.token_days_max.unwrap_or(limits::TOKEN_DAYS_DEFAULT),
            default_tenant: default_tenant.transpose()?,
            grant,
            subject_prefix: self.subject_prefix.unwrap_or_default(),
            agent_prefix: self.agent_prefix,
            shared_references: self.shared_references,
            is_in_oidc_table,
        };
        oidc.check(prefix)?;
        Ok(oidc)
    }
}

/// An attacker who can change the keys in transit can issue tokens.
fn is_secure(address: &str) -> bool {
    Url::parse(address).is_ok_and(|url| {
        let is_local = match url.host() {
            Some(Host::Domain(name)) => name == "localhost",
            Some(Host::Ipv4(ip)) => ip.is_loopback(),
            Some(Host::Ipv6(ip)) => ip.is_loopback(),
            None => false,
        };
        url.username().is_empty()
            && url.password().is_none()
            && (url.scheme() == "https" || (url.scheme() == "http" && is_local))
    })
}

impl Oidc {
    fn people(&self) -> IssuedPeople<'_> {
        IssuedPeople {
            grant: &self.grant,
            subject_prefix: &self.subject_prefix,
            shared_references: self.shared_references,
        }
    }

    fn check(&self, prefix: &str) -> Result<(), ConfigError> {
        let require = |holds, key: &str, problem| require(holds, &format!("{prefix}{key}"), problem);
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
        .chain(self.agent_prefix.as_ref().map(|prefix| ("agent_prefix", prefix)))
        .chain((!self.subject_prefix.is_empty()).then_some(("subject_prefix", &self.subject_prefix)))
        {
            require(is_text(text), name, "must be 1 to 256 printable characters")?;
        }
        let claims = [&self.tenant_claim, &self.role_claim, &self.subject_claim];
        let claims: Vec<&String> = claims.into_iter().chain(country).collect();
        require(
            claims.iter().collect::<BTreeSet<_>>().len() == claims.len(),
            "role_claim",
            "must differ from the other claims, which must all be distinct",
        )?;
        require(
            self.jwks_file.as_os_str().is_empty() == self.jwks_url.is_some(),
            "jwks_file",
            "must be set, or else `jwks_url`, but not both",
        )?;
        require(
            self.jwks_url.as_deref().is_none_or(is_secure),
            "jwks_url",
            "must be an https URL without credentials, or an http URL of a loopback host",
        )?;
        require(
            self.jwks_ca_file.is_none() || self.jwks_url.is_some(),
            "jwks_ca_file",
            "needs `jwks_url`",
        )?;
        require(
            self.leeway_seconds <= LEEWAY_SECONDS_MAX,
            "leeway_seconds",
            "is out of range",
        )?;
        require(
            (1..=limits::TOKEN_DAYS_MAX).contains(&self.token_days_max),
            "token_days_max",
            "must be 1 to 3,650",
        )?;
        require(
            TOKEN_BYTES.contains(&self.token_bytes_max),
            "token_bytes_max",
            "is out of range",
        )
    }
}

#[cfg(test)]
#[path = "oidc_test.rs"]
mod tests;
