//! The seal: while it is on, nobody is given a root or a lease, and whoever has one forgets it (erasure.md §4.6).

use eunoe_types::Fault;

use crate::{StateView, table};

pub(super) fn key() -> Vec<u8> {
    table::key(table::SEAL, &[])
}

/// Whether an operator sealed the cluster.
pub fn is_sealed(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(view.get(&key())?.is_some())
}
