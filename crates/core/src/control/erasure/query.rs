//! Queries about erasures, the pending epoch, roots and their holders.

use eunoe_types::{ErasureId, Fault, Kid, NodeId, TimeMs, limits};

use super::row::{
    EpochRow, ErasureRow, ErasureState, PendingRow, ReinstatedRow, Stage, erasure_of_key, in_progress_key,
    in_progress_prefix, keys_of_erasure_prefix, kid_of,
};
use crate::control::custody::destruction::DestructionStatus;
use crate::control::custody::row::{HolderRow, RootRow};
use crate::control::query::{epoch, index_of};
use crate::control::row::leaf_rows_prefix;
use crate::control::scan::{prefixed, range};
use crate::state_view::decoded;
use crate::{Row, StateView, table};

/// A fenced key that the current root can still unwrap. Keys sort in the order in which they are listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FencedKey {
    /// Raft log index of its fence.
    pub index: u64,
    /// The key.
    pub kid: Kid,
}

/// A row of a leaf page: its tag and the encrypted record.
pub type LeafRow = ([u8; 16], Vec<u8>);

/// Returns fenced keys in fence order, starting after `after`.
pub fn fenced(
    view: &dyn StateView,
    after: Option<&FencedKey>,
    rows_max: usize,
) -> Result<Vec<FencedKey>, Fault> {
    let from = match after {
        None => vec![table::FENCED],
        Some(last) => [&super::row::fenced_key(last.index, &last.kid)[..], &[0]].concat(),
    };
    let rows = range(
        view,
        &from,
        &table::after_prefix(&[table::FENCED]),
        false,
        rows_max,
    )?;
    let read = |(key, _): &Row| {
        let index = key.get(1..9).and_then(|bytes| bytes.try_into().ok());
        let index = index.map(u64::from_be_bytes);
        Ok(FencedKey {
            index: index.ok_or_else(|| Fault::broken("the row key of a fenced key is truncated"))?,
            kid: kid_of(key)?,
        })
    };
    rows.iter().map(read).collect()
}

/// Returns an erasure by id.
pub fn erasure(view: &dyn StateView, id: &ErasureId) -> Result<Option<ErasureRow>, Fault> {
    decoded(view, &ErasureRow::key(id), ErasureRow::decode)
}

/// Returns a tenant's erasures with numbers below `before`, newest first.
pub fn erasures_of(
    view: &dyn StateView,
    tenant: &Kid,
    before: Option<u64>,
    rows_max: usize,
) -> Result<Vec<(ErasureId, ErasureRow)>, Fault> {
    let from = table::key(table::ERASURE_OF, &[tenant.as_bytes()]);
    let to = before.map_or_else(
        || table::after_prefix(&from),
        |number| erasure_of_key(tenant, number),
    );
    let mut found = Vec::new();
    for (_, id) in range(view, &from, &to, true, rows_max)? {
        let id = ErasureId::try_from(&id[..]).map_err(|_| Fault::broken("an erasure's id is malformed"))?;
        let row = erasure(view, &id)?.ok_or_else(|| Fault::broken("a listed erasure is missing"))?;
        found.push((id, row));
    }
    Ok(found)
}

/// Returns an erasure that still has descendants to fence or keys to reinstate, if any.
pub fn expanding(view: &dyn StateView) -> Result<Option<ErasureId>, Fault> {
    let rows = prefixed(view, &[table::EXPAND], 1)?;
    let id = |(key, _): &Row| {
        let bytes = key.get(1..17).and_then(|bytes| ErasureId::try_from(bytes).ok());
        bytes.ok_or_else(|| Fault::broken("the row key of an expansion is truncated"))
    };
    if let Some(id) = rows.first().map(id).transpose()? {
        return Ok(Some(id));
    }
    let reinstating = erasures_in_progress(view, Stage::Reinstating, None, 1)?;
    Ok(reinstating.first().map(|(_, id)| *id))
}

