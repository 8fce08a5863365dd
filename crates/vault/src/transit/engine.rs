//! Listing and removal of keys on a server whose standbys may answer from an old state.
//!
//! A standby forwards a request only once it needs to write. It rejects `decrypt`, `config` and `DELETE` from
//! its own state, so no rejection proves that a key is gone. Only a current listing does: one that contains a
//! marker key which was created for that purpose. That also holds behind a load balancer, because the marker
//! and the answer are in the same response.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use eunoe_crypto::{Entropy as _, OsEntropy, SealError};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::client::{Client, Request, TransitResponse};
use crate::VaultError;

/// How long a call waits for a standby to apply a write.
const LAG_MAX: Duration = Duration::from_secs(5);
const LAG_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum number of markers that one listing removes.
const MARKERS_REMOVED_MAX: usize = 4;

/// A transit engine.
pub(super) struct Engine {
    pub(super) client: Client,
    /// A marker that no listing has shown yet. It is reused, so that a stalled standby does not cause a new
    /// key at each retry.
    marker: Mutex<Option<String>>,
}

#[derive(Serialize)]
struct Deletable {
    deletion_allowed: bool,
}

#[derive(Deserialize)]
struct KeyList {
    keys: Vec<String>,
}

impl Engine {
    pub(super) fn new(client: Client) -> Self {
        Self {
            client,
            marker: Mutex::new(None),
        }
    }

    /// Sends `body` as JSON.
    pub(super) fn post(
        &self,
        what: &'static str,
        path: &str,
        body: &impl Serialize,
    ) -> Result<TransitResponse, VaultError> {
        // Reserve enough to avoid reallocation, because the body may contain a key.
        let mut json = Zeroizing::new(Vec::with_capacity(1024));
        serde_json::to_writer(&mut *json, body).map_err(|_| VaultError::Malformed { what })?;
        self.client.send(what, path, Request::Post(&json))
    }

    /// The names of all keys. The listing may be out of date.
    pub(super) fn names(&self) -> Result<Vec<String>, VaultError> {
        let what = "listing the server's keys";
        let response = self.client.send(what, "keys?list=true", Request::Get)?;
        if response.is_missing() {
            return Ok(Vec::new());
        }
        Ok(response.data::<KeyList>()?.keys)
    }

    /// The names of all keys, including every key that was created before the last [`Self::forget_marker`].
    /// The marker's name starts with `prefix`.
    pub(super) fn current_names(&self, prefix: &str) -> Result<Vec<String>, VaultError> {
        let what = "confirming the server's list of keys";
        let prefix = format!("{prefix}marker-");
        let mut serial = [0; 8];
        OsEntropy.fill(&mut serial).map_err(SealError::from)?;
        let unused = format!("{prefix}{:016x}", u64::from_le_bytes(serial));
        let marker = self.marker().get_or_insert(unused).clone();
        let created = self
            .client
            .send(what, &format!("keys/{marker}"), Request::Post(b"{}"))?;
        if !created.is_success() {
            return Err(created.refused());
        }
        let names = poll(|| Ok(Some(self.names()?).filter(|names| names.contains(&marker))))?;
        let names = names.ok_or(VaultError::Lagging { what })?;
        self.forget_marker();
        let markers = names.iter().filter(|name| name.starts_with(&prefix));
        for name in markers.take(MARKERS_REMOVED_MAX) {
            // A marker protects nothing, and the next call removes one that remains.
            drop(self.remove(name));
        }
        Ok(names)
    }

    /// Call this after creating a key, because an earlier marker proves nothing about that key.
    pub(super) fn forget_marker(&self) {
        *self.marker() = None;
    }

    /// Deletes a key. Returns false if the server rejected that, which may mean that the key is already gone.
    pub(super) fn remove(&self, name: &str) -> Result<bool, VaultError> {
        let what = "deleting a key";
        let path = format!("keys/{name}");
        let deletable = Deletable {
            deletion_allowed: true,
        };
        let allowed = self.post(what, &format!("{path}/config"), &deletable)?;
        if !allowed.is_success() && !allowed.is_bad_request() {
            return Err(allowed.refused());
        }
        let deleted = poll(|| {
            let deleted = self.client.send(what, &path, Request::Delete)?;
            if deleted.is_success() {
                Ok(Some(true))
            } else if !deleted.is_bad_request() {
                Err(deleted.refused())
            } else if allowed.is_success() {
                // A standby rejects the deletion until it has applied the permission.
                Ok(None)
            } else {
                Ok(Some(false))
            }
        })?;
        Ok(deleted == Some(true))
    }

    fn marker(&self) -> MutexGuard<'_, Option<String>> {
        self.marker.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Repeats `attempt` until it has a value. Returns `None` if it has none within [`LAG_MAX`].
pub(super) fn poll<T>(
    mut attempt: impl FnMut() -> Result<Option<T>, VaultError>,
) -> Result<Option<T>, VaultError> {
    let started = Instant::now();
    loop {
        let value = attempt()?;
        if value.is_some() || started.elapsed() >= LAG_MAX {
            return Ok(value);
        }
        std::thread::sleep(LAG_POLL_INTERVAL);
    }
}
