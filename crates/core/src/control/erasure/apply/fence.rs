//! Applying erasures: fences a key and all its descendants.

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ErasureId, Fault, Kid, LogPosition, limits};

use super::{cancel, deferral, overlap};
use crate::control::erasure::command::{REASON_RETENTION, RequestErasure, are_two_people};
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::query::erasure;
use crate::control::erasure::row::{
    ErasureRow, ErasureState, child_key, children_prefix, erasure_of_key, expand_key, fenced_key,
    key_of_erasure, kid_of,
};
use crate::control::query::key_state;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::rights::adoption::adopters;
use crate::control::rights::hold::{is_pinned, unpin_all};
use crate::control::rights::tenant::unconfirmed_since;
use crate::control::row::{KeyState, KeyStateRow, fence_event_key};
use crate::control::transparency::event::Event;
use crate::control::visibility;
use crate::{Txn, table};

/// Records a request and fences its target, unless a second person must confirm it first.
pub(crate) fn request(txn: &mut Txn<'_>, at: LogPosition, request: &RequestErasure) -> Result<Answer, Fault> {
    request_by_rule(txn, at, request, None)
}

/// Like [`request`]. For a key that has expired, `rule` is the transparency log leaf of the retention rule.
pub(crate) fn request_by_rule(
    txn: &mut Txn<'_>,
    at: LogPosition,
    request: &RequestErasure,
    rule: Option<u64>,
) -> Result<Answer, Fault> {
    match erasure(txn, &request.id)? {
        Some(known) => repeated_request(txn, at, request, known),
        None => start(txn, at, request, rule),
    }
}

/// Starts an erasure that is new or deferred.
pub(super) fn start(
    txn: &mut Txn<'_>,
    at: LogPosition,
    request: &RequestErasure,
    rule: Option<u64>,
) -> Result<Answer, Fault> {
    let Some(key) = key_state(txn, &request.target)? else {
        return Ok(Err(Rejection::NoSuchKey));
    };
    if let Some(answer) = reply_if_taken(txn, &key)?
        && overlap::donor(txn, request, &request.target)?.is_none()
    {
        return Ok(answer);
    }
    if is_held(txn, request)? {
        return Ok(Err(Rejection::Held));
    }
    let mut row = ErasureRow {
        number: next_number(txn, request)?,
        ..ErasureRow::new(request, &key, ErasureState::Requested)
    };
    if !request.two_people {
        fence_target(txn, at, request, rule, &mut row)?;
    }
    txn.put(ErasureRow::key(&request.id), row.encode());
    Ok(Ok(Reply::Erasure {
        id: request.id,
        created: true,
    }))
}

/// Handles a known request id: a retry, a deferred start, the second person's confirmation, or a requester who joins.
fn repeated_request(
    txn: &mut Txn<'_>,
    at: LogPosition,
    request: &RequestErasure,
    mut known: ErasureRow,
) -> Result<Answer, Fault> {
    if (known.target, known.tenant) != (request.target, request.tenant) {
        return Ok(Err(Rejection::RequestIdReused));
    }
    if known.state == ErasureState::Deferred {
        return deferral::start(txn, at, request, &known);
    }
    let is_second =
        known.state == ErasureState::Requested && are_two_people(&known.requester, &request.requester);
    if is_second {
        let key = key_state(txn, &known.target)?
            .ok_or_else(|| Fault::broken("the target of an erasure is missing"))?;
        // Another erasure may have fenced the target in the meantime.
        if let Some(answer) = reply_if_taken(txn, &key)? {
            return Ok(answer);
        }
        if is_held(txn, request)? {
            return Ok(Err(Rejection::Held));
        }
        known.urgent |= request.urgent;
        known.hold_s = known.hold_s.max(request.hold_s);
        fence_target(txn, at, request, None, &mut known)?;
        txn.put(ErasureRow::key(&request.id), known.encode());
    } else if overlap::joins(txn, request, &known)? {
        overlap::join(txn, request, known)?;
    }
    Ok(Ok(Reply::Erasure {
        id: request.id,
        created: false,
    }))
}

