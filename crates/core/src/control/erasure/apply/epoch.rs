//! Re-keying: a new epoch has a new root, whose key trees omit the fenced keys
//! (docs/design/erasure.md#erasure-flow).
//!
//! To keep the switch small, the rows of a replaced leaf page are staged under the page's next generation,
//! which readers do not use before the switch. The old generation is swept afterwards. By then it is
//! unreadable, because its page key was wrapped by the old root.

use std::collections::BTreeSet;

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ErasureId, Fault, Kid, LogPosition, NodeId};

use super::drop_keys::drop_keys;
use super::full_rekey;
use crate::control::custody::apply::share_keys::record_absence;
use crate::control::custody::apply::{holder, node_keys};
use crate::control::custody::attestation::VerifyEpoch;
use crate::control::custody::row::{RootRow, Sharing};
use crate::control::custody::share_keys::share_keys;
use crate::control::erasure::epoch_command::{EpochChunk, ShareEpoch, StartEpoch, SwitchEpoch, chunk_digest};
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::purge;
use crate::control::erasure::row::{EpochRow, ErasureState, PendingEpoch, PendingRow, frozen_key, sweep_key};
use crate::control::keys::apply::pages;
use crate::control::membership::recovery;
use crate::control::query::{epoch, key_state, page_generation};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::row::{KeyState, PageName, epoch_event_key, page_generation_key, page_key};
use crate::control::transparency::apply::log_key;
use crate::control::transparency::event::Event;
use crate::{Capability, Txn, table};

/// Number of staged pages read in one scan.
const STAGED_PAGES: usize = 1_024;

fn pending(txn: &Txn<'_>) -> Result<PendingRow, Fault> {
    let found = txn.decoded(&PendingRow::key(), PendingRow::decode)?;
    found.ok_or_else(|| Fault::broken("the pending epoch has no list of keys and pages"))
}

/// Returns the parents of the keys that the attempt in progress will erase. Erased keys no longer name them.
pub(crate) fn parents_of_pending(txn: &Txn<'_>) -> Result<Vec<Kid>, Fault> {
    let mut parents = Vec::new();
    if let Some(pending) = txn.decoded(&PendingRow::key(), PendingRow::decode)? {
        for kid in &pending.keys {
            parents.extend(key_state(txn, kid)?.and_then(|key| key.parent));
        }
    }
    Ok(distinct(&parents))
}

/// Starts a re-key attempt and aborts any attempt in progress.
pub(crate) fn start(txn: &mut Txn<'_>, new: &StartEpoch) -> Result<Answer, Fault> {
    let Some(mut row) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if new.epoch != row.epoch + 1 {
        return Ok(Err(Rejection::WrongEpoch));
    }
    if new.attempt != row.last_attempt + 1 {
        return Ok(Err(Rejection::WrongAttempt));
    }
    for kid in &new.keys {
        if !is_erasable(txn, kid)? {
            return Ok(Err(Rejection::KeyNotFenced));
        }
    }
    for process in &new.recipients {
        if !process.has_valid_lease() {
            return Ok(Err(Rejection::BadLease));
        }
        // A holder that is not a node would never attest that it destroyed its share.
        if !holder::may_receive_root(txn, process.node)? {
            return Ok(Err(Rejection::NoSuchNode));
        }
    }
    let sharing = &new.sharing;
    let mut has_unlisted_holder = false;
    for holder in &sharing.holders {
        if !holder::may_hold_share(txn, *holder)? {
            return Ok(Err(Rejection::NoSuchNode));
        }
        let is_recipient = new.recipients.iter().any(|process| process.node == *holder);
        has_unlisted_holder |= !is_recipient && !recovery::is_recovery_holder(txn, *holder)?;
    }
    // From version 8 on, such a holder is absent.
    if !sharing.is_valid() || (has_unlisted_holder && !Capability::DeferredShares.is_enabled(txn)?) {
        return Ok(Err(Rejection::BadSharing));
    }
    abort_pending(txn, &mut row)?;
    // Deduplicate: replacing a page twice would sweep the generation that was just created.
    let list = PendingRow {
        keys: distinct(&new.keys),
        pages: distinct(&new.pages),
    };
    for (tree, page) in &list.pages {
        txn.put(frozen_key(*tree, *page), Vec::new());
    }
    for process in &new.recipients {
        holder::record_root_grant(txn, &row, new.epoch, process)?;
    }
    for node in &sharing.holders {
        holder::record_share(txn, *node, row.epoch)?;
    }
    let root = RootRow {
        unwraps_epoch: row.epoch,
        sharing: sharing.clone(),
        commitments: None,
        verified: Vec::new(),
    };
    txn.put(RootRow::key(new.epoch, new.attempt.into()), root.encode());
    txn.put(PendingRow::key(), list.encode());
    row.last_attempt = new.attempt;
    row.pending = Some(PendingEpoch {
        chunks: 0,
        digest: [0; 32],
    });
    txn.put(EpochRow::key(), row.encode());
    Ok(Ok(Reply::Done))
}

