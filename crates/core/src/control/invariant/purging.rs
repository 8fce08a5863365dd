//! Invariants of erased keys and purge attestations.

use eunoe_types::{ErasureId, NodeId};

use super::super::row::{KeyState, KeyStateRow, NodeRow};
use crate::StateView;
use crate::control::erasure::purge::{PurgeStatusRow, erased_count, erased_seq_key};
use crate::control::erasure::row::{ErasureRow, kid_of};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};

pub(super) fn erased(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let number = u64::from_be_bytes(part(key, 0)?);
    let kid = kid_of(value)?;
    let state = related_row(view, &KeyStateRow::key(&kid), KeyStateRow::decode)?.map(|row| row.state);
    let follows = number == 1 || row_exists(view, &erased_seq_key(number.wrapping_sub(1)))?;
    pass.expect(
        follows && matches!(state, Some(KeyState::Erased { .. })),
        Rule::ErasedListed,
    );
    Ok(())
}

pub(super) fn unpurged(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let number = u64::from_be_bytes(part(key, 0)?);
    let id = ErasureId(part(key, 8)?);
    let row = related_row(view, &ErasureRow::key(&id), ErasureRow::decode)?;
    let waits = row.is_some_and(|row| row.last_erased == number && row.purged.is_none() && row.is_rekeyed());
    pass.expect(waits, Rule::ErasedListed);
    Ok(())
}

pub(super) fn files(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = PurgeStatusRow::decode(value)?;
    let known = row_exists(view, &NodeRow::key(NodeId(u64::from_be_bytes(part(key, 0)?))))?;
    let is_plausible = row.settled <= row.clean && row.clean <= erased_count(view)?;
    pass.expect(known && is_plausible, Rule::ErasedListed);
    Ok(())
}
