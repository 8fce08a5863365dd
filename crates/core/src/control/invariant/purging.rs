//! Invariants of erased keys and purge attestations.

use eunoe_types::{ErasureId, NodeId};

use super::super::row::{KeyState, KeyStateRow, NodeRow};
use crate::StateView;
use crate::control::erasure::purge::{FilesRow, dead_count, dead_key};
use crate::control::erasure::row::{ErasureRow, kid_of};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, beside, is_there, part};

pub(super) fn dead(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    let (number, kid) = (u64::from_be_bytes(part(key, 0)?), kid_of(value)?);
    let state = beside(view, &KeyStateRow::key(&kid), KeyStateRow::decode)?.map(|row| row.state);
    let follows = number == 1 || is_there(view, &dead_key(number.wrapping_sub(1)))?;
    pass.expect(
        follows && matches!(state, Some(KeyState::Erased { .. })),
        Rule::DeadListed,
    );
    Ok(())
}

pub(super) fn unpurged(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let (number, id) = (u64::from_be_bytes(part(key, 0)?), ErasureId(part(key, 8)?));
    let row = beside(view, &ErasureRow::key(&id), ErasureRow::decode)?;
    let waits = row.is_some_and(|row| row.dead == number && row.purged.is_none() && row.is_rekeyed());
    pass.expect(waits, Rule::DeadListed);
    Ok(())
}

pub(super) fn files(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = FilesRow::decode(value)?;
    let known = is_there(view, &NodeRow::key(NodeId(u64::from_be_bytes(part(key, 0)?))))?;
    let could_be = row.settled <= row.clean && row.clean <= dead_count(view)?;
    pass.expect(known && could_be, Rule::DeadListed);
    Ok(())
}
