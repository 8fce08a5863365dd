//! Invariants of the transparency log: its leaves, its frontier and its stored subtree hashes.

use eunoe_merkle::{Frontier, Hash};
use eunoe_types::{DecodeError, ErasureId, NodeId};

use super::super::row::{NodeRow, event_key, frontier_key};
use super::epoch_row;
use crate::StateView;
use crate::control::custody::destruction::DestructionStatus;
use crate::control::custody::node_keys::NodeKeys;
use crate::control::custody::row::SummaryRow;
use crate::control::erasure::row::ErasureRow;
use crate::control::query::index_of;
use crate::control::residency::entries::{ResidencyRow, residency_entry_key};
use crate::control::transparency::event::{append_leaf, is_stored_level};
use crate::control::transparency::log_key::LogKeyRow;
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};

/// Maximum number of leaves appended during a pass that one step catches up on.
const LATE_LEAVES_MAX: u64 = 4_096;

fn stored_frontier(view: &dyn StateView) -> Result<Option<Frontier>, Unchecked> {
    let bytes = view.get(&frontier_key())?;
    Ok(bytes.and_then(|bytes| Frontier::decode(&bytes).ok()))
}

pub(super) fn leaf(pass: &mut Pass, view: &dyn StateView, index: u64, value: &[u8]) -> Result<(), Unchecked> {
    let size = stored_frontier(view)?.map_or(0, |frontier| frontier.size());
    let in_order = index == pass.leaves.size() && index < size;
    pass.expect(in_order, Rule::TransparencyLog);
    if in_order {
        append(pass, view, value)?;
    }
    Ok(())
}

/// Appends a leaf to the pass's tree and checks that the subtree hashes that it completes are stored.
fn append(pass: &mut Pass, view: &dyn StateView, leaf: &[u8]) -> Result<(), Unchecked> {
    let mut hashes = Vec::new();
    append_leaf(&mut pass.leaves, leaf, |key, hash| hashes.push((key, *hash)));
    for (key, hash) in hashes {
        let is_stored = view.get(&key)?.is_some_and(|stored| stored == hash);
        pass.expect(is_stored, Rule::TransparencyLog);
    }
    Ok(())
}

/// Checks the frontier. Leaves never change, so those read in earlier steps of the pass are valid in this
/// state too.
pub(super) fn frontier(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let stored = Frontier::decode(value).map_err(|_| Unchecked::Malformed)?;
    let late = stored.size().saturating_sub(pass.leaves.size());
    if late > LATE_LEAVES_MAX {
        // Too many leaves were appended since the last step. The next pass checks them.
        return Ok(());
    }
    for index in pass.leaves.size()..stored.size() {
        match view.get(&event_key(index))? {
            Some(leaf) => append(pass, view, &leaf)?,
            None => break,
        }
    }
    pass.expect(pass.leaves == stored, Rule::TransparencyLog);
    Ok(())
}

/// Checks that the subtree's leaves exist. The hash itself is checked when its last leaf is read.
pub(super) fn subtree(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let level = u32::from_be_bytes(part(key, 0)?);
    let index = u64::from_be_bytes(part(key, 4)?);
    Hash::try_from(value).map_err(|_| DecodeError::Truncated)?;
    let size = stored_frontier(view)?.map_or(0, |frontier| frontier.size());
    let whole = size.checked_shr(level).unwrap_or_default();
    pass.expect(is_stored_level(level) && index < whole, Rule::TransparencyLog);
    Ok(())
}

/// Checks that a leaf that another row refers to exists.
pub(super) fn named_leaf(pass: &mut Pass, view: &dyn StateView, index: u64) -> Result<(), Unchecked> {
    pass.expect(row_exists(view, &event_key(index))?, Rule::TransparencyLog);
    Ok(())
}

/// Checks that residency entries are numbered without gaps.
pub(super) fn residency_entry(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = related_row(view, &ResidencyRow::key(), ResidencyRow::decode)?;
    let number = u64::from_be_bytes(part(key, 0)?);
    let is_counted = row.is_some_and(|row| number < row.tree.size());
    pass.expect(is_counted, Rule::TransparencyLog);
    named_leaf(pass, view, index_of(value)?)
}

/// Checks that a node with round-trip measurements is admitted.
pub(super) fn round_trips(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let node = NodeId(u64::from_be_bytes(part(key, 0)?));
    let row = related_row(view, &NodeRow::key(node), NodeRow::decode)?;
    let is_admitted = row.is_some_and(|row| row.state.is_admitted());
    pass.expect(is_admitted, Rule::NodesStored);
    named_leaf(pass, view, index_of(value)?)
}

pub(super) fn residency(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let last = ResidencyRow::decode(value)?.tree.size().saturating_sub(1);
    let is_there = row_exists(view, &residency_entry_key(last))?;
    pass.expect(is_there, Rule::TransparencyLog);
    Ok(())
}

pub(super) fn epoch_event(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let epoch = u64::from_be_bytes(part(key, 0)?);
    let has_started = epoch_row(view)?.is_some_and(|now| epoch <= now.epoch);
    pass.expect(has_started, Rule::EpochNumbers);
    let index = value.try_into().map_err(|_| DecodeError::Truncated)?;
    named_leaf(pass, view, u64::from_be_bytes(index))
}

pub(super) fn node_keys(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let keys = NodeKeys::decode(value)?;
    pass.expect(
        keys.node.0 == u64::from_be_bytes(part(key, 0)?),
        Rule::NodesStored,
    );
    pass.expect(row_exists(view, &NodeRow::key(keys.node))?, Rule::NodesStored);
    named_leaf(pass, view, keys.leaf)
}

pub(super) fn fence_event(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let erasure = ErasureRow::key(&ErasureId(part(key, 0)?));
    pass.expect(row_exists(view, &erasure)?, Rule::ErasuresListed);
    let index = value.try_into().map_err(|_| DecodeError::Truncated)?;
    named_leaf(pass, view, u64::from_be_bytes(index))
}

/// Checks that a next log key exists only while a re-key attempt is in progress.
pub(super) fn key(pass: &mut Pass, view: &dyn StateView, row: &LogKeyRow) -> Result<(), Unchecked> {
    let epoch = epoch_row(view)?;
    let is_in_progress = epoch.as_ref().is_some_and(|epoch| epoch.pending.is_some());
    pass.expect(row.next.is_none() || is_in_progress, Rule::EpochUnderPreparation);
    let last_attempt = epoch.map(|epoch| epoch.last_attempt);
    pass.expect(row.exposed_since <= last_attempt, Rule::EpochNumbers);
    Ok(())
}

/// Checks that the transparency log claims no more destruction than the state supports.
pub(super) fn summary(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let logged = SummaryRow::decode(value)?;
    let status = DestructionStatus::read(view)?;
    let destroyed = status.destroyed_before();
    let full = status.full_before();
    let is_supported = logged.destroyed_before <= destroyed && logged.full_before <= full;
    pass.expect(is_supported, Rule::DestroyedByAll);
    Ok(())
}
