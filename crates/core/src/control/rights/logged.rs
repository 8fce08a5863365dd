//! Statements that the transparency log commits to, such as a recipient's acknowledgement. The log gets only
//! a salted digest.

use eunoe_evidence::record_entry;
use eunoe_types::Fault;

use crate::control::query::index_of;
use crate::control::transparency::event::LeafAppender;
use crate::state_view::decoded;
use crate::{StateView, Txn, table};

/// Returns the index of the leaf that commits to a digest.
pub fn logged(view: &dyn StateView, digest: &[u8; 32]) -> Result<Option<u64>, Fault> {
    decoded(view, &table::key(table::LOGGED, &[digest]), index_of)
}

/// Appends a leaf for each digest that has none.
pub(super) fn append(txn: &mut Txn<'_>, digests: &[[u8; 32]]) -> Result<(), Fault> {
    let mut appender = LeafAppender::default();
    for digest in digests {
        if logged(txn, digest)?.is_none() {
            let index = appender.append(txn, record_entry(digest))?;
            txn.put(table::key(table::LOGGED, &[digest]), index.to_be_bytes().to_vec());
        }
    }
    appender.finish(txn);
    Ok(())
}