/// Returns the erasures in `stage` that have fenced keys, each with the Raft log index of its fence. They are
/// in fence order, starting after `after`.
pub fn erasures_in_progress(
    view: &dyn StateView,
    stage: Stage,
    after: Option<&(u64, ErasureId)>,
    rows_max: usize,
) -> Result<Vec<(u64, ErasureId)>, Fault> {
    let prefix = in_progress_prefix(stage);
    let from = match after {
        None => prefix.clone(),
        Some((fence, id)) => [&in_progress_key(stage, *fence, id)[..], &[0]].concat(),
    };
    let rows = range(view, &from, &table::after_prefix(&prefix), false, rows_max)?;
    let read = |(key, _): &Row| {
        let fence = key.get(2..10).and_then(|bytes| bytes.try_into().ok());
        let fence = fence.map(u64::from_be_bytes);
        let fence =
            fence.ok_or_else(|| Fault::broken("the row key of an erasure in progress is truncated"))?;
        Ok((fence, ErasureId(kid_of(key)?.0)))
    };
    rows.iter().map(read).collect()
}

/// Returns when the oldest erasure that waits for a re-key was fenced. Those on hold do not count.
pub fn oldest_fence(view: &dyn StateView) -> Result<Option<TimeMs>, Fault> {
    let Some((_, id)) = erasures_in_progress(view, Stage::Due, None, 1)?.pop() else {
        return Ok(None);
    };
    Ok(erasure(view, &id)?.map(|row| row.fenced.0))
}

/// Returns the keys that an erasure fenced and that are neither erased nor reinstated.
pub fn keys_of_erasure(view: &dyn StateView, id: &ErasureId, rows_max: usize) -> Result<Vec<Kid>, Fault> {
    let rows = prefixed(view, &keys_of_erasure_prefix(id), rows_max)?;
    rows.iter().map(|(key, _)| Ok(kid_of(key)?)).collect()
}

/// An erasure that cannot be cancelled while another is in effect.
pub struct Superseded {
    /// The erasure.
    pub id: ErasureId,
    /// The other one, or itself if a second caller has joined it.
    pub by: ErasureId,
}

/// Returns all such pairs, including those whose other erasure has been cancelled.
pub fn superseded(view: &dyn StateView) -> Result<Vec<Superseded>, Fault> {
    let parse = |bytes: &[u8]| {
        ErasureId::try_from(bytes).map_err(|_| Fault::broken("the id of a superseded erasure is malformed"))
    };
    let mut pairs = Vec::new();
    for (key, others) in prefixed(view, &[table::SUPERSEDED], usize::MAX)? {
        let id = parse(&key[1..])?;
        for by in others.chunks(size_of::<ErasureId>()) {
            pairs.push(Superseded { id, by: parse(by)? });
        }
    }
    Ok(pairs)
}

/// Returns the most recently reinstated keys.
pub fn reinstated(view: &dyn StateView) -> Result<ReinstatedRow, Fault> {
    Ok(decoded(view, &ReinstatedRow::key(), ReinstatedRow::decode)?.unwrap_or_default())
}

/// Returns the transparency log leaf that records the creation of the newest tenant's key, or 0 if there is
/// no tenant.
pub fn newest_tenant(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(decoded(view, &[table::NEWEST_TENANT], index_of)?.unwrap_or_default())
}

/// Returns the keys that the pending epoch erases and the pages that it replaces.
pub fn pending_epoch(view: &dyn StateView) -> Result<Option<PendingRow>, Fault> {
    decoded(view, &PendingRow::key(), PendingRow::decode)
}

/// Returns the nodes that may hold roots, ordered by id.
pub fn holders(view: &dyn StateView) -> Result<Vec<(NodeId, HolderRow)>, Fault> {
    let rows = prefixed(view, &[table::HOLDER], 10 * limits::HOLDERS_MAX)?;
    rows.iter()
        .map(|(key, row)| Ok((HolderRow::node_of(key)?, HolderRow::decode(row)?)))
        .collect()
}

/// Returns what a node may hold, or `None` if it was never listed as a recipient of a share or root.
pub fn holder(view: &dyn StateView, node: NodeId) -> Result<Option<HolderRow>, Fault> {
    decoded(view, &HolderRow::key(node), HolderRow::decode)
}

/// Returns the current root, or `None` before genesis.
pub fn root(view: &dyn StateView) -> Result<Option<RootRow>, Fault> {
    match epoch(view)? {
        Some(epoch) => current_root(view, &epoch),
        None => Ok(None),
    }
}

/// Whether a node is a share holder of the current root, or of the one that the attempt in progress would make current.
pub fn shares_root(view: &dyn StateView, node: NodeId) -> Result<bool, Fault> {
    let Some(epoch) = epoch(view)? else {
        return Ok(false);
    };
    let roots = [current_root(view, &epoch)?, pending_root(view, &epoch)?];
    Ok(roots
        .iter()
        .flatten()
        .any(|root| root.sharing.holders.contains(&node)))
}

