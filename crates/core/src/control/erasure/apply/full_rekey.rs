//! Starts a full re-key and tracks its progress.

use std::collections::BTreeSet;

use eunoe_types::{Fault, limits};

use crate::control::custody::row::HolderRow;
use crate::control::erasure::full_rekey::{ReplacingRow, free_of_key, pages_from, pages_of_a_tree};
use crate::control::transparency::event::Event;
use crate::{Txn, table};

/// Starts a full re-key at the first page.
pub(crate) fn begin(txn: &mut Txn<'_>, since: u64) {
    txn.put(ReplacingRow::key(), ReplacingRow { since, done: 0 }.encode());
}

/// Records that the re-key to `epoch` replaced these pages.
pub(super) fn note(txn: &mut Txn<'_>, epoch: u64, pages: &[(u8, u32)]) -> Result<(), Fault> {
    let Some(mut row) = txn.decoded(&ReplacingRow::key(), ReplacingRow::decode)? else {
        return Ok(());
    };
    let (of_a_tree, new) = (pages_of_a_tree(txn)?, BTreeSet::from_iter(pages));
    let done = pages_from(row.done, of_a_tree).take_while(|page| new.contains(page));
    row.done += done.count() as u32;
    if pages_from(row.done, of_a_tree).next().is_some() {
        txn.put(ReplacingRow::key(), row.encode());
        return Ok(());
    }
    txn.delete(ReplacingRow::key());
    for (key, holder) in txn.scan_prefix(&[table::HOLDER], None, 10 * limits::HOLDERS_MAX)? {
        let (node, silent_before) = (
            HolderRow::node_of(&key)?,
            HolderRow::decode(&holder)?.silent_before,
        );
        // The node received no root of the epochs in which the pages got their new keys.
        if (1..=row.since + 1).contains(&silent_before) && !txn.contains(&free_of_key(node))? {
            txn.put(free_of_key(node), epoch.to_be_bytes().to_vec());
        }
    }
    Event::new()
        .number("epoch", epoch)
        .number("since", row.since)
        .text("t", "eunoe/pages-replaced@v1")
        .record(txn)?;
    Ok(())
}
