//! The journal of the keys whose data may have appeared or disappeared for readers (ADR 0055). It lists each key once,
//! under its last change, so it has no limit and a reader can be behind by any time.

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, Kid, LogPosition};

use super::query::{index_of, key_state};
use super::row::{KeyState, KeyStateRow};
use super::scan::range;
use crate::invariant::checks::part;
use crate::record::Collection;
use crate::state_view::decoded;
use crate::{Capability, StateView, Txn, table};

/// An entry of the journal, or a place in it. They are ordered by log index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct VisibilityChange {
    /// The log index of the change.
    pub index: u64,
    /// The key of a tenant, a person, a purpose, a conversation or a day.
    pub kid: Kid,
}

impl VisibilityChange {
    fn key(self, tenant: &Kid) -> Vec<u8> {
        let parts: [&[u8]; 3] = [tenant.as_bytes(), &self.index.to_be_bytes(), self.kid.as_bytes()];
        table::key(table::VISIBILITY_JOURNAL, &parts)
    }
}

fn last_key(kid: &Kid) -> Vec<u8> {
    table::key(table::LAST_VISIBILITY_CHANGE, &[kid.as_bytes()])
}

/// Returns the log index of a key's last change, or 0.
pub fn last_visibility_change(view: &dyn StateView, kid: &Kid) -> Result<u64, Fault> {
    Ok(decoded(view, &last_key(kid), index_of)?.unwrap_or_default())
}

/// Returns the entries of a tenant that follow a place, oldest first.
pub fn visibility_changes(
    view: &dyn StateView,
    tenant: &Kid,
    after: VisibilityChange,
    rows_max: usize,
) -> Result<Vec<VisibilityChange>, Fault> {
    let from = [&after.key(tenant)[..], &[0]].concat();
    let to = table::after_prefix(&table::key(table::VISIBILITY_JOURNAL, &[tenant.as_bytes()]));
    let read = |key: &[u8]| {
        Ok(VisibilityChange {
            index: u64::from_be_bytes(part(key, size_of::<Kid>())?),
            kid: Kid(part(key, size_of::<Kid>() + size_of::<u64>())?),
        })
    };
    let rows = range(view, &from, &to, false, rows_max)?;
    rows.iter().map(|(key, _)| read(key)).collect()
}

/// Stores the new state of a key that is fenced or reinstated.
pub(super) fn set_key_state(
    txn: &mut Txn<'_>,
    at: LogPosition,
    kid: &Kid,
    key: &KeyStateRow,
) -> Result<(), Fault> {
    txn.put(KeyStateRow::key(kid), key.encode());
    match sabotage::is(Sabotage::UnreportedCancellation) && key.state == KeyState::Active {
        true => Ok(()),
        false => note(txn, at, kid),
    }
}

/// Lists the owner of a record that was written, if readers depend on it.
pub(super) fn note_record(
    txn: &mut Txn<'_>,
    at: LogPosition,
    collection: Collection,
    owner: &Kid,
) -> Result<(), Fault> {
    match collection.decides_visibility() {
        true => note(txn, at, owner),
        false => Ok(()),
    }
}

/// Lists a key as changed. It must still have its parent, which leads to its tenant.
pub(super) fn note(txn: &mut Txn<'_>, at: LogPosition, kid: &Kid) -> Result<(), Fault> {
    if !Capability::CompleteChanges.is_enabled(txn)? {
        return Ok(());
    }
    let mut tenant = *kid;
    while let Some(parent) = key_state(txn, &tenant)?.and_then(|key| key.parent) {
        tenant = parent;
    }
    let entry = |index| VisibilityChange { index, kid: *kid }.key(&tenant);
    if let last @ 1.. = last_visibility_change(txn, kid)? {
        txn.delete(entry(last));
    }
    txn.put(entry(at.index), Vec::new());
    txn.put(last_key(kid), at.index.to_be_bytes().to_vec());
    Ok(())
}
