//! Invariants of epochs, the pages that they replace, and the holders of their roots.

use eunoe_types::{DecodeError, NodeId};

use super::super::row::{KeyState, KeyStateRow, NodeRow, page_generation_key};
use super::epoch_row;
use crate::StateView;
use crate::control::backup::sets::ExportRow;
use crate::control::custody::row::{HOLDS_NONE, HolderRow, RootCommitments, RootRow};
use crate::control::custody::share_keys::ShareKeys;
use crate::control::erasure::row::{EpochRow, ErasureRow, ErasureState, PendingRow, frozen_key, sweep_key};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};

/// A leaf page: its tree and its index.
type Leaf = (u8, u32);

pub(super) fn epoch(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let row = EpochRow::decode(value)?;
    let last = u64::from(row.last_attempt);
    // Genesis attempts are numbered separately.
    let is_plausible = row.epoch == 0 || (row.epoch <= last && row.attempt <= last);
    let is_new = row.pending.is_none() || (last > 0 && (row.epoch == 0 || row.attempt < last));
    pass.expect(is_plausible && is_new, Rule::EpochNumbers);
    let listed = row_exists(view, &PendingRow::key())?;
    pass.expect(listed == row.pending.is_some(), Rule::EpochUnderPreparation);
    let current = row_exists(view, &RootRow::key(row.epoch, row.attempt))?;
    let next = row_exists(view, &RootRow::key(row.epoch + 1, last))?;
    pass.expect(current && (next || row.pending.is_none()), Rule::RootsShared);
    Ok(())
}

/// Checks that the exported epoch is not in the future.
pub(super) fn export(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let row = ExportRow::decode(value)?;
    let is_reached = epoch_row(view)?.is_some_and(|now| row.epoch <= now.epoch);
    pass.expect(is_reached, Rule::EpochNumbers);
    Ok(())
}

pub(super) fn pending(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let list = PendingRow::decode(value)?;
    let in_progress = epoch_row(view)?.is_some_and(|row| row.pending.is_some());
    pass.expect(in_progress, Rule::EpochUnderPreparation);
    for kid in &list.keys {
        let key = related_row(view, &KeyStateRow::key(kid), KeyStateRow::decode)?;
        let is_erasable = match key.map(|key| key.state) {
            Some(KeyState::Fenced { erasure, .. }) => {
                let erasure = related_row(view, &ErasureRow::key(&erasure), ErasureRow::decode)?;
                erasure.is_some_and(|row| row.state == ErasureState::Fenced && row.expanding == 0)
            }
            Some(KeyState::Active | KeyState::Erased { .. }) | None => false,
        };
        pass.expect(is_erasable, Rule::EpochUnderPreparation);
    }
    for (tree, page) in &list.pages {
        pass.expect(
            row_exists(view, &frozen_key(*tree, *page))?,
            Rule::EpochUnderPreparation,
        );
    }
    Ok(())
}

pub(super) fn frozen(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let leaf = leaf_of(key)?;
    let list = related_row(view, &PendingRow::key(), PendingRow::decode)?;
    let named = list.is_some_and(|list| list.pages.contains(&leaf));
    pass.expect(named, Rule::EpochUnderPreparation);
    Ok(())
}

pub(super) fn staged_page(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let attempt = value.first_chunk().ok_or(DecodeError::Truncated)?;
    let attempt = u64::from_be_bytes(*attempt);
    // Pages left by genesis remain until the first re-key attempt.
    let Some(epoch) = epoch_row(view)?.filter(|row| row.last_attempt > 0) else {
        return Ok(());
    };
    let is_due = epoch.pending.is_some() && attempt == u64::from(epoch.last_attempt);
    pass.expect(is_due, Rule::EpochUnderPreparation);
    Ok(())
}

fn leaf_of(key: &[u8]) -> Result<Leaf, DecodeError> {
    let [tree] = part(key, 0)?;
    Ok((tree, u32::from_be_bytes(part(key, 1)?)))
}

fn generation_of(view: &dyn StateView, (tree, page): Leaf) -> Result<u32, Unchecked> {
    let bytes = view.get(&page_generation_key(tree, page))?;
    let number = bytes.as_deref().and_then(|bytes| bytes.try_into().ok());
    Ok(number.map_or(0, u32::from_be_bytes))
}

