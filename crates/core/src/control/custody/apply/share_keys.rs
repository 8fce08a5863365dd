//! Records the share keys of a new root, and with them which of its holders are absent.

use eunoe_types::Fault;

use crate::control::custody::row::RootRow;
use crate::control::custody::share_keys::{ShareKey, ShareKeys, absence_key, share_keys};
use crate::control::erasure::query::{current_root, pending_root};
use crate::control::erasure::row::EpochRow;
use crate::control::query::epoch;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::suspension::is_suspended;
use crate::control::transparency::event::Event;
use crate::{Capability, Txn};

/// Records the keys of the attempt in progress. This precedes the shares, so that the transparency log names
/// the absent holders even if the attempt is aborted.
pub(crate) fn record(txn: &mut Txn<'_>, new: &ShareKeys) -> Result<Answer, Fault> {
    let Some(now) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if !Capability::DeferredShares.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if Capability::FirstShareKeys.is_enabled(txn)?
        && (new.root.0, u64::from(new.root.1)) == (now.epoch, now.attempt)
    {
        return record_current(txn, &now, new);
    }
    let Some(root) = pending_root(txn, &now)?.filter(|_| now.preparing() == Some(new.root)) else {
        return Ok(Err(Rejection::WrongAttempt));
    };
    let epoch = new.root.0;
    let attempt = new.root.1.into();
    match share_keys(txn, epoch, attempt)? {
        // A retry after a lost reply.
        Some(known) if known == *new => return Ok(Ok(Reply::Done)),
        None if root.commitments.is_none() => {}
        Some(_) | None => return Ok(Err(Rejection::BadSharing)),
    }
    let mut is_valid = new.keys.iter().map(|key| &key.node).eq(&root.sharing.holders);
    for key in &new.keys {
        is_valid &= match key.root == new.root {
            // The share would be sent to the node.
            true => !(Capability::SuspendedHolders.is_enabled(txn)? && is_suspended(txn, key.node)?),
            false => is_retained(txn, &now, key)?,
        };
    }
    for key in &new.reserve {
        is_valid &= !root.sharing.holders.contains(&key.node) && is_retained(txn, &now, key)?;
    }
    if !is_valid {
        return Ok(Err(Rejection::BadSharing));
    }
    txn.put(ShareKeys::key(&RootRow::key(epoch, attempt)), new.encode());
    Ok(Ok(Reply::Done))
}

/// Records the keys of a current root that no attempt recorded them for, such as a realm's first root. Every
/// holder must have stored its share.
fn record_current(txn: &mut Txn<'_>, now: &EpochRow, new: &ShareKeys) -> Result<Answer, Fault> {
    if let Some(known) = share_keys(txn, now.epoch, now.attempt)? {
        return Ok((known == *new)
            .then_some(Reply::Done)
            .ok_or(Rejection::BadSharing));
    }
    let nodes = || new.keys.iter().map(|key| &key.node);
    let is_complete = current_root(txn, now)?.is_some_and(|root| {
        nodes().eq(&root.sharing.holders) && root.commitments.is_some_and(|made| nodes().eq(&made.stored_by))
    });
    if !is_complete || !new.absent().is_empty() || !new.reserve.is_empty() {
        return Ok(Err(Rejection::BadSharing));
    }
    txn.put(
        ShareKeys::key(&RootRow::key(now.epoch, now.attempt)),
        new.encode(),
    );
    Ok(Ok(Reply::Done))
}

/// Whether the holder retains the share that defines this key for as long as the current root lasts.
fn is_retained(txn: &Txn<'_>, now: &EpochRow, key: &ShareKey) -> Result<bool, Fault> {
    if let Some(current) = share_keys(txn, now.epoch, now.attempt)? {
        return Ok(current.of(key.node) == Some(key));
    }
    let commitments = current_root(txn, now)?.and_then(|root| root.commitments);
    let is_stored = commitments.is_some_and(|commitments| commitments.stored_by.contains(&key.node));
    Ok(is_stored && (key.root.0, u64::from(key.root.1)) == (now.epoch, now.attempt))
}

/// Records the absent holders of an attempt that has just ended in the transparency log, if there were any.
pub(crate) fn record_absence(txn: &mut Txn<'_>, epoch: u64, attempt: u64) -> Result<(), Fault> {
    let absent = share_keys(txn, epoch, attempt)?.map_or_else(Vec::new, |keys| keys.absent());
    if absent.is_empty() {
        return Ok(());
    }
    let leaf = Event::new()
        .nodes("absent", &absent)
        .number("attempt", attempt)
        .number("epoch", epoch)
        .text("t", "eunoe/holders-absent@v1")
        .record(txn)?;
    txn.put(absence_key(leaf), Vec::new());
    Ok(())
}
