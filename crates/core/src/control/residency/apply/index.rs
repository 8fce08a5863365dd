//! Indexes the residency entries of the transparency log.

use eunoe_merkle::{Frontier, leaf_hash};
use eunoe_types::Fault;

use crate::Txn;
use crate::control::residency::entries::{ResidencyRow, residency_entry_key};

pub(super) fn residency_row(txn: &Txn<'_>) -> Result<ResidencyRow, Fault> {
    let known = txn.decoded(&ResidencyRow::key(), ResidencyRow::decode)?;
    Ok(known.unwrap_or(ResidencyRow {
        tree: Frontier::new(),
        summary: None,
    }))
}

/// Registers a transparency log entry as a residency entry.
pub(crate) fn add_entry(txn: &mut Txn<'_>, index: u64, leaf: &[u8]) -> Result<(), Fault> {
    let mut row = residency_row(txn)?;
    txn.put(residency_entry_key(row.tree.size()), index.to_be_bytes().to_vec());
    row.tree.append(leaf_hash(leaf));
    txn.put(ResidencyRow::key(), row.encode());
    Ok(())
}
