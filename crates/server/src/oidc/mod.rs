//! Verifies bearer tokens from an OpenID Connect issuer and extracts the caller's identity.
//!
//! The issuer's keys come from a file that the platform keeps up to date. A node makes no network call to
//! verify a token.

mod claims;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod keys;

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::{Duration, Instant, UNIX_EPOCH};

use eunoe_core::placement::Country;
use eunoe_node::api_error::ApiError;
use eunoe_node::config::Oidc;
use eunoe_types::{ErrorCode, Role, TenantId, TimeMs, limits};
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::{Validation, decode, decode_header};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use crate::reload::ReloadOutcome;
use crate::tls::{ClientIdentity, TenantScope};
use keys::{Key, KeySet};

pub use keys::KeySetError;

const FILE_BYTES_MAX: u64 = 256 << 10;
/// How long keys remain trusted after their file was last seen valid. A missing or torn file is a platform
/// fault, and operators need time to see the alarm and repair it before all callers are locked out. But if
/// the file was deleted because a key was stolen, trust must still end. To end it immediately, write an empty
/// key set.
const STALE_KEYS_GRACE: Duration = Duration::from_secs(3_600);

/// The issuer's keys cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("the issuer's keys in {path}: {error}", path = path.display())]
pub struct IssuerError {
    path: PathBuf,
    error: KeySetError,
}

impl IssuerError {
    fn of(config: &Oidc, error: KeySetError) -> Self {
        Self {
            path: config.jwks_file.clone(),
            error,
        }
    }
}

/// Why a token is rejected. Errors never quote the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// The token is not a signed JSON Web Token with a key id, or is too long.
    Malformed,
    /// The token has expired.
    Expired,
    /// The token is not valid yet.
    NotYetValid,
    /// The token is not signed by one of the issuer's keys with an algorithm of that key.
    Signature,
    /// The token comes from another issuer, or no issuer is configured.
    Issuer,
    /// The token is for another audience.
    Audience,
    /// A claim is missing or has an unknown value.
    Claims,
}

impl TokenError {
    /// The machine-readable error reason.
    pub fn reason(self) -> &'static str {
        match self {
            TokenError::Malformed => "TOKEN_MALFORMED",
            TokenError::Expired => "TOKEN_EXPIRED",
            TokenError::NotYetValid => "TOKEN_NOT_YET_VALID",
            TokenError::Signature => "TOKEN_SIGNATURE",
            TokenError::Issuer => "TOKEN_ISSUER",
            TokenError::Audience => "TOKEN_AUDIENCE",
            TokenError::Claims => "TOKEN_CLAIMS",
        }
    }

    fn message(self) -> &'static str {
        match self {
            TokenError::Malformed => "the authorization must be one bearer token: a signed JWT with a key id",
            TokenError::Expired => "the token has expired",
            TokenError::NotYetValid => "the token is not valid yet",
            TokenError::Signature => "the token is not signed by a key of the issuer",
            TokenError::Issuer => "the token is not from a trusted issuer",
            TokenError::Audience => "the token was issued for another audience",
            TokenError::Claims => {
                "the token must have exp, iss, aud, a tenant, one known role, and the person's reference"
            }
        }
    }
}

impl From<TokenError> for ApiError {
    fn from(error: TokenError) -> Self {
        ApiError::new(ErrorCode::Unauthenticated, error.reason(), error.message())
    }
}

/// The trusted issuer. Clones share its keys.
#[derive(Clone)]
pub struct Issuer {
    inner: Arc<Inner>,
}

struct Inner {
    config: Oidc,
    trusted: RwLock<TrustedKeys>,
    /// The state of the file at the last reload, so that an invalid file is reported only once.
    last_file: Mutex<FileState>,
}

struct TrustedKeys {
    keys: Arc<KeySet>,
    /// When the file was last seen valid.
    last_valid: Instant,
}

impl TrustedKeys {
    fn is_expired(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.last_valid) > STALE_KEYS_GRACE
    }
}

struct FileState {
    digest: Option<[u8; 32]>,
    valid: bool,
}

impl Issuer {
    /// Loads the issuer's keys. An empty set is accepted, and all tokens are then rejected.
    pub fn load(config: &Oidc) -> Result<Self, IssuerError> {
        Self::load_at(config, Instant::now())
    }