/// Returns the root of the epoch that `epoch` describes.
pub fn current_root(view: &dyn StateView, epoch: &EpochRow) -> Result<Option<RootRow>, Fault> {
    decoded(view, &RootRow::key(epoch.epoch, epoch.attempt), RootRow::decode)
}

/// Returns the root of the attempt in progress, if any.
pub fn pending_root(view: &dyn StateView, epoch: &EpochRow) -> Result<Option<RootRow>, Fault> {
    let Some((epoch, attempt)) = epoch.preparing() else {
        return Ok(None);
    };
    decoded(view, &RootRow::key(epoch, attempt.into()), RootRow::decode)
}

/// Returns all roots of which shares may still exist, with their epochs and attempts.
pub fn roots(view: &dyn StateView) -> Result<Vec<(u64, u64, RootRow)>, Fault> {
    let rows = prefixed(view, &[table::ROOT], usize::MAX)?;
    let read = |(key, row): &Row| {
        let (epoch, attempt) = RootRow::name_of(key)?;
        Ok((epoch, attempt, RootRow::decode(row)?))
    };
    rows.iter().map(read).collect()
}

/// Returns the nodes that block an erasure's next step: those that prevent the destruction of its keys or,
/// once the keys are destroyed, those that have not attested it themselves.
pub fn missing_holders(view: &dyn StateView, row: &ErasureRow) -> Result<Vec<NodeId>, Fault> {
    match row.state {
        ErasureState::Rekeyed { epoch, .. } => Ok(DestructionStatus::read(view)?.blocking_nodes(epoch)),
        ErasureState::Destroyed {
            epoch, full: None, ..
        } => Ok(DestructionStatus::read(view)?.unattested_nodes(epoch)),
        ErasureState::Requested
        | ErasureState::Deferred
        | ErasureState::Fenced
        | ErasureState::Destroyed { .. }
        | ErasureState::Cancelling { .. }
        | ErasureState::Cancelled { .. } => Ok(Vec::new()),
    }
}

/// Extracts the last epoch from the row key of a REKEYED or DESTROYED erasure.
pub(crate) fn last_epoch_of(key: &[u8]) -> Result<u64, Fault> {
    let epoch = key.get(1..9).and_then(|bytes| bytes.try_into().ok());
    let epoch = epoch.map(u64::from_be_bytes);
    epoch.ok_or_else(|| Fault::broken("the row key with an erasure's last epoch is truncated"))
}

/// Whether an erasure has not advanced although nothing blocks it. One attestation advances a limited number
/// of erasures; the next attestation, or a retry, advances more.
pub fn destruction_is_due(view: &dyn StateView) -> Result<bool, Fault> {
    let first = |table| {
        let row = prefixed(view, &[table], 1)?.pop();
        row.map(|(key, _)| last_epoch_of(&key)).transpose()
    };
    let rekeyed = first(table::REKEYED)?;
    let destroyed = first(table::DESTROYED)?;
    if rekeyed.is_none() && destroyed.is_none() {
        return Ok(false);
    }
    let status = DestructionStatus::read(view)?;
    let is_before = |epoch: Option<u64>, before| epoch.is_some_and(|epoch| epoch < before);
    Ok(is_before(rekeyed, status.destroyed_before()) || is_before(destroyed, status.full_before()))
}

/// Returns the encrypted rows of one generation of a leaf page, starting after the tag `after`.
pub fn leaf_rows(
    view: &dyn StateView,
    tree: u8,
    page: u32,
    generation: u32,
    after: Option<&[u8; 16]>,
    rows_max: usize,
) -> Result<Vec<LeafRow>, Fault> {
    let prefix = leaf_rows_prefix(tree, page, generation);
    let from = after.map_or_else(|| prefix.clone(), |tag| [&prefix[..], tag, &[0]].concat());
    let rows = range(view, &from, &table::after_prefix(&prefix), false, rows_max)?;
    rows.into_iter()
        .map(|(key, sealed)| Ok((kid_of(&key)?.0, sealed)))
        .collect()
}

/// Whether rows of replaced pages are waiting to be deleted.
pub fn sweep_is_due(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(!prefixed(view, &[table::SWEEP], 1)?.is_empty()
        || !prefixed(view, &[table::RECORD_SWEEP], 1)?.is_empty())
}