fn distinct<T: Ord + Copy>(items: &[T]) -> Vec<T> {
    BTreeSet::from_iter(items.iter().copied()).into_iter().collect()
}

/// Whether a key is fenced and its erasure has fenced all of its keys. Otherwise an erasure could run out of
/// keys before it has found them all.
fn is_erasable(txn: &Txn<'_>, kid: &Kid) -> Result<bool, Fault> {
    match key_state(txn, kid)?.map(|key| key.state) {
        Some(KeyState::Fenced { erasure, .. }) => {
            let erasure = named_erasure(txn, &erasure)?;
            Ok(erasure.state == ErasureState::Fenced && erasure.expanding == 0)
        }
        Some(KeyState::Active | KeyState::Erased { .. }) | None => Ok(false),
    }
}

/// Aborts the attempt in progress, if any: unfreezes its pages and discards what it staged.
fn abort_pending(txn: &mut Txn<'_>, row: &mut EpochRow) -> Result<(), Fault> {
    // This includes pages left by genesis, whose attempts are numbered separately.
    take_staged(txn, |_, _, _| {})?;
    if row.pending.take().is_none() {
        return Ok(());
    }
    let list = pending(txn)?;
    for (tree, page) in &list.pages {
        txn.delete(frozen_key(*tree, *page));
        txn.put(sweep_key(*tree, *page, row.last_attempt), Vec::new());
    }
    txn.delete(PendingRow::key());
    log_key::set_next(txn, None)?;
    let sharing = pending_root(txn, row)?.sharing;
    record_aborted(txn, row, &sharing)
}

/// Records in the transparency log that the last attempt was aborted, and how its root is shared.
pub(crate) fn record_aborted(txn: &mut Txn<'_>, row: &EpochRow, sharing: &Sharing) -> Result<(), Fault> {
    Event::new()
        .number("attempt", u64::from(row.last_attempt))
        .number("epoch", row.epoch + 1)
        .nodes("holders", &sharing.holders)
        .processes("memory", &holder::granted(txn, row.epoch + 1)?)
        .text("t", "eunoe/epoch-aborted@v1")
        .number("threshold", sharing.threshold.into())
        .record(txn)?;
    record_absence(txn, row.epoch + 1, row.last_attempt.into())
}

/// Aborts the attempt in progress if it shares its root with a node that is about to be removed. An absent
/// holder's share must not take effect after that.
pub(crate) fn abort_if_shared_with(txn: &mut Txn<'_>, node: NodeId) -> Result<(), Fault> {
    let Some(row) = epoch(txn)?.filter(|row| row.pending.is_some()) else {
        return Ok(());
    };
    if Capability::DeferredShares.is_enabled(txn)? && pending_root(txn, &row)?.sharing.holders.contains(&node)
    {
        abandon(txn)?;
    }
    Ok(())
}

