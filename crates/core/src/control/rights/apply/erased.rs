//! Deletes the records and adoptions of erased keys.

use eunoe_types::{Fault, Kid, limits};

use crate::control::erasure::row::{child_key, kid_of};
use crate::control::rights::adoption::{adopter_key, adopters};
use crate::control::rights::changes;
use crate::control::rights::tenant::RightsRow;
use crate::record::{self, Collection, RecordName};
use crate::{Txn, table};

/// Removes what refers to a key that a re-key has just erased. Records that can be many are left to
/// [`sweep`].
pub(in crate::control) fn forget(txn: &mut Txn<'_>, kid: &Kid) -> Result<(), Fault> {
    for adopter in adopters(txn, kid)? {
        txn.delete(child_key(&adopter, kid));
        txn.delete(adopter_key(kid, &adopter));
    }
    let mut was_cached = txn.contains(&RightsRow::key(kid))?;
    if was_cached {
        txn.delete(RightsRow::key(kid));
    }
    for collection in [Collection::Settings, Collection::Status] {
        was_cached |= record::apply::delete(txn, &RecordName::new(collection, *kid, []))?;
    }
    if was_cached {
        changes::note(txn, kid)?;
    }
    if !record::names_under_key(txn, kid, None, 1)?.is_empty() {
        txn.put(table::key(table::RECORD_SWEEP, &[kid.as_bytes()]), Vec::new());
    }
    Ok(())
}

/// Deletes a batch of the records of erased keys.
pub(in crate::control) fn sweep(txn: &mut Txn<'_>) -> Result<(), Fault> {
    let mut rows_left = limits::RECORD_WRITES_MAX;
    for (due, _) in txn.scan_prefix(&[table::RECORD_SWEEP], None, rows_left)? {
        rows_left -= record::apply::delete_under_key(txn, &kid_of(&due)?, rows_left)?;
        if rows_left == 0 {
            break;
        }
        txn.delete(due);
    }
    Ok(())
}