    /// Like [`Issuer::load`], but if the file is unusable, tokens are rejected until a reload succeeds.
    /// Callers with certificates and other nodes do not depend on the issuer.
    pub fn load_or_reject_all(config: &Oidc) -> Self {
        Self::load(config).unwrap_or_else(|error| {
            tracing::error!(%error, "all tokens are rejected until the file is fixed");
            let issuer = Self::of(config.clone(), KeySet::new(), None, Instant::now());
            let last_file = &issuer.inner.last_file;
            last_file.lock().unwrap_or_else(PoisonError::into_inner).valid = false;
            issuer
        })
    }

    fn load_at(config: &Oidc, now: Instant) -> Result<Self, IssuerError> {
        let file = read(&config.jwks_file);
        let keys = parse(file.as_deref()).map_err(|error| IssuerError::of(config, error))?;
        if keys.is_empty() {
            tracing::warn!("the issuer's key set is empty: all tokens are rejected");
        }
        Ok(Self::of(config.clone(), keys, digest(file.as_deref()), now))
    }

    /// Creates an issuer whose key file was valid at `now`.
    fn of(config: Oidc, keys: KeySet, digest: Option<[u8; 32]>, now: Instant) -> Self {
        let trusted = TrustedKeys {
            keys: Arc::new(keys),
            last_valid: now,
        };
        let inner = Inner {
            config,
            trusted: RwLock::new(trusted),
            last_file: Mutex::new(FileState { digest, valid: true }),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Reloads the keys if the file has changed since the last call. Blocks on disk I/O.
    ///
    /// A key that is absent from a well-formed set stops being trusted immediately, even if the set has no
    /// usable key. If the file holds no well-formed set, the previous keys stay trusted for at most another
    /// hour. An error is returned once for the same contents, and once more when that hour has passed.
    pub fn reload(&self) -> Result<ReloadOutcome, IssuerError> {
        self.reload_at(Instant::now())
    }

    fn reload_at(&self, now: Instant) -> Result<ReloadOutcome, IssuerError> {
        let refused = |error| Err(IssuerError::of(&self.inner.config, error));
        let file = read(&self.inner.config.jwks_file);
        let mut last_file = self
            .inner
            .last_file
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let mut trusted = self.inner.trusted.write().unwrap_or_else(PoisonError::into_inner);
        let digest = digest(file.as_deref());
        if last_file.digest == digest && last_file.valid {
            trusted.last_valid = now;
            return Ok(ReloadOutcome::Unchanged);
        }
        if last_file.digest == digest {
            if trusted.is_expired(now) && !trusted.keys.is_empty() {
                trusted.keys = Arc::default();
                return refused(KeySetError::Overdue);
            }
            return Ok(ReloadOutcome::StillInvalid);
        }
        let parsed = parse(file.as_deref());
        *last_file = FileState {
            digest,
            valid: parsed.is_ok(),
        };
        match parsed {
            Ok(keys) => {
                if keys.is_empty() {
                    tracing::warn!("the issuer's key set is now empty: all tokens are rejected");
                }
                let keys = Arc::new(keys);
                *trusted = TrustedKeys {
                    keys,
                    last_valid: now,
                };
                Ok(ReloadOutcome::Reloaded)
            }
            Err(error) => {
                if error == KeySetError::NoKey {
                    trusted.keys = Arc::default();
                }
                refused(error)
            }
        }
    }

    /// Verifies a token at the current time and returns the identity in it.
    pub fn verify(&self, token: &str) -> Result<ClientIdentity, TokenError> {
        self.verify_at(token, Instant::now())
    }

    fn verify_at(&self, token: &str, now: Instant) -> Result<ClientIdentity, TokenError> {
        let config = &self.inner.config;
        if token.len() > config.token_bytes_max {
            return Err(TokenError::Malformed);
        }
        let header = decode_header(token).map_err(|_| TokenError::Malformed)?;
        // `crit` lists extensions that a verifier must understand or else reject the token. None is
        // supported.
        if header.crit.is_some() {
            return Err(TokenError::Malformed);
        }
        let id = header.kid.ok_or(TokenError::Malformed)?;
        let Key { algorithms, key } = self.keys(now).get(&id).cloned().ok_or(TokenError::Signature)?;
        let mut validation = Validation::new(header.alg);
        validation.algorithms = algorithms;
        validation.leeway = config.leeway_seconds;
        validation.validate_nbf = true;
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        validation.set_issuer(&[&config.issuer]);
        validation.set_audience(&[&config.audience]);
        let token = decode(token, &key, &validation).map_err(|error| token_error(&error))?;
        self.identity(&token.claims)
    }

    /// The currently trusted keys. Their age is checked here too, because a hung disk would stop `reload`
    /// from doing so.
    fn keys(&self, now: Instant) -> Arc<KeySet> {
        let trusted = self.inner.trusted.read().unwrap_or_else(PoisonError::into_inner);
        if trusted.is_expired(now) {
            Arc::default()
        } else {
            Arc::clone(&trusted.keys)
        }
    }

    fn identity(&self, claims: &Map<String, Value>) -> Result<ClientIdentity, TokenError> {
        let config = &self.inner.config;
        let claim = |name: &str| claims::find(claims, name);
        let text = |name: &str| claim(name).and_then(Value::as_str).ok_or(TokenError::Claims);
        let role = claim(&config.role_claim).and_then(claims::role);
        let role = role.ok_or(TokenError::Claims)?;
        let tenant = match (text(&config.tenant_claim)?, role) {
            // Operators run the cluster for all tenants. No other role's token may cover all tenants.
            ("*", Role::Operator) => TenantScope::Any,
            (name, _) => TenantScope::Name(TenantId::new(name).map_err(|_| TokenError::Claims)?),
        };
        let subject = text(&config.subject_claim).ok().map(str::to_owned);
        let fits = |subject: &String| (1..=limits::REFERENCE_BYTES_MAX).contains(&subject.len());
        let needs_person = matches!(role, Role::Subject | Role::Agent);
        if subject.as_ref().map_or(needs_person, |subject| !fits(subject)) {
            return Err(TokenError::Claims);
        }
        let expires = claims.get("exp").and_then(Value::as_f64);
        let seconds = expires.ok_or(TokenError::Claims)? + config.leeway_seconds as f64;
        // An expiry beyond the clock's range is treated as no expiry.
        let until = Duration::try_from_secs_f64(seconds)
            .ok()
            .and_then(|after| UNIX_EPOCH.checked_add(after));
        let issued = claims.get("iat").and_then(Value::as_f64);
        let country = config.country_claim.as_ref();
        let country = match country.and_then(|name| claim(name)) {
            None => None,
            Some(code) => {
                let code = code.as_str().map(str::to_ascii_lowercase);
                let code = code.and_then(|code| Country::from_lower_case(&code));
                Some(code.ok_or(TokenError::Claims)?)
            }
        };
        Ok(ClientIdentity {
            tenant,
            role,
            by_token: true,
            subject,
            country,
            until,
            issued: issued.map(|seconds| TimeMs((seconds * 1_000.0) as u64)),
            key: None,
            is_transfer_blocked: false,
        })
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the library may add kinds")]
fn token_error(error: &Error) -> TokenError {
    match error.kind() {
        ErrorKind::ExpiredSignature => TokenError::Expired,
        ErrorKind::ImmatureSignature => TokenError::NotYetValid,
        ErrorKind::InvalidIssuer => TokenError::Issuer,
        ErrorKind::InvalidAudience => TokenError::Audience,
        ErrorKind::MissingRequiredClaim(_) | ErrorKind::InvalidClaimFormat(_) => TokenError::Claims,
        ErrorKind::Base64(_) | ErrorKind::Json(_) | ErrorKind::Utf8(_) | ErrorKind::InvalidToken => {
            TokenError::Malformed
        }
        _ => TokenError::Signature,
    }
}

fn read(path: &Path) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let file = File::open(path).ok()?;
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).ok()?;
    (bytes.len() as u64 <= FILE_BYTES_MAX).then(|| eunoe_types::text_file::normalize(&bytes))
}

fn digest(file: Option<&[u8]>) -> Option<[u8; 32]> {
    file.map(|bytes| Sha256::digest(bytes).into())
}

fn parse(file: Option<&[u8]>) -> Result<KeySet, KeySetError> {
    file.ok_or(KeySetError::Unreadable).and_then(keys::parse)
}

#[cfg(test)]
pub(crate) mod tests;