/// Aborts any attempt in progress and discards leftover staged pages.
pub(crate) fn abandon(txn: &mut Txn<'_>) -> Result<(), Fault> {
    if let Some(mut row) = epoch(txn)? {
        abort_pending(txn, &mut row)?;
        txn.put(EpochRow::key(), row.encode());
    }
    Ok(())
}

/// Aborts the attempt in progress if it would erase keys of this erasure.
pub(super) fn abort_if_erasing(txn: &mut Txn<'_>, id: &ErasureId) -> Result<(), Fault> {
    let Some(mut row) = epoch(txn)?.filter(|row| row.pending.is_some()) else {
        return Ok(());
    };
    for kid in &pending(txn)?.keys {
        let state = key_state(txn, kid)?.map(|key| key.state);
        if matches!(state, Some(KeyState::Fenced { erasure, .. }) if erasure == *id) {
            abort_pending(txn, &mut row)?;
            txn.put(EpochRow::key(), row.encode());
            return Ok(());
        }
    }
    Ok(())
}

/// Aborts the given attempt.
pub(crate) fn abort(txn: &mut Txn<'_>, attempt: u32) -> Result<Answer, Fault> {
    match epoch(txn)? {
        Some(mut row) if row.pending.is_some() && row.last_attempt == attempt => {
            abort_pending(txn, &mut row)?;
            txn.put(EpochRow::key(), row.encode());
            Ok(Ok(Reply::Done))
        }
        Some(_) | None => Ok(Err(Rejection::WrongAttempt)),
    }
}

/// Stages a chunk. `command` is its encoding.
pub(crate) fn stage(txn: &mut Txn<'_>, chunk: &EpochChunk<'_>, command: &[u8]) -> Result<Answer, Fault> {
    let Some(mut row) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    let Some(pending) = row.pending.as_mut().filter(|_| row.last_attempt == chunk.attempt) else {
        return Ok(Err(Rejection::WrongAttempt));
    };
    if chunk.number != pending.chunks {
        return Ok(Err(Rejection::WrongChunk));
    }
    for rows in chunk
        .rows
        .chunk_by(|one, next| (one.tree, one.page) == (next.tree, next.page))
    {
        if !txn.contains(&frozen_key(rows[0].tree, rows[0].page))? {
            return Ok(Err(Rejection::WrongChunk));
        }
    }
    for page in &chunk.pages {
        pages::stage_page(txn, u64::from(chunk.attempt), page);
    }
    for row in &chunk.rows {
        let key = crate::control::row::leaf_row_key(row.tree, row.page, chunk.attempt, &row.tag);
        txn.put(key, row.sealed.to_vec());
    }
    pending.chunks += 1;
    pending.digest = chunk_digest(&pending.digest, command);
    txn.put(EpochRow::key(), row.encode());
    let mut root = pending_root(txn, &row)?;
    if !root.verified.is_empty() {
        // The verifications so far did not cover this chunk.
        root.verified.clear();
        put_pending_root(txn, &row, &root);
    }
    Ok(Ok(Reply::Done))
}

/// Row key of the last attempt's root.
fn pending_root_key(row: &EpochRow) -> Vec<u8> {
    RootRow::key(row.epoch + 1, row.last_attempt.into())
}

/// Returns the root of the attempt in progress.
fn pending_root(txn: &Txn<'_>, row: &EpochRow) -> Result<RootRow, Fault> {
    let root = txn.decoded(&pending_root_key(row), RootRow::decode)?;
    root.ok_or_else(|| Fault::broken("the pending epoch has no root"))
}

fn put_pending_root(txn: &mut Txn<'_>, row: &EpochRow, root: &RootRow) {
    txn.put(pending_root_key(row), root.encode());
}

/// Returns the epoch row if `attempt` is the attempt in progress.
fn in_progress(txn: &Txn<'_>, attempt: u32) -> Result<Result<EpochRow, Rejection>, Fault> {
    Ok(match epoch(txn)? {
        None => Err(Rejection::NoGenesis),
        Some(row) if row.pending.is_some() && row.last_attempt == attempt => Ok(row),
        Some(_) => Err(Rejection::WrongAttempt),
    })
}

