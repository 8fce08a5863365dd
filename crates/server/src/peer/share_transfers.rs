//! Ephemeral keys of root and share transfers that peers have opened but not used yet.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use eunoe_crypto::{HandOver, SecretBytes};
use eunoe_types::NodeId;
use tonic::Status;

/// How long an open transfer stays valid. The peer normally uses it immediately.
const TRANSFER_TTL: Duration = Duration::from_secs(10);

/// The ephemeral keys for the root and for the share.
type Keys = (HandOver, HandOver);

/// At most one open transfer per node. Only admitted nodes can open one, so the map is bounded.
#[derive(Default)]
pub(super) struct PendingTransfers(Mutex<BTreeMap<NodeId, (Instant, Keys)>>);

impl PendingTransfers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, (Instant, Keys)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens a transfer, replacing the node's previous one.
    pub(super) fn open(&self, node: NodeId, keys: Keys) {
        let now = Instant::now();
        let mut open = self.lock();
        open.retain(|_, (since, _)| now.duration_since(*since) < TRANSFER_TTL);
        open.insert(node, (now, keys));
    }

    /// Removes the node's transfer, and returns its keys unless it has expired.
    pub(super) fn take(&self, node: NodeId) -> Option<Keys> {
        let (since, keys) = self.lock().remove(&node)?;
        (since.elapsed() < TRANSFER_TTL).then_some(keys)
    }
}

/// Decrypts a field of an install request. Returns `None` if the field is empty.
pub(super) fn decrypted(key: HandOver, encrypted: &Bytes) -> Result<Option<SecretBytes>, Status> {
    if encrypted.is_empty() {
        return Ok(None);
    }
    let plaintext = key.open(encrypted);
    let plaintext =
        plaintext.map_err(|_| Status::invalid_argument("the root material is encrypted to another key"))?;
    Ok(Some(plaintext))
}
