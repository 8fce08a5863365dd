//! Reads the issuer's keys from their file or their address.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use eunoe_cluster::config::Oidc;
use eunoe_types::text_file;

use super::KeySetError;
use crate::reload;

const BYTES_MAX: u64 = 256 << 10;
const AUTHORITIES_BYTES_MAX: u64 = 1 << 20;
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// How long fetched keys are used without asking the issuer again.
const FETCH_INTERVAL: Duration = Duration::from_mins(1);

/// The bytes of a key set.
pub(super) type KeyFile = Result<Vec<u8>, KeySetError>;

/// The last fetched set.
#[derive(Default)]
pub(super) struct Source {
    fetched: Mutex<Option<(Instant, Vec<u8>)>>,
    lacks_key: AtomicBool,
}

/// Returns the file or the address, for messages.
pub(super) fn name(config: &Oidc) -> String {
    config
        .jwks_url
        .clone()
        .unwrap_or_else(|| config.jwks_file.display().to_string())
}

impl Source {
    /// Makes the next read fetch the keys. Reads are periodic, so tokens cannot cause more requests than that.
    pub(super) fn note_unknown_key(&self) {
        self.lacks_key.store(true, Ordering::Relaxed);
    }

    /// Returns the current set. Blocks on I/O.
    pub(super) fn read(&self, config: &Oidc, now: Instant) -> KeyFile {
        let Some(url) = &config.jwks_url else {
            let bytes = reload::read(&config.jwks_file, BYTES_MAX).map_err(KeySetError::Unreadable)?;
            return Ok(text_file::normalize(&bytes));
        };
        let mut fetched = self.fetched.lock().unwrap_or_else(PoisonError::into_inner);
        let lacks_key = self.lacks_key.swap(false, Ordering::Relaxed);
        fetched.take_if(|(time, _)| lacks_key || now.saturating_duration_since(*time) >= FETCH_INTERVAL);
        if let Some((_, bytes)) = &*fetched {
            return Ok(bytes.clone());
        }
        let roots = match &config.jwks_ca_file {
            Some(path) => {
                let file = reload::read(path, AUTHORITIES_BYTES_MAX).map_err(|_| KeySetError::Authorities)?;
                eunoe_http::parse_certificates(&file).map_err(|_| KeySetError::Authorities)?
            }
            None => eunoe_http::system_roots(),
        };
        let bytes =
            eunoe_http::fetch(url, roots, FETCH_TIMEOUT, BYTES_MAX).map_err(KeySetError::Unfetched)?;
        *fetched = Some((now, bytes.clone()));
        Ok(bytes)
    }
}
