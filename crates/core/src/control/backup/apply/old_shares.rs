//! Shares that old-cluster nodes may hold without this incarnation's knowledge: those of roots newer than the
//! restored key trees (docs/design/erasure.md#backup-and-restore).

use eunoe_types::{Fault, NodeId};

use crate::Txn;
use crate::control::custody::apply::holder;
use crate::control::custody::row::{RootRow, Sharing};
use crate::control::erasure::apply::epoch;
use crate::control::erasure::row::EpochRow;
use crate::control::{epoch, holder};

/// Treats a node as if it held a whole root that can unwrap every current key. The holders of the newer roots
/// are unknown here: together with nodes that this incarnation has no record of, one known node may be enough
/// to reconstruct them.
pub(super) fn assume_unknown_root(txn: &mut Txn<'_>, node: NodeId) -> Result<(), Fault> {
    let is_retired = holder(txn, node)?.is_some_and(|held| held.retired);
    let Some(mut row) = epoch(txn)?.filter(|_| !is_retired) else {
        return Ok(());
    };
    // Store it as the remains of an aborted attempt, under a number that no later attempt will get.
    row.last_attempt += 1;
    let root = RootRow {
        unwraps_epoch: row.epoch,
        sharing: Sharing {
            holders: vec![node],
            threshold: 1,
        },
        commitments: None,
        verified: Vec::new(),
    };
    holder::record_share(txn, node, row.epoch)?;
    txn.put(
        RootRow::key(row.epoch + 1, row.last_attempt.into()),
        root.encode(),
    );
    txn.put(EpochRow::key(), row.encode());
    epoch::record_aborted(txn, &row, &root.sharing)
}