/// Returns the reply for a target that another erasure has fenced or erased. A key that is being reinstated
/// counts as free, and the new erasure takes it over.
fn reply_if_taken(txn: &Txn<'_>, key: &KeyStateRow) -> Result<Option<Answer>, Fault> {
    Ok(match key.state {
        KeyState::Active => None,
        KeyState::Fenced { erasure, .. } if cancel::is_reinstating(txn, &erasure)? => None,
        KeyState::Fenced { erasure: id, .. } => Some(Ok(Reply::Erasure { id, created: false })),
        KeyState::Erased { .. } => Some(Err(Rejection::KeyErased)),
    })
}

/// Whether a legal hold pins one of the request's keys. A pinned descendant implies a pinned target.
fn is_held(txn: &Txn<'_>, request: &RequestErasure) -> Result<bool, Fault> {
    if sabotage::is(Sabotage::IgnoredPin) {
        return Ok(false);
    }
    for kid in request.same_name_keys.iter().chain([&request.target]) {
        if is_pinned(txn, kid)? {
            return Ok(true);
        }
    }
    // Expiry waits for the confirmation of a restore, which may have lost a hold.
    Ok(request.reason == REASON_RETENTION && unconfirmed_since(txn, &request.tenant)?.is_some())
}

/// Lists an erasure as its tenant's newest, and returns its number.
pub(super) fn next_number(txn: &mut Txn<'_>, request: &RequestErasure) -> Result<u64, Fault> {
    let number = count(txn, &request.tenant)?;
    txn.put(erasure_of_key(&request.tenant, number), request.id.0.to_vec());
    Ok(number)
}

/// Returns the number of erasures of a tenant.
fn count(txn: &Txn<'_>, tenant: &Kid) -> Result<u64, Fault> {
    let prefix = table::key(table::ERASURE_OF, &[tenant.as_bytes()]);
    let last = txn.last_with_prefix(&prefix)?;
    let number = last.map(|(key, _)| key.last_chunk::<8>().map(|tail| u64::from_be_bytes(*tail)));
    match number {
        None => Ok(0),
        Some(Some(number)) => Ok(number + 1),
        Some(None) => Err(Fault::broken("the row key of a tenant's erasure is truncated")),
    }
}

fn fence_target(
    txn: &mut Txn<'_>,
    at: LogPosition,
    request: &RequestErasure,
    rule: Option<u64>,
    row: &mut ErasureRow,
) -> Result<(), Fault> {
    let id = &request.id;
    let target = row.target;
    row.state = ErasureState::Fenced;
    row.fenced = (request.time, at.index);
    overlap::inherit(txn, request, row)?;
    txn.put(row.in_progress_key(id), Vec::new());
    let parent = key_state(txn, &target)?.and_then(|key| key.parent);
    fence(txn, at, id, row, &target)?;
    for kid in &request.same_name_keys {
        let same_name_key = key_state(txn, kid)?.filter(|key| (key.kind, key.parent) == (row.kind, parent));
        let Some(key) = same_name_key else { continue };
        if may_be_fenced(txn, &key)? || overlap::takes_over(txn, id, kid)? {
            fence(txn, at, id, row, kid)?;
        } else if let KeyState::Fenced { erasure, .. } = key.state {
            cancel::mark_superseded(txn, &erasure, id, row.kind)?;
        }
    }
    // This fences all of a typical subject's keys in the same command, under each key of the name.
    for _ in 0..=request.same_name_keys.len() {
        fence_more(txn, at, id, row)?;
    }
    let mut fenced = Event::new()
        .bytes("c", &row.commit)
        .number("index", at.index)
        .number("kind", u64::from(row.kind));
    if let Some(nonce) = &request.nonce {
        fenced = fenced.bytes("nonce", nonce);
    }
    fenced = fenced
        .number("reason", u64::from(row.reason))
        .bytes("request", id.as_bytes());
    if let Some(rule) = rule {
        fenced = fenced.number("rule", rule);
    }
    let leaf = fenced.text("t", "eunoe/erase-fenced@v1").record_key_event(txn)?;
    txn.put(fence_event_key(id), leaf.to_be_bytes().to_vec());
    Ok(())
}

/// Whether a key is active or being reinstated.
pub(super) fn may_be_fenced(txn: &Txn<'_>, key: &KeyStateRow) -> Result<bool, Fault> {
    match key.state {
        KeyState::Active => Ok(true),
        KeyState::Fenced { erasure, .. } => cancel::is_reinstating(txn, &erasure),
        KeyState::Erased { .. } => Ok(false),
    }
}

