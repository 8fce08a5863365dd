//! The revoked keys and tokens that this node enforces (ADR 28).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use eunoe_core::StateView;
use eunoe_core::control::{self, RevokedTokens};
use eunoe_types::{Fault, TimeMs};
use futures::future::{BoxFuture, FutureExt as _};
use tokio::sync::watch;

use super::peer::SpkiHash;

/// What is revoked at one moment.
#[derive(Debug, Default)]
pub struct Revoked {
    /// The number of changes in the control group that this reflects.
    changes: u64,
    keys: BTreeSet<SpkiHash>,
    /// The keys in `tls.revoked`.
    file_keys: BTreeSet<SpkiHash>,
    /// Why that file is currently unusable.
    file_error: Option<String>,
    subjects: BTreeMap<[u8; 32], RevokedTokens>,
    /// The revocation in `subjects` that covers the newest tokens.
    widest: Option<RevokedTokens>,
}

impl Revoked {
    /// Whether the cluster or this node's file revokes a key.
    pub fn has_key(&self, key: &SpkiHash) -> bool {
        self.keys.contains(key) || self.file_keys.contains(key)
    }

    /// The keys that this node's file revokes.
    pub fn file_keys(&self) -> &BTreeSet<SpkiHash> {
        &self.file_keys
    }

    /// Why this node's file is currently unusable.
    pub fn file_error(&self) -> Option<&str> {
        self.file_error.as_deref()
    }

    /// Whether a token issued at this time is revoked for any subject.
    pub fn may_have_token(&self, issued: Option<TimeMs>) -> bool {
        self.widest.is_some_and(|widest| widest.covers(issued))
    }

    /// Whether a token of the subject with this keyed hash is revoked.
    pub fn has_token(&self, subject: &[u8; 32], issued: Option<TimeMs>) -> bool {
        self.subjects.get(subject).is_some_and(|row| row.covers(issued))
    }

    /// The earliest end of a revocation of tokens.
    pub(crate) fn first_end(&self) -> Option<TimeMs> {
        self.subjects.values().map(|row| row.end).min()
    }
}

/// A node's current revocations. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Revocations(Arc<watch::Sender<Revoked>>);

impl Revocations {
    /// Loads the control group's revocations if they have changed. An older view has no effect.
    pub fn reconcile(&self, view: &dyn StateView) -> Result<(), Fault> {
        let changes = control::revocation_counts(view)?.changes;
        if changes <= self.read(|revoked| revoked.changes) {
            return Ok(());
        }
        let keys = control::revoked_keys(view)?;
        let subjects = control::revoked_subjects(view)?;
        self.0.send_if_modified(|revoked| {
            if changes <= revoked.changes {
                return false;
            }
            revoked.changes = changes;
            revoked.keys = keys.into_iter().map(|(key, _)| key).collect();
            revoked.subjects = subjects.into_iter().collect();
            revoked.widest = revoked
                .subjects
                .values()
                .copied()
                .max_by_key(|row| row.issued_before);
            true
        });
        Ok(())
    }

    /// Replaces the keys that this node's file revokes. Returns whether they changed.
    pub fn set_file_keys(&self, keys: BTreeSet<SpkiHash>) -> bool {
        self.0.send_if_modified(|revoked| {
            let changed = revoked.file_keys != keys;
            revoked.file_keys = keys;
            changed
        })
    }

    /// Records why this node's file is unusable, or that it is usable. Returns whether that changed.
    pub fn set_file_error(&self, error: Option<String>) -> bool {
        self.0.send_if_modified(|revoked| {
            std::mem::replace(&mut revoked.file_error, error) != revoked.file_error
        })
    }

    /// Reads the current revocations.
    pub fn read<T>(&self, read: impl FnOnce(&Revoked) -> T) -> T {
        read(&self.0.borrow())
    }

    /// Whether a key is revoked.
    pub fn has_key(&self, key: &SpkiHash) -> bool {
        self.read(|revoked| revoked.has_key(key))
    }

    /// Completes when a key is revoked.
    pub fn until_key(&self, key: SpkiHash) -> BoxFuture<'static, ()> {
        let revocations = self.clone();
        async move {
            let _sender_is_alive = revocations
                .watch()
                .wait_for(|revoked| revoked.has_key(&key))
                .await
                .is_ok();
        }
        .boxed()
    }

    /// Returns a receiver that is notified of each later change.
    pub fn watch(&self) -> watch::Receiver<Revoked> {
        self.0.subscribe()
    }
}
