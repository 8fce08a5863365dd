//! What nodes of a former life of the data may have that this one does not know of: shares of roots that came after the key trees
//! that it began from (erasure.md §4.10).

use eunoe_types::{Fault, NodeId};

use crate::Txn;
use crate::control::custody::apply::holder;
use crate::control::custody::row::{RootRow, Sharing};
use crate::control::erasure::apply::epoch;
use crate::control::erasure::row::EpochRow;
use crate::control::{epoch, holder};

/// Has a node count as if it had a whole root that leads to everything that is alive now. Among whom later roots were shared is not
/// known here: with nodes that this life never heard of, one that is may have been enough.
pub(super) fn suspect(txn: &mut Txn<'_>, node: NodeId) -> Result<(), Fault> {
    let is_retired = holder(txn, node)?.is_some_and(|held| held.retired);
    let Some(mut row) = epoch(txn)?.filter(|_| !is_retired) else {
        return Ok(());
    };
    // Filed as what is left of an attempt that was given up, under a number that no attempt gets any more.
    row.last_attempt += 1;
    let root = RootRow {
        leads_to: row.epoch,
        sharing: Sharing {
            holders: vec![node],
            threshold: 1,
        },
        made: None,
        verified: Vec::new(),
    };
    holder::note_share(txn, node, row.epoch)?;
    txn.put(
        RootRow::key(row.epoch + 1, row.last_attempt.into()),
        root.encode(),
    );
    txn.put(EpochRow::key(), row.encode());
    epoch::record_given_up(txn, &row, &root.sharing)
}
