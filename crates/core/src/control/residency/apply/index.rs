//! Indexes the residency entries of the transparency log.

use eunoe_merkle::{Frontier, leaf_hash};
use eunoe_types::Fault;

use crate::Txn;
use crate::control::residency::entries::{PlacesRow, place_event_key};

pub(super) fn places(txn: &Txn<'_>) -> Result<PlacesRow, Fault> {
    let known = txn.decoded(&PlacesRow::key(), PlacesRow::decode)?;
    Ok(known.unwrap_or(PlacesRow {
        tree: Frontier::new(),
        summary: None,
    }))
}

/// Registers a transparency log entry as a residency entry.
pub(crate) fn note(txn: &mut Txn<'_>, index: u64, leaf: &[u8]) -> Result<(), Fault> {
    let mut row = places(txn)?;
    txn.put(place_event_key(row.tree.size()), index.to_be_bytes().to_vec());
    row.tree.append(leaf_hash(leaf));
    txn.put(PlacesRow::key(), row.encode());
    Ok(())
}