/// Records the commitments to an attempt's root and the holders whose vaults store shares of it.
pub(crate) fn share(txn: &mut Txn<'_>, new: &ShareEpoch) -> Result<Answer, Fault> {
    let row = match in_progress(txn, new.attempt)? {
        Ok(row) => row,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let mut root = pending_root(txn, &row)?;
    match &root.commitments {
        // A retry after a lost reply.
        Some(commitments) if *commitments == new.commitments => return Ok(Ok(Reply::Done)),
        Some(_) => return Ok(Err(Rejection::BadSharing)),
        None => {}
    }
    let is_holder = |node| root.sharing.holders.contains(node);
    let ordered = new
        .commitments
        .stored_by
        .array_windows()
        .all(|[first, second]| first < second);
    if new.commitments.sub_keys.len() != root.sharing.sub_keys()
        || !ordered
        || !new.commitments.stored_by.iter().all(is_holder)
    {
        return Ok(Err(Rejection::BadSharing));
    }
    // Every holder must have its share, either stored or deferred, or fewer vaults could be lost than the
    // sharing promises.
    let absent = share_keys(txn, row.epoch + 1, new.attempt.into())?.map(|keys| keys.absent());
    let has_one_share =
        |absent: &[NodeId], node| absent.contains(node) != new.commitments.stored_by.contains(node);
    let is_complete = absent.is_none_or(|absent| {
        root.sharing
            .holders
            .iter()
            .all(|node| has_one_share(&absent, node))
    });
    if !is_complete || new.commitments.stored_by.len() < usize::from(root.sharing.threshold) {
        return Ok(Err(Rejection::TooFewHolders));
    }
    root.commitments = Some(new.commitments.clone());
    put_pending_root(txn, &row, &root);
    log_key::set_next(txn, new.log_key)?;
    Ok(Ok(Reply::Done))
}

/// Records that a node verified the attempt, after checking that it verified the same root and chunks.
pub(crate) fn verify(txn: &mut Txn<'_>, attestation: &VerifyEpoch) -> Result<Answer, Fault> {
    let row = match in_progress(txn, attestation.attempt)? {
        Ok(row) => row,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let mut root = pending_root(txn, &row)?;
    let same_root = root
        .commitments
        .as_ref()
        .is_some_and(|commitments| commitments.root_commit == attestation.root_commit);
    let same_trees = row
        .pending
        .is_some_and(|pending| pending.digest == attestation.digest);
    if !same_root || !same_trees {
        return Ok(Err(Rejection::WrongDigest));
    }
    if !root.sharing.holders.contains(&attestation.node) {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if !node_keys::is_authentic(txn, attestation)? {
        return Ok(Err(Rejection::NotSigned));
    }
    if !root.verified.contains(&attestation.node) {
        root.verified.push(attestation.node);
        put_pending_root(txn, &row, &root);
    }
    Ok(Ok(Reply::Done))
}

/// The injected bug [`Sabotage::StaleSwitch`]: switches to any generated root, even if its attempt was
/// aborted.
fn switch_to_any(txn: &mut Txn<'_>, new: &SwitchEpoch) -> Result<Answer, Fault> {
    let Some(mut row) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    let root = txn.decoded(&RootRow::key(row.epoch + 1, new.attempt.into()), RootRow::decode)?;
    let Some(commitments) = root.and_then(|root| root.commitments) else {
        return Ok(Err(Rejection::WrongAttempt));
    };
    abort_pending(txn, &mut row)?;
    row.epoch += 1;
    row.attempt = new.attempt.into();
    row.root_commit = commitments.root_commit;
    txn.put(EpochRow::key(), row.encode());
    Ok(Ok(Reply::Done))
}

/// Makes the attempt's root the current one.
pub(crate) fn switch(txn: &mut Txn<'_>, at: LogPosition, new: &SwitchEpoch) -> Result<Answer, Fault> {
    let mut row = match in_progress(txn, new.attempt)? {
        Ok(row) => row,
        Err(_) if sabotage::is(Sabotage::StaleSwitch) => return switch_to_any(txn, new),
        Err(rejection) => return Ok(Err(rejection)),
    };
    if row.pending.is_none_or(|pending| pending.digest != new.digest) {
        return Ok(Err(Rejection::WrongDigest));
    }
    let mut root = pending_root(txn, &row)?;
    let Some(commitments) = &root.commitments else {
        return Ok(Err(Rejection::TooFewHolders));
    };
    let mut stored_shares = 0;
    for node in &commitments.stored_by {
        stored_shares += usize::from(holder::may_hold_share(txn, *node)?);
    }
    if stored_shares < usize::from(root.sharing.threshold) {
        return Ok(Err(Rejection::TooFewHolders));
    }
    if !root.is_verified() {
        return Ok(Err(Rejection::NotVerified));
    }
    let root_commit = commitments.root_commit;
    let list = pending(txn)?;
    replace_pages(txn, new.attempt, &list)?;
    let erased = row.epoch;
    drop_keys(txn, at, &list.keys, erased, new.time)?;
    txn.delete(PendingRow::key());
    root.unwraps_epoch = row.epoch + 1;
    put_pending_root(txn, &row, &root);
    row.epoch += 1;
    row.attempt = u64::from(new.attempt);
    row.root_commit = root_commit;
    row.pending = None;
    txn.put(EpochRow::key(), row.encode());
    let switch_leaf = Event::new()
        .number("attempt", row.attempt)
        .number("dead", purge::erased_count(txn)?)
        .number("epoch", row.epoch)
        .number("erased", list.keys.len() as u64)
        .nodes("holders", &root.sharing.holders)
        .processes("memory", &holder::granted(txn, erased)?)
        .bytes("root_commit", &row.root_commit)
        .text("t", "eunoe/epoch-switch@v1")
        .number("threshold", root.sharing.threshold.into())
        .record(txn)?;
    txn.put(epoch_event_key(row.epoch), switch_leaf.to_be_bytes().to_vec());
    log_key::switch(txn, new.attempt, row.epoch)?;
    full_rekey::record_progress(txn, row.epoch, &list.pages)?;
    record_absence(txn, row.epoch, row.attempt)?;
    Ok(Ok(Reply::Done))
}

fn replace_pages(txn: &mut Txn<'_>, attempt: u32, list: &PendingRow) -> Result<(), Fault> {
    take_staged(txn, |txn, name, sealed| {
        txn.put(page_key(name), sealed.to_vec());
    })?;
    for (tree, page) in &list.pages {
        let old = page_generation(txn, *tree, *page)?;
        txn.put(sweep_key(*tree, *page, old), Vec::new());
        txn.put(page_generation_key(*tree, *page), attempt.to_be_bytes().to_vec());
        txn.delete(frozen_key(*tree, *page));
    }
    Ok(())
}

/// Passes every staged page to `each` and then deletes it. An attempt starts with no staged pages, so all of
/// them belong to it.
fn take_staged(txn: &mut Txn<'_>, each: impl Fn(&mut Txn<'_>, PageName, &[u8])) -> Result<(), Fault> {
    loop {
        let staged = txn.scan_prefix(&[table::STAGED_PAGE], None, STAGED_PAGES)?;
        if staged.is_empty() {
            return Ok(());
        }
        for (key, value) in staged {
            let sealed = value.get(8..);
            let sealed = sealed.ok_or_else(|| Fault::broken("a staged page is truncated"))?;
            each(txn, staged_name(&key)?, sealed);
            txn.delete(key);
        }
    }
}

fn staged_name(key: &[u8]) -> Result<PageName, Fault> {
    let [_, tree, level, index @ ..] = key else {
        return Err(Fault::broken("the row key of a staged page is truncated"));
    };
    let index = index.try_into().map(u32::from_be_bytes);
    let index = index.map_err(|_| Fault::broken("the row key of a staged page is malformed"))?;
    Ok(PageName {
        tree: *tree,
        level: *level,
        index,
    })
}
