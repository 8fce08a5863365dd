//! A reference-counted snapshot that is deleted once it is obsolete and unused.

use std::borrow::Borrow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_store::Snapshot;
use eunoe_types::Fault;

use crate::Blocking;
use crate::codec::decode_applied;
use crate::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig};

/// A snapshot. Clones refer to the same directory.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotDir {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// Taken only in `drop`.
    snapshot: Option<Snapshot>,
    last: Option<LogId>,
    members: StoredMembership,
    obsolete: AtomicBool,
    blocking: Blocking,
}

impl SnapshotDir {
    /// Wraps a snapshot and decodes its position. `blocking` selects where its deletion runs.
    pub(super) fn new(snapshot: Snapshot, blocking: Blocking) -> Result<Self, Fault> {
        let (last, members) = match snapshot.meta() {
            [] => (None, StoredMembership::default()),
            applied => decode_applied(applied)?,
        };
        Ok(Self {
            inner: Arc::new(Inner {
                snapshot: Some(snapshot),
                last,
                members,
                obsolete: AtomicBool::new(false),
                blocking,
            }),
        })
    }

    /// The snapshot on disk.
    pub(crate) fn on_disk(&self) -> &Snapshot {
        let snapshot = self.inner.snapshot.as_ref();
        snapshot.expect("the snapshot is taken only in drop")
    }

    /// The last entry in the snapshot.
    pub(crate) fn last(&self) -> Option<&LogId> {
        self.inner.last.as_ref()
    }

    /// Whether both refer to the same directory.
    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// The snapshot's position and membership.
    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: self.inner.last,
            last_membership: self.inner.members.clone(),
        }
    }

    /// Marks the directory for deletion when its last user is dropped.
    pub(super) fn retire(&self) {
        self.inner.obsolete.store(true, Ordering::Release);
    }

    /// Converts to openraft's snapshot type.
    pub(crate) fn into_snapshot(self) -> openraft::alias::SnapshotOf<TypeConfig, SnapshotDir> {
        openraft::Snapshot {
            meta: self.meta(),
            snapshot: self,
        }
    }
}

/// Allows the files to be read while the reference is held.
impl Borrow<Snapshot> for SnapshotDir {
    fn borrow(&self) -> &Snapshot {
        self.on_disk()
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        let obsolete = self.obsolete.load(Ordering::Acquire);
        let Some(snapshot) = self.snapshot.take().filter(|_| obsolete) else {
            return;
        };
        delete(snapshot, self.blocking);
    }
}

/// Renames a snapshot and deletes it in the background. Any leftovers are deleted when the group next starts.
pub(super) fn delete(snapshot: Snapshot, blocking: Blocking) {
    let log_failure = |deleted: Result<(), Fault>| {
        if let Err(error) = deleted {
            tracing::warn!(%error, "failed to delete an old snapshot");
        }
    };
    match snapshot.detach() {
        Ok(detached) => blocking.spawn_detached(move || log_failure(detached.delete())),
        Err(error) => log_failure(Err(error)),
    }
}
