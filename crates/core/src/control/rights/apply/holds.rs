//! Applies legal holds. Pinning a key also pins every key whose erasure would include it, so an erasure only
//! has to check its own target.

use std::collections::BTreeSet;

use eunoe_types::{Fault, HoldId, KeyKind, Kid, LogPosition, limits};

use super::records::{note_binding, write_all};
use crate::control::erasure::lookup::{is_in_use, named_erasure};
use crate::control::erasure::row::{ErasureState, kid_of};
use crate::control::query::key_state;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::rights::adoption::adopters;
use crate::control::rights::command::RightsCommand;
use crate::control::rights::hold::{HoldRow, PERSON, hold, holds, pin_key, pin_of_hold_key, pins, unpin};
use crate::control::rights::tenant::RightsRow;
use crate::control::row::KeyState;
use crate::record::{self, Collection, RecordName, RecordWrite};
use crate::{Capability, Txn, table};

pub(super) fn place(
    txn: &mut Txn<'_>,
    at: LogPosition,
    command: &RightsCommand,
    id: &HoldId,
    new: &HoldRow,
    writes: &[RecordWrite],
) -> Result<Answer, Fault> {
    if let Some(known) = hold(txn, &command.tenant, id)? {
        let is_retry = known.target == new.target && !known.is_released;
        return Ok(is_retry.then_some(Reply::Done).ok_or(Rejection::RequestIdReused));
    }
    if !is_in_use(txn, new.target)? || awaits_fence(txn, new.target)? {
        return Ok(Err(Rejection::KeyErased));
    }
    if holds(txn, Some(&command.tenant))?.len() >= limits::HOLDS_MAX {
        return Ok(Err(Rejection::TooManyHolds));
    }
    if let Some(Err(rejection)) = write_all(txn, at, writes)? {
        return Ok(Err(rejection));
    }
    txn.put(HoldRow::key(&command.tenant, id), new.encode());
    let is_person = key_state(txn, &new.target)?.is_some_and(|key| key.kind == KeyKind::Subject.tag());
    pin_key_and_owners(txn, id, new.target, is_person)?;
    note_binding(txn, command)?;
    Ok(Ok(Reply::Done))
}

pub(super) fn pin(
    txn: &mut Txn<'_>,
    command: &RightsCommand,
    id: &HoldId,
    keys: &[Kid],
    are_people: bool,
) -> Result<Answer, Fault> {
    if hold(txn, &command.tenant, id)?.is_none_or(|row| row.is_released) {
        return Ok(Err(Rejection::NoSuchHold));
    }
    for kid in keys {
        if !awaits_fence(txn, *kid)? {
            pin_key_and_owners(txn, id, *kid, are_people)?;
        }
    }
    Ok(Ok(Reply::Done))
}

/// Whether an erasure that is still expanding may reach a key through its adopters. The expansion removes pins,
/// so a hold on that key would keep nothing.
pub(super) fn awaits_fence(txn: &Txn<'_>, kid: Kid) -> Result<bool, Fault> {
    if !Capability::HoldsAwaitFences.is_enabled(txn)? {
        return Ok(false);
    }
    let mut next = vec![kid];
    let mut seen = BTreeSet::new();
    while let Some(kid) = next.pop() {
        let Some(key) = key_state(txn, &kid)?.filter(|_| seen.insert(kid)) else {
            continue;
        };
        if let KeyState::Fenced { erasure, .. } = key.state {
            let erasure = named_erasure(txn, &erasure)?;
            if erasure.state == ErasureState::Fenced && erasure.expanding > 0 {
                return Ok(true);
            }
        }
        next.extend(key.parent);
        next.extend(adopters(txn, &kid)?);
    }
    Ok(false)
}

/// Gives an adopter the pins of its new dependent.
pub(super) fn pin_adopter(txn: &mut Txn<'_>, adopter: &Kid, dependent: &Kid) -> Result<(), Fault> {
    for (id, _) in pins(txn, dependent, limits::HOLDS_MAX)? {
        pin_key_and_owners(txn, &id, *adopter, false)?;
    }
    Ok(())
}

fn pin_key_and_owners(txn: &mut Txn<'_>, id: &HoldId, kid: Kid, is_person: bool) -> Result<(), Fault> {
    let mut next = vec![kid];
    while let Some(key) = next.pop() {
        if txn.contains(&pin_key(&key, id))? || !is_in_use(txn, key)? {
            continue;
        }
        txn.put(pin_key(&key, id), Vec::new());
        txn.put(pin_of_hold_key(id, &key), Vec::new());
        next.extend(key_state(txn, &key)?.and_then(|row| row.parent));
        next.extend(adopters(txn, &key)?);
    }
    if is_person && txn.contains(&pin_key(&kid, id))? {
        txn.put(pin_key(&kid, id), PERSON.to_vec());
    }
    Ok(())
}

pub(super) fn release(txn: &mut Txn<'_>, command: &RightsCommand, id: &HoldId) -> Result<Answer, Fault> {
    let Some(mut row) = hold(txn, &command.tenant, id)? else {
        return Ok(Ok(Reply::Done));
    };
    let prefix = table::key(table::PIN_OF_HOLD, &[id.as_bytes()]);
    let pinned = txn.scan_prefix(&prefix, None, limits::PIN_KEYS_MAX)?;
    for (key, _) in &pinned {
        let kid = kid_of(key)?;
        // The tenant stays pinned until the end, because only a tenant in use can finish the release.
        if kid != command.tenant {
            unpin(txn, id, &kid);
        }
    }
    let mut tenant = note_binding(txn, command)?;
    if pinned.len() < limits::PIN_KEYS_MAX {
        unpin(txn, id, &command.tenant);
        txn.delete(HoldRow::key(&command.tenant, id));
        record::apply::delete(txn, &RecordName::new(Collection::HoldText, row.target, id.0))?;
        tenant.releases += 1;
        txn.put(RightsRow::key(&command.tenant), tenant.encode());
    } else {
        row.is_released = true;
        txn.put(HoldRow::key(&command.tenant, id), row.encode());
    }
    Ok(Ok(Reply::Done))
}
