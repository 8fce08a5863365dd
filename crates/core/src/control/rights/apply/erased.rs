//! Deletes the records and adoptions of erased keys, and marks the keys that another cluster has erased.

use eunoe_types::{Bucket, Day, Fault, KeyKind, Kid, RetentionClass, limits};

use super::Answer;
use crate::control::erasure::row::{child_key, kid_of};
use crate::control::rights::adoption::{adopter_key, adopters};
use crate::control::rights::changes;
use crate::control::rights::command::ErasedElsewhere;
use crate::control::rights::tenant::{RightsRow, is_moving};
use crate::control::{KeyState, KeyStateRow, Rejection, Reply};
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

/// Stores the states of keys that the source of a move has erased. A key without a state would count as one that this
/// node has yet to apply.
pub(super) fn mark(txn: &mut Txn<'_>, tenant: &Kid, keys: &[ErasedElsewhere]) -> Result<Answer, Fault> {
    if !is_moving(txn, tenant)? {
        return Ok(Err(Rejection::RecordConflict));
    }
    for key in keys {
        let name = KeyStateRow::key(&key.kid);
        if txn.contains(&name)? {
            continue;
        }
        let kind = if key.is_day {
            KeyKind::Bucket
        } else {
            KeyKind::Subject
        };
        let row = KeyStateRow {
            kind: kind.tag(),
            state: KeyState::Erased { epoch: 0 },
            parent: None,
            commit: KeyStateRow::NO_COMMITMENT,
            key_commit: KeyStateRow::NO_COMMITMENT,
            created_leaf: 0,
            bucket: key.is_day.then_some(Bucket {
                class: RetentionClass::default(),
                day: Day(0),
            }),
        };
        txn.put(name, row.encode());
    }
    Ok(Ok(Reply::Done))
}
