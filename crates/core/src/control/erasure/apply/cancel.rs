//! Cancelling an erasure: its keys are reinstated in batches.
//!
//! While some are still fenced, a later erasure takes over those that it covers, so that none of them is
//! reinstated (see [`transfer_key`]).

use eunoe_types::{ErasureId, Fault, Kid, LogPosition, TimeMs, limits};

use super::fence::may_be_fenced;
use super::{brake, deferral, epoch};
use crate::control::erasure::command::CancelErasure;
use crate::control::erasure::deferral::has_deferrals;
use crate::control::erasure::lookup::{lineage_is, named_erasure};
use crate::control::erasure::query::{erasure, newest_tenant, reinstated};
use crate::control::erasure::row::{
    ErasureRow, ErasureState, ReinstatedRow, expand_key, fenced_key, key_of_erasure, keys_of_erasure_prefix,
    kid_of, superseded_key,
};
use crate::control::query::key_state;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::row::KeyState;
use crate::control::transparency::event::Event;
use crate::control::visibility;
use crate::{Capability, Txn};

/// Whether an erasure is cancelled and its keys are being reinstated. An erasure whose request is still being
/// applied has no row yet.
pub(super) fn is_reinstating(txn: &Txn<'_>, id: &ErasureId) -> Result<bool, Fault> {
    let state = erasure(txn, id)?.map(|row| row.state);
    Ok(matches!(state, Some(ErasureState::Cancelling { .. })))
}

/// Cancels an erasure, provided that none of its keys is erased. Aborts a re-key attempt that would erase one
/// of them: until the switch, cancellation wins.
pub(crate) fn cancel(txn: &mut Txn<'_>, at: LogPosition, request: &CancelErasure) -> Result<Answer, Fault> {
    cancel_despite(txn, at, request, None)
}

/// Like [`cancel`], although the erasure `ignored` supersedes it.
pub(super) fn cancel_despite(
    txn: &mut Txn<'_>,
    at: LogPosition,
    request: &CancelErasure,
    ignored: Option<&ErasureId>,
) -> Result<Answer, Fault> {
    let Some(mut row) = erasure(txn, &request.id)? else {
        return Ok(Err(Rejection::NoSuchErasure));
    };
    let time = request.time;
    match row.state {
        ErasureState::Cancelling { .. } | ErasureState::Cancelled { .. } => return Ok(Ok(Reply::Done)),
        ErasureState::Rekeyed { .. } | ErasureState::Destroyed { .. } => return Ok(Err(Rejection::TooLate)),
        ErasureState::Deferred if deferral::stored(txn, &row)?.is_joined => {
            return Ok(Err(Rejection::Superseded));
        }
        ErasureState::Deferred => {
            deferral::end(txn, &row.target, time)?;
            return Ok(Ok(Reply::Done));
        }
        ErasureState::Requested => {
            // Nothing was fenced, and the transparency log has no entry for the request.
            row.state = ErasureState::Cancelled { time };
            txn.put(ErasureRow::key(&request.id), row.encode());
            return Ok(Ok(Reply::Done));
        }
        ErasureState::Fenced if row.left < row.keys || !may_reinstate(txn, &row.target)? => {
            return Ok(Err(Rejection::TooLate));
        }
        // The state does not map a tenant to its name, so the proposer must check that no other tenant has
        // taken the name (ADR 0007).
        ErasureState::Fenced
            if row.target == row.tenant
                && request.newest_tenant.is_some()
                && request.newest_tenant != Some(newest_tenant(txn)?) =>
        {
            return Ok(Err(Rejection::TenantCreated));
        }
        ErasureState::Fenced
            if superseding(txn, &request.id)?
                .iter()
                .any(|it| Some(it) != ignored) =>
        {
            return Ok(Err(Rejection::Superseded));
        }
        ErasureState::Fenced => {}
    }
    clear_superseded(txn, &request.id)?;
    brake::end(txn, &row)?;
    epoch::abort_if_erasing(txn, &request.id)?;
    txn.delete(row.in_progress_key(&request.id));
    row.state = ErasureState::Cancelling { time };
    txn.put(row.in_progress_key(&request.id), Vec::new());
    Event::new()
        .bytes("c", &row.commit)
        .number("index", at.index)
        .number("kind", u64::from(row.kind))
        .bytes("request", request.id.as_bytes())
        .text("t", "eunoe/erase-cancelled@v1")
        .record_key_event(txn)?;
    // This reinstates all of a typical subject's keys in the same command.
    reinstate_more(txn, at, &request.id, &mut row, time)?;
    txn.put(ErasureRow::key(&request.id), row.encode());
    Ok(Ok(Reply::Done))
}

/// Records that a name was erased again while the erasure `earlier` still has an older key of that name. A
/// requester who learned that everything under the name is erased must not see that key reinstated. An
/// erasure that covers the key through a different target, such as its tenant, is not an erasure of that
/// name.
pub(super) fn mark_superseded(
    txn: &mut Txn<'_>,
    earlier: &ErasureId,
    later: &ErasureId,
    kind: u8,
) -> Result<(), Fault> {
    let is_same_name = earlier != later && erasure(txn, earlier)?.is_some_and(|row| row.kind == kind);
    if !is_same_name || !Capability::SupersededErasures.is_enabled(txn)? {
        return Ok(());
    }
    supersede(txn, earlier, later)
}

