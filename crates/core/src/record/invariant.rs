//! Invariants of records.

use eunoe_types::Kid;

use super::name::RecordName;
use super::row::StoredRecord;
use crate::StateView;
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};

/// Checks that a record is in the right kind of group, and that each of its keys leads to it.
pub(crate) fn record(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
    is_control: bool,
) -> Result<(), Unchecked> {
    let name = RecordName::from_key(key)?;
    let row = StoredRecord::decode(value)?;
    let mut is_valid = name.collection.is_control() == is_control && row.sealed.refs.contains(name.owner);
    for kid in row.sealed.indexed_keys() {
        is_valid &= row_exists(view, &name.index_key(&kid))?;
    }
    pass.expect(is_valid, Rule::RecordsIndexed);
    Ok(())
}

/// Checks that an index row leads to a record that is encrypted under its key.
pub(crate) fn index(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let kid = Kid(part(key, 0)?);
    let name = RecordName::from_index_key(key)?;
    let row = related_row(view, &name.key(), StoredRecord::decode)?;
    pass.expect(
        row.is_some_and(|row| row.sealed.refs.contains(kid)),
        Rule::RecordsIndexed,
    );
    Ok(())
}
