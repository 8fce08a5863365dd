//! Defers erasures, and starts or cancels those that are deferred.

use eunoe_types::{ErasureId, Fault, Kid, LogPosition, TimeMs};

use super::{cancel, fence};
use crate::Txn;
use crate::control::erasure::command::{CancelErasure, RequestErasure};
use crate::control::erasure::deferral::{Deferral, DeferralStep, deferral, has_deferrals};
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::query::erasure;
use crate::control::erasure::row::{ErasureRow, ErasureState};
use crate::control::fence_event;
use crate::control::query::key_state;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::row::KeyState;

/// Applies a step. A conflict means that the proposer has not seen the erasure's present state.
pub(crate) fn apply(
    txn: &mut Txn<'_>,
    at: LogPosition,
    step: &DeferralStep,
    time: TimeMs,
) -> Result<Answer, Fault> {
    if !has_deferrals(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    match step {
        DeferralStep::Defer(new) => defer(txn, new.clone()),
        DeferralStep::Replace { waiting, request } => replace(txn, at, waiting, request, time),
        DeferralStep::Lift { targets } => {
            for target in targets {
                if let Some(mut lifted) = deferral(txn, target)? {
                    lifted.lifted.get_or_insert(time);
                    txn.put(Deferral::key(target), lifted.encode());
                }
            }
            Ok(Ok(Reply::Done))
        }
        DeferralStep::Cancel { id, despite_join } => {
            let Some(row) = erasure(txn, id)?.filter(|row| row.state == ErasureState::Deferred) else {
                return Ok(Err(Rejection::RecordConflict));
            };
            if stored(txn, &row)?.is_joined && !despite_join {
                return Ok(Err(Rejection::RecordConflict));
            }
            end(txn, &row.target, time)?;
            Ok(Ok(Reply::Done))
        }
    }
}

pub(super) fn stored(txn: &Txn<'_>, row: &ErasureRow) -> Result<Deferral, Fault> {
    deferral(txn, &row.target)?.ok_or_else(|| Fault::broken("a deferred erasure has no request"))
}

fn defer(txn: &mut Txn<'_>, new: Deferral) -> Result<Answer, Fault> {
    let target = new.request.target;
    let key = key_state(txn, &target)?.filter(|key| !matches!(key.state, KeyState::Erased { .. }));
    let Some(key) = key else {
        return Ok(Err(Rejection::KeyErased));
    };
    match erasure(txn, &new.request.id)? {
        Some(row) if row.target != target => return Ok(Err(Rejection::RequestIdReused)),
        Some(row) if row.state != ErasureState::Deferred => return Ok(Err(Rejection::RecordConflict)),
        Some(_) | None => {}
    }
    let joined = match deferral(txn, &target)? {
        Some(first) => first.join(new),
        None => new,
    };
    let row = ErasureRow::new(&joined.request, &key, ErasureState::Deferred);
    txn.put(ErasureRow::key(&joined.request.id), row.encode());
    txn.put(Deferral::key(&target), joined.encode());
    Ok(Ok(Reply::Done))
}

fn replace(
    txn: &mut Txn<'_>,
    at: LogPosition,
    waiting: &ErasureId,
    request: &RequestErasure,
    time: TimeMs,
) -> Result<Answer, Fault> {
    let is_waiting =
        erasure(txn, waiting)?.is_some_and(|row| row.is_waiting() && row.target == request.target);
    if !is_waiting || erasure(txn, &request.id)?.is_some() {
        return Ok(Err(Rejection::TooLate));
    }
    let cancellation = CancelErasure {
        id: *waiting,
        newest_tenant: None,
        time,
    };
    // A second request makes an erasure supersede itself. The deferral keeps that request too.
    let is_joined = cancel::superseding(txn, waiting)?.contains(waiting);
    if let Err(rejection) = cancel::cancel_despite(txn, at, &cancellation, Some(waiting))? {
        return Ok(Err(rejection));
    }
    let new = Deferral {
        is_joined,
        fence_leaf: fence_event(txn, waiting)?,
        ..Deferral::new(request.clone())
    };
    defer(txn, new)
}

/// Joins a request to the deferred erasure whose id it has, and fences the target unless something still prevents that.
pub(super) fn start(
    txn: &mut Txn<'_>,
    at: LogPosition,
    request: &RequestErasure,
    deferred: &ErasureRow,
) -> Result<Answer, Fault> {
    let mut joined = stored(txn, deferred)?.join(Deferral::new(request.clone()));
    // A hold counts from the fence.
    joined.request.time = request.time;
    let answer = fence::start(txn, at, &joined.request, None)?;
    if let Ok(Reply::Erasure { id, created: true }) = answer {
        let row = ErasureRow {
            requested: deferred.requested,
            ..named_erasure(txn, &id)?
        };
        txn.put(ErasureRow::key(&id), row.encode());
        txn.delete(Deferral::key(&row.target));
        if joined.is_joined {
            cancel::supersede(txn, &id, &id)?;
        }
    }
    Ok(answer)
}

/// Cancels the deferred erasure of a key, if it has one. The transparency log has no entry for its request.
pub(super) fn end(txn: &mut Txn<'_>, target: &Kid, time: TimeMs) -> Result<(), Fault> {
    let Some(Deferral { request, .. }) = deferral(txn, target)? else {
        return Ok(());
    };
    let row = ErasureRow {
        number: fence::next_number(txn, &request)?,
        state: ErasureState::Cancelled { time },
        ..named_erasure(txn, &request.id)?
    };
    txn.put(ErasureRow::key(&request.id), row.encode());
    txn.delete(Deferral::key(target));
    Ok(())
}