/// Keeps the erasure `id` from being cancelled while the erasure `by` is in effect.
pub(super) fn supersede(txn: &mut Txn<'_>, id: &ErasureId, by: &ErasureId) -> Result<(), Fault> {
    let mut all = superseding(txn, id)?;
    for known in &all {
        // One that can no longer be cancelled makes the others irrelevant, which limits the list.
        // A legal hold can still defer a joined one, if nothing else supersedes it.
        let is_final = (known == id && !has_deferrals(txn)?)
            || erasure(txn, known)?.is_some_and(|row| row.state != ErasureState::Fenced);
        if known == by || is_final || !Capability::WaitingErasures.is_enabled(txn)? {
            return Ok(());
        }
    }
    all.push(*by);
    txn.put(
        superseded_key(id),
        all.iter().flat_map(|it| it.0).collect::<Vec<_>>(),
    );
    Ok(())
}

/// Returns the erasures in effect that keep one from being cancelled.
pub(super) fn superseding(txn: &Txn<'_>, id: &ErasureId) -> Result<Vec<ErasureId>, Fault> {
    let mut all = Vec::new();
    for later in txn
        .get(&superseded_key(id))?
        .unwrap_or_default()
        .chunks(size_of::<ErasureId>())
    {
        let later = ErasureId::try_from(later)
            .map_err(|_| Fault::broken("the later erasure of a name is malformed"))?;
        // An erasure that is still being applied has no row yet.
        if erasure(txn, &later)?.is_none_or(|row| row.state.cancelled().is_none()) {
            all.push(later);
        }
    }
    Ok(all)
}

/// Deletes the record that an erasure is superseded, once it is irrelevant.
pub(super) fn clear_superseded(txn: &mut Txn<'_>, id: &ErasureId) -> Result<(), Fault> {
    let key = superseded_key(id);
    if txn.contains(&key)? {
        txn.delete(key);
    }
    Ok(())
}

/// Whether all ancestors of a key are active or being reinstated.
fn may_reinstate(txn: &Txn<'_>, kid: &Kid) -> Result<bool, Fault> {
    let parent = key_state(txn, kid)?.and_then(|key| key.parent);
    lineage_is(txn, parent, |key| may_be_fenced(txn, key))
}

/// Reinstates a batch of a cancelled erasure's keys, starting with its target.
pub(super) fn reinstate_more(
    txn: &mut Txn<'_>,
    at: LogPosition,
    id: &ErasureId,
    row: &mut ErasureRow,
    cancelled_at: TimeMs,
) -> Result<(), Fault> {
    let mut kids = Vec::new();
    if txn.contains(&key_of_erasure(id, &row.target))? {
        kids.push(row.target);
    }
    for (key, _) in txn.scan_prefix(&keys_of_erasure_prefix(id), None, limits::EXPAND_KEYS_MAX)? {
        let kid = kid_of(&key)?;
        if kid != row.target {
            kids.push(kid);
        }
    }
    for kid in &kids {
        let mut key = key_state(txn, kid)?.ok_or_else(|| Fault::broken("a fenced key is missing"))?;
        let KeyState::Fenced { erasure, index } = key.state else {
            return Err(Fault::broken("a key of an erasure is not fenced"));
        };
        if erasure != *id {
            return Err(Fault::broken(
                "a key of an erasure is fenced by a different erasure",
            ));
        }
        key.state = KeyState::Active;
        visibility::set_key_state(txn, at, kid, &key)?;
        unlink_key(txn, id, row, index, kid)?;
    }
    finish_if_done(txn, id, row, cancelled_at);
    let number = reinstated(txn)?.number + 1;
    txn.put(ReinstatedRow::key(), ReinstatedRow { number, kids }.encode());
    Ok(())
}

/// Removes a key from a cancelled or waiting erasure so that a later erasure can fence it.
pub(super) fn transfer_key(txn: &mut Txn<'_>, id: &ErasureId, index: u64, kid: &Kid) -> Result<(), Fault> {
    let mut row = named_erasure(txn, id)?;
    if let ErasureState::Cancelling { time } = row.state {
        unlink_key(txn, id, &mut row, index, kid)?;
        finish_if_done(txn, id, &mut row, time);
    } else if row.is_waiting() && row.target != *kid {
        epoch::abort_if_erasing(txn, id)?;
        unlink_key(txn, id, &mut row, index, kid)?;
        row.keys -= 1;
    } else {
        return Err(Fault::broken(
            "a key is transferred from an erasure that needs it",
        ));
    }
    txn.put(ErasureRow::key(id), row.encode());
    Ok(())
}

/// Deletes the rows that link a key to an erasure.
fn unlink_key(
    txn: &mut Txn<'_>,
    id: &ErasureId,
    row: &mut ErasureRow,
    index: u64,
    kid: &Kid,
) -> Result<(), Fault> {
    txn.delete(fenced_key(index, kid));
    txn.delete(key_of_erasure(id, kid));
    if txn.contains(&expand_key(id, kid))? {
        txn.delete(expand_key(id, kid));
        row.expanding -= 1;
    }
    row.left -= 1;
    Ok(())
}

/// Marks the erasure as cancelled if no key is left to reinstate.
fn finish_if_done(txn: &mut Txn<'_>, id: &ErasureId, row: &mut ErasureRow, time: TimeMs) {
    if row.left == 0 {
        txn.delete(row.in_progress_key(id));
        row.state = ErasureState::Cancelled { time };
    }
}
