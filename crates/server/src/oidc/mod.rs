//! Verifies bearer tokens from OpenID Connect issuers and extracts the caller's identity.
//!
//! An issuer's keys come from a file, or are fetched in the background. A node makes no network call to
//! verify a token.

mod claims;
mod error;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod identity;
mod issuers;
mod keys;
mod source;

use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::{Duration, Instant};

use eunoe_cluster::config::Oidc;
use jsonwebtoken::{Validation, decode, decode_header};
use sha2::{Digest as _, Sha256};

use crate::reload::ReloadOutcome;
use crate::tls::ClientIdentity;
use keys::KeySet;
use source::{KeyFile, Source};

pub use error::TokenError;
pub use issuers::Issuers;
pub use keys::{KeySetError, SkippedKey};

/// How long keys remain trusted after their file was last seen valid. A missing or torn file is a platform
/// fault, and operators need time to see the alarm and repair it before all callers are locked out. But if
/// the file was deleted because a key was stolen, trust must still end. To end it immediately, write an empty
/// key set.
const STALE_KEYS_GRACE: Duration = Duration::from_hours(1);

/// The issuer's keys cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("the issuer's keys in {path}: {error}")]
pub struct IssuerError {
    path: String,
    error: KeySetError,
}

impl IssuerError {
    fn of(config: &Oidc, error: KeySetError) -> Self {
        Self {
            path: source::name(config),
            error,
        }
    }
}

/// A trusted issuer. Clones share its keys.
#[derive(Clone)]
pub struct Issuer {
    inner: Arc<Inner>,
}

struct Inner {
    config: Oidc,
    /// Its `iss`, which every identity shares.
    name: Arc<str>,
    source: Source,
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
            let issuer = Self::of(config.clone(), KeySet::default(), None, Instant::now());
            let last_file = &issuer.inner.last_file;
            last_file.lock().unwrap_or_else(PoisonError::into_inner).valid = false;
            issuer
        })
    }

    fn load_at(config: &Oidc, now: Instant) -> Result<Self, IssuerError> {
        let file = Source::default().read(config, now);
        let keys = parse(&file).map_err(|error| IssuerError::of(config, error))?;
        log_warnings(config, &keys);
        Ok(Self::of(config.clone(), keys, digest(&file), now))
    }

    /// Returns a warning for each key that verifies no token, and for an empty set.
    pub fn warnings(&self) -> Vec<String> {
        warnings(&self.inner.config, &self.keys(Instant::now()))
    }

    /// Creates an issuer whose key file was valid at `now`.
    fn of(config: Oidc, keys: KeySet, digest: Option<[u8; 32]>, now: Instant) -> Self {
        let trusted = TrustedKeys {
            keys: Arc::new(keys),
            last_valid: now,
        };
        let inner = Inner {
            name: config.issuer.as_str().into(),
            config,
            source: Source::default(),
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
        let file = self.inner.source.read(&self.inner.config, now);
        let mut last_file = self
            .inner
            .last_file
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let mut trusted = self.inner.trusted.write().unwrap_or_else(PoisonError::into_inner);
        let digest = digest(&file);
        if last_file.digest == digest && last_file.valid {
            trusted.last_valid = now;
            return Ok(ReloadOutcome::Unchanged);
        }
        if last_file.digest == digest {
            if trusted.is_expired(now) && !trusted.keys.by_id.is_empty() {
                trusted.keys = Arc::default();
                return refused(KeySetError::Overdue);
            }
            return Ok(ReloadOutcome::StillInvalid);
        }
        let parsed = parse(&file);
        *last_file = FileState {
            digest,
            valid: parsed.is_ok(),
        };
        match parsed {
            Ok(keys) => {
                log_warnings(&self.inner.config, &keys);
                let keys = Arc::new(keys);
                *trusted = TrustedKeys {
                    keys,
                    last_valid: now,
                };
                Ok(ReloadOutcome::Reloaded)
            }
            Err(error) => {
                if matches!(error, KeySetError::NoKey(_)) {
                    trusted.keys = Arc::default();
                }
                refused(error)
            }
        }
    }

    /// Verifies a token at the current time and returns the identity in it.
    fn verify(&self, token: &str) -> Result<ClientIdentity, TokenError> {
        self.verify_at(token, Instant::now())
    }

    fn verify_at(&self, token: &str, now: Instant) -> Result<ClientIdentity, TokenError> {
        let config = &self.inner.config;
        if token.len() > config.token_bytes_max {
            return Err(TokenError::TooLong);
        }
        let header = decode_header(token).map_err(|_| TokenError::Malformed)?;
        // `crit` lists extensions that a verifier must understand or else reject the token. None is
        // supported.
        if header.crit.is_some() {
            return Err(TokenError::Malformed);
        }
        let id = header.kid.ok_or(TokenError::NoKeyId)?;
        let keys = self.keys(now);
        let Some(mut of_id) = keys.by_id.get(&id).map(|keys| keys.iter()) else {
            self.inner.source.note_unknown_key();
            return Err(TokenError::UnknownKey);
        };
        let found = of_id.find(|(algorithm, _)| *algorithm == header.alg);
        let (algorithm, key) = found.ok_or(TokenError::Algorithm)?;
        let mut validation = Validation::new(*algorithm);
        validation.leeway = config.leeway_seconds;
        validation.validate_nbf = true;
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        validation.set_issuer(&[&config.issuer]);
        validation.set_audience(&[&config.audience]);
        let claims = decode(token, key, &validation)?.claims;
        Ok(ClientIdentity {
            issuer: Some(Arc::clone(&self.inner.name)),
            ..identity::of_claims(config, &claims)?
        })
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

    /// Whether its keys come from its address, and not from a file.
    pub(crate) fn fetches_keys(&self) -> bool {
        self.inner.config.jwks_url.is_some()
    }

    /// Returns the thumbprints of the currently trusted keys, in ascending order.
    pub(crate) fn thumbprints(&self) -> Vec<[u8; 32]> {
        self.keys(Instant::now()).thumbprints.iter().copied().collect()
    }
}

fn digest(file: &KeyFile) -> Option<[u8; 32]> {
    file.as_ref().ok().map(|bytes| Sha256::digest(bytes).into())
}

fn parse(file: &KeyFile) -> Result<KeySet, KeySetError> {
    keys::parse(file.as_ref().map_err(|error| *error)?)
}

fn warnings(config: &Oidc, keys: &KeySet) -> Vec<String> {
    let path = source::name(config);
    if keys.by_id.is_empty() {
        return vec![format!(
            "the issuer's key set in {path} is empty: all tokens are rejected"
        )];
    }
    let warning = |key| format!("part of {path} is ignored: {key}");
    keys.skipped.iter().map(warning).collect()
}

fn log_warnings(config: &Oidc, keys: &KeySet) {
    for warning in warnings(config, keys) {
        tracing::warn!("{warning}");
    }
}

#[cfg(test)]
pub(crate) mod tests;