/// Whether this generation of a page belongs to the pending epoch.
fn is_prepared(view: &dyn StateView, (tree, page): Leaf, generation: u32) -> Result<bool, Unchecked> {
    let in_progress =
        epoch_row(view)?.is_some_and(|row| row.pending.is_some() && row.last_attempt == generation);
    Ok(in_progress && row_exists(view, &frozen_key(tree, page))?)
}

pub(super) fn generation(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let generation = value.try_into().map_err(|_| DecodeError::Truncated)?;
    let generation = u32::from_be_bytes(generation);
    let last = epoch_row(view)?.map_or(0, |row| row.last_attempt);
    pass.expect((1..=last).contains(&generation), Rule::PageGenerations);
    Ok(())
}

pub(super) fn swept(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let leaf = leaf_of(key)?;
    let generation = u32::from_be_bytes(part(key, 5)?);
    let in_use = generation == generation_of(view, leaf)? || is_prepared(view, leaf, generation)?;
    pass.expect(!in_use, Rule::PageGenerations);
    Ok(())
}

pub(super) fn leaf_row(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let leaf = leaf_of(key)?;
    let generation = u32::from_be_bytes(part(key, 5)?);
    let known = generation == generation_of(view, leaf)?
        || is_prepared(view, leaf, generation)?
        || row_exists(view, &sweep_key(leaf.0, leaf.1, generation))?;
    pass.expect(known, Rule::PageGenerations);
    Ok(())
}

pub(super) fn grant(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let node = NodeId(u64::from_be_bytes(part(key, 8)?));
    let epoch = u64::from_be_bytes(part(key, 0)?);
    let is_plausible = epoch_row(view)?.is_some_and(|row| epoch <= row.epoch + 1);
    let known = row_exists(view, &HolderRow::key(node))?;
    pass.expect(is_plausible && known, Rule::HoldersKnown);
    Ok(())
}

pub(super) fn holder(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = HolderRow::decode(value)?;
    // A retired node permanently holds nothing. An attempt's root counts from the epoch in which the attempt
    // started.
    let is_plausible =
        row.oldest() == HOLDS_NONE || epoch_row(view)?.is_some_and(|epoch| row.oldest() <= epoch.epoch);
    let is_node = row_exists(view, &NodeRow::key(HolderRow::node_of(key)?))?;
    pass.expect(
        is_plausible && is_node && (!row.retired || row.oldest() == HOLDS_NONE),
        Rule::HoldersKnown,
    );
    Ok(())
}

/// Checks that share keys belong to a root, and that there is one for each of its holders.
pub(super) fn share_keys(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    let ShareKeys { root, keys, .. } = ShareKeys::decode(value)?;
    let root = related_row(view, &RootRow::key(root.0, root.1.into()), RootRow::decode)?;
    let nodes = keys.iter().map(|key| &key.node);
    pass.expect(
        root.is_some_and(|root| nodes.eq(&root.sharing.holders)),
        Rule::RootsShared,
    );
    Ok(())
}

pub(super) fn root(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    let row = RootRow::decode(value)?;
    let epoch = u64::from_be_bytes(part(key, 0)?);
    let attempt = u64::from_be_bytes(part(key, 8)?);
    let Some(now) = epoch_row(view)? else {
        return Ok(());
    };
    let is_current = (epoch, attempt) == (now.epoch, now.attempt);
    let unwraps_valid_epoch = row.unwraps_epoch == epoch || (!is_current && row.unwraps_epoch + 1 == epoch);
    let in_time = epoch <= now.epoch + 1;
    let enough = |commitments: &RootCommitments| {
        let own = commitments
            .stored_by
            .iter()
            .all(|node| row.sharing.holders.contains(node));
        own && commitments.stored_by.len() >= usize::from(row.sharing.threshold)
    };
    let commitments = row.commitments.as_ref().map_or(row.unwraps_epoch < epoch, enough);
    let committed = !is_current
        || row
            .commitments
            .as_ref()
            .is_some_and(|commitments| commitments.root_commit == now.root_commit);
    pass.expect(
        row.sharing.is_valid() && unwraps_valid_epoch && in_time && commitments && committed,
        Rule::RootsShared,
    );
    for node in &row.sharing.holders {
        pass.expect(row_exists(view, &HolderRow::key(*node))?, Rule::HoldersKnown);
    }
    Ok(())
}
