//! The public keys to which later shares are encrypted for holders that are away
//! (docs/design/erasure.md#absent-holders).

use eunoe_types::{Fault, NodeId, limits};

use super::row::RootRow;
use crate::control::backup::sets::last_export;
use crate::control::erasure::query::holder;
use crate::control::query::epoch;
use crate::control::scan::prefixed;
use crate::encoding::{List, fields, row};
use crate::state_view::decoded;
use crate::{ScanRange, StateView, table};

/// The public key that a holder's share defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareKey {
    /// The holder.
    pub node: NodeId,
    /// The epoch and the attempt of the root that the share belongs to.
    pub root: (u64, u32),
    /// The X25519 public key.
    pub public: [u8; 32],
}

fields! { ShareKey { node, root, public } }

/// The share keys of a root's holders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareKeys {
    /// The root's epoch and attempt.
    pub root: (u64, u32),
    /// A key for each holder, in order. An absent holder's is that of the last share that it stored.
    pub keys: Vec<ShareKey>,
    /// The keys of absent nodes that this root does not need as holders. A later one may.
    pub reserve: Vec<ShareKey>,
}

row! {
    ShareKeys {
        root,
        keys: List(limits::ROOT_HOLDERS_MAX),
        reserve: List(limits::ROOT_HOLDERS_MAX),
    }
}

impl ShareKeys {
    /// The key of a node.
    pub fn of(&self, node: NodeId) -> Option<&ShareKey> {
        self.keys.iter().chain(&self.reserve).find(|key| key.node == node)
    }

    /// The key of a holder whose share is deferred.
    pub fn of_absent(&self, node: NodeId) -> Option<&ShareKey> {
        self.keys
            .iter()
            .find(|key| key.node == node && key.root != self.root)
    }

    /// The holders whose shares are deferred, in order.
    pub fn absent(&self) -> Vec<NodeId> {
        let absent = self.keys.iter().filter(|key| key.root != self.root);
        absent.map(|key| key.node).collect()
    }

    /// Returns the row key for the root that has this row key.
    pub(crate) fn key(root_key: &[u8]) -> Vec<u8> {
        table::key(table::SHARE_KEYS, &[root_key.get(1..).unwrap_or_default()])
    }
}

/// Returns the share keys of a root. A realm's first root, the root of a restore and roots from before
/// cluster version 8 have none on record until a leader adds them.
pub fn share_keys(view: &dyn StateView, epoch: u64, attempt: u64) -> Result<Option<ShareKeys>, Fault> {
    let key = ShareKeys::key(&RootRow::key(epoch, attempt));
    decoded(view, &key, ShareKeys::decode)
}

/// Returns the share keys of the current root.
pub fn current_share_keys(view: &dyn StateView) -> Result<Option<ShareKeys>, Fault> {
    epoch(view)?.map_or(Ok(None), |now| share_keys(view, now.epoch, now.attempt))
}

/// Returns the roots whose shares `node` must retain, as epoch and attempt: the current root and the one that
/// a restore would use or, where its share is deferred, the root whose share decrypts that.
pub fn retained_shares(view: &dyn StateView, node: NodeId) -> Result<Vec<(u64, u32)>, Fault> {
    // A share that the node attested as destroyed has reappeared through a rollback.
    let attested = holder(view, node)?.map_or(0, |held| held.share);
    let epochs = [
        epoch(view)?.map(|now| now.epoch),
        last_export(view)?.map(|last| last.epoch),
    ];
    let mut retained = Vec::new();
    for epoch in epochs.into_iter().flatten() {
        // The last attempt at an epoch is the one that took effect.
        let attempts = prefixed(
            view,
            &table::key(table::ROOT, &[&epoch.to_be_bytes()]),
            usize::MAX,
        )?;
        let Some((key, _)) = attempts.last() else { continue };
        let (_, attempt) = RootRow::name_of(key)?;
        retained.extend(match share_keys(view, epoch, attempt)? {
            Some(keys) => keys.of(node).map(|key| key.root),
            None => u32::try_from(attempt).ok().map(|attempt| (epoch, attempt)),
        });
    }
    retained.retain(|(epoch, _)| *epoch >= attested);
    Ok(retained)
}

pub(crate) fn absence_key(leaf: u64) -> Vec<u8> {
    table::key(table::ABSENCE_EVENT, &[&leaf.to_be_bytes()])
}

/// Returns the index of the last leaf before `leaf` that records absent holders.
pub fn absence_before(view: &dyn StateView, leaf: u64) -> Result<Option<u64>, Fault> {
    let rows = view.scan(&ScanRange {
        from: &absence_key(0),
        to: &absence_key(leaf),
        backward: true,
        rows_max: 1,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    let index = |(key, _): &crate::Row| key.last_chunk().copied().map(u64::from_be_bytes);
    Ok(rows.first().and_then(index))
}
