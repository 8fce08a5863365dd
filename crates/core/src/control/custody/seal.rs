//! The operator's seal. While the cluster is sealed, no node receives a root or a lease, and nodes drop the
//! root from memory (docs/design/erasure.md#leases-and-unsealing).

use eunoe_types::Fault;

use crate::{StateView, table};

pub(super) fn key() -> Vec<u8> {
    table::key(table::SEAL, &[])
}

/// Whether an operator sealed the cluster.
pub fn is_sealed(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(view.get(&key())?.is_some())
}
