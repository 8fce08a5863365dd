//! Starts a full re-key and tracks its progress.

use std::collections::BTreeSet;

use eunoe_types::{Fault, limits};

use crate::control::custody::row::HolderRow;
use crate::control::erasure::full_rekey::{FullRekeyRow, pages_from, pages_per_tree, safe_from_key};
use crate::control::transparency::event::Event;
use crate::{Txn, table};

/// Starts a full re-key at the first page.
pub(crate) fn start(txn: &mut Txn<'_>, since: u64) {
    txn.put(FullRekeyRow::key(), FullRekeyRow { since, done: 0 }.encode());
}

/// Records that the re-key to `epoch` replaced these pages.
pub(super) fn record_progress(txn: &mut Txn<'_>, epoch: u64, pages: &[(u8, u32)]) -> Result<(), Fault> {
    let Some(mut row) = txn.decoded(&FullRekeyRow::key(), FullRekeyRow::decode)? else {
        return Ok(());
    };
    let per_tree = pages_per_tree(txn)?;
    let new = BTreeSet::from_iter(pages);
    let done = pages_from(row.done, per_tree).take_while(|page| new.contains(page));
    row.done += done.count() as u32;
    if pages_from(row.done, per_tree).next().is_some() {
        txn.put(FullRekeyRow::key(), row.encode());
        return Ok(());
    }
    txn.delete(FullRekeyRow::key());
    for (key, holder) in txn.scan_prefix(&[table::HOLDER], None, 10 * limits::HOLDERS_MAX)? {
        let node = HolderRow::node_of(&key)?;
        let unattested_before = HolderRow::decode(&holder)?.unattested_before;
        // The node received no root of the epochs in which the pages got their new keys.
        if (1..=row.since + 1).contains(&unattested_before) && !txn.contains(&safe_from_key(node))? {
            txn.put(safe_from_key(node), epoch.to_be_bytes().to_vec());
        }
    }
    Event::new()
        .number("epoch", epoch)
        .number("since", row.since)
        .text("t", "eunoe/pages-replaced@v1")
        .record(txn)?;
    Ok(())
}