/// Fences a key that is active, being reinstated or taken over, and queues its children for fencing.
fn fence(
    txn: &mut Txn<'_>,
    at: LogPosition,
    id: &ErasureId,
    row: &mut ErasureRow,
    kid: &Kid,
) -> Result<(), Fault> {
    let mut key = key_state(txn, kid)?.ok_or_else(|| Fault::broken("a key to fence is missing"))?;
    if let KeyState::Fenced { erasure, index } = key.state {
        cancel::transfer_key(txn, &erasure, index, kid)?;
    }
    key.state = KeyState::Fenced {
        erasure: *id,
        index: at.index,
    };
    visibility::set_key_state(txn, at, kid, &key)?;
    txn.put(fenced_key(at.index, kid), Vec::new());
    txn.put(key_of_erasure(id, kid), Vec::new());
    row.keys += 1;
    row.left += 1;
    if !txn.scan_prefix(&children_prefix(kid), None, 1)?.is_empty() {
        txn.put(expand_key(id, kid), Vec::new());
        row.expanding += 1;
    }
    Ok(())
}

/// Fences the next batch of descendants of an erasure's keys, or reinstates the next batch of a cancelled
/// erasure. No new descendants can appear, because keys are created only under active keys.
pub(crate) fn expand(txn: &mut Txn<'_>, at: LogPosition, id: &ErasureId) -> Result<Answer, Fault> {
    let Some(mut row) = erasure(txn, id)? else {
        return Ok(Err(Rejection::NothingToExpand));
    };
    match row.state {
        ErasureState::Fenced if row.expanding > 0 => fence_more(txn, at, id, &mut row)?,
        ErasureState::Cancelling { time } => cancel::reinstate_more(txn, at, id, &mut row, time)?,
        ErasureState::Requested
        | ErasureState::Deferred
        | ErasureState::Fenced
        | ErasureState::Rekeyed { .. }
        | ErasureState::Destroyed { .. }
        | ErasureState::Cancelled { .. } => return Ok(Err(Rejection::NothingToExpand)),
    }
    txn.put(ErasureRow::key(id), row.encode());
    Ok(Ok(Reply::Done))
}

fn fence_more(txn: &mut Txn<'_>, at: LogPosition, id: &ErasureId, row: &mut ErasureRow) -> Result<(), Fault> {
    let prefix = table::key(table::EXPAND, &[id.as_bytes()]);
    let Some((expand, cursor)) = txn.scan_prefix(&prefix, None, 1)?.pop() else {
        return Ok(());
    };
    let parent = kid_of(&expand)?;
    let children = children_prefix(&parent);
    let after = (!cursor.is_empty()).then(|| [&children[..], &cursor].concat());
    let found = txn.scan_prefix(&children, after.as_deref(), limits::EXPAND_KEYS_MAX)?;
    for (key, _) in &found {
        let child = kid_of(key)?;
        let Some(key) = key_state(txn, &child)? else {
            continue;
        };
        // A child that has its own erasure is destroyed by that erasure.
        if may_be_fenced(txn, &key)? || overlap::takes_over(txn, id, &child)? {
            // A hold that is being released may still pin it.
            unpin_all(txn, &child)?;
            fence(txn, at, id, row, &child)?;
        } else if let KeyState::Fenced { erasure: own, .. } = key.state
            && own != *id
            && !adopters(txn, &child)?.is_empty()
        {
            // The check of ancestors does not prevent cancelling that erasure, because it may have reached
            // the key through another owner.
            cancel::mark_superseded(txn, &own, id, named_erasure(txn, &own)?.kind)?;
        }
    }
    match found.last() {
        Some((key, _)) if found.len() == limits::EXPAND_KEYS_MAX => {
            txn.put(expand, kid_of(key)?.0.to_vec());
        }
        Some(_) | None => {
            txn.delete(expand);
            row.expanding -= 1;
        }
    }
    Ok(())
}

/// Links a new key to its parent, so that it is erased with the parent.
pub(crate) fn link_child(txn: &mut Txn<'_>, parent: &Kid, child: &Kid) {
    txn.put(child_key(parent, child), Vec::new());
}
