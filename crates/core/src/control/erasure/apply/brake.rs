//! Counts erasures against their tenant's budget, and holds and releases those beyond it.

use eunoe_types::{ErasureId, Fault, Kid, LogPosition};

use super::fence;
use crate::control::erasure::brake::{
    ALL_TENANTS, Brake, BrakeCommand, BrakeRow, BrakeUse, BrakedRow, Charges, People, brake, brake_use,
    braked, engaged_brake, holds_shortened, is_brake_decided,
};
use crate::control::erasure::command::RequestErasure;
use crate::control::erasure::query::erasure;
use crate::control::erasure::row::{ErasureRow, ErasureState};
use crate::control::query::key_state;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::state_view::decoded;
use crate::{Capability, Txn, table};
use eunoe_types::TimeMs;

pub(crate) fn apply(txn: &mut Txn<'_>, at: LogPosition, command: &BrakeCommand) -> Result<Answer, Fault> {
    let capability = match matches!(
        command,
        BrakeCommand::RequestFor(..) | BrakeCommand::SpendFor { .. }
    ) {
        true => Capability::ChargesByPerson,
        false => Capability::ErasureBrake,
    };
    if !capability.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    match command {
        BrakeCommand::Set { tenant, brake } => return set(txn, tenant.as_ref(), *brake),
        BrakeCommand::Recommend(_) if is_brake_decided(txn)? => {}
        BrakeCommand::Recommend(brake) => return set(txn, None, Some(*brake)),
        BrakeCommand::Request(new, people) => return request(txn, at, new, Cost::Count(*people)),
        BrakeCommand::RequestFor(new, people) => return request(txn, at, new, Cost::Of(people)),
        BrakeCommand::Spend { tenant, people, time } => {
            return spend(txn, tenant, Cost::Count(*people), *time);
        }
        BrakeCommand::SpendFor { tenant, people, time } => {
            return spend(txn, tenant, Cost::Of(people), *time);
        }
        BrakeCommand::Release(releases) => {
            for id in &releases.ids {
                if let Some((row, held)) = find(txn, id)? {
                    end(txn, &row)?;
                    set_hold(txn, id, row, held.own_hold_s)?;
                }
            }
        }
        BrakeCommand::Hasten { id, hold_s } => {
            if let Some((row, _)) = find(txn, id)? {
                shorten_hold(txn, id, row, *hold_s)?;
            }
        }
    }
    Ok(Ok(Reply::Done))
}

/// What a destruction takes from a budget.
#[derive(Clone, Copy)]
enum Cost<'a> {
    Count(u32),
    Of(&'a People),
}

/// Counts a destruction. If the budget is too small, it returns the brake instead.
fn charge(txn: &mut Txn<'_>, tenant: &Kid, cost: Cost<'_>, time: TimeMs) -> Result<Option<Brake>, Fault> {
    let (count, charges) = match cost {
        Cost::Count(count) => (count, None),
        Cost::Of(people) => {
            let mut charges = decoded(txn, &Charges::key(tenant), Charges::decode)?.unwrap_or_default();
            (charges.add(people, time), Some(charges))
        }
    };
    let engaged = engaged_brake(txn, tenant, count, time)?;
    if engaged.is_none() {
        change_use(txn, tenant, |used| used.count(time, count))?;
        if let Some(charges) = charges {
            txn.put(Charges::key(tenant), charges.encode());
        }
    }
    Ok(engaged)
}

fn spend(txn: &mut Txn<'_>, tenant: &Kid, cost: Cost<'_>, time: TimeMs) -> Result<Answer, Fault> {
    Ok(match charge(txn, tenant, cost, time)? {
        Some(_) => Err(Rejection::BudgetSpent),
        None => Ok(Reply::Done),
    })
}

fn find(txn: &Txn<'_>, id: &ErasureId) -> Result<Option<(ErasureRow, BrakedRow)>, Fault> {
    let Some(row) = erasure(txn, id)? else {
        return Ok(None);
    };
    Ok(braked(txn, &row)?.map(|held| (row, held)))
}

fn set(txn: &mut Txn<'_>, tenant: Option<&Kid>, brake: Option<Brake>) -> Result<Answer, Fault> {
    if let Some(tenant) = tenant
        && key_state(txn, tenant)?.is_none()
    {
        return Ok(Err(Rejection::NoSuchKey));
    }
    let key = BrakeRow::key(tenant.unwrap_or(&ALL_TENANTS));
    match tenant.is_some() && brake.is_none() {
        true => txn.delete(key),
        false => txn.put(key, BrakeRow { brake }.encode()),
    }
    Ok(Ok(Reply::Done))
}

/// The fence comes first, and is the same with and without the brake.
fn request(
    txn: &mut Txn<'_>,
    at: LogPosition,
    new: &RequestErasure,
    cost: Cost<'_>,
) -> Result<Answer, Fault> {
    let answer = fence::request(txn, at, new)?;
    let is_counted = matches!(answer, Ok(Reply::Erasure { created: true, .. }))
        && brake(txn, Some(&new.tenant))?.is_some();
    let Some(row) = erasure(txn, &new.id)?.filter(|row| is_counted && row.state == ErasureState::Fenced)
    else {
        return Ok(answer);
    };
    let Some(brake) = charge(txn, &row.tenant, cost, new.time)? else {
        return Ok(answer);
    };
    let held = BrakedRow {
        id: new.id,
        own_hold_s: row.hold_s,
        brake_hold_s: brake.hold_s,
    };
    txn.put(BrakedRow::key(&row.tenant, row.number), held.encode());
    for tenant in [&row.tenant, &ALL_TENANTS] {
        change_use(txn, tenant, |used| used.waiting += 1)?;
    }
    set_hold(txn, &new.id, row, held.own_hold_s.max(brake.hold_s))?;
    Ok(answer)
}

fn change_use(txn: &mut Txn<'_>, tenant: &Kid, change: impl FnOnce(&mut BrakeUse)) -> Result<(), Fault> {
    let mut used = brake_use(txn, Some(tenant))?;
    change(&mut used);
    txn.put(BrakeUse::key(tenant), used.encode());
    Ok(())
}

/// Forgets that the brake holds an erasure, if it does: it is released, cancelled or re-keyed.
pub(super) fn end(txn: &mut Txn<'_>, row: &ErasureRow) -> Result<(), Fault> {
    if braked(txn, row)?.is_none() {
        return Ok(());
    }
    txn.delete(BrakedRow::key(&row.tenant, row.number));
    for tenant in [&row.tenant, &ALL_TENANTS] {
        change_use(txn, tenant, |used| used.waiting = used.waiting.saturating_sub(1))?;
    }
    Ok(())
}

/// Stores a fenced erasure with a hold of at most `hold_s`, but no less than the brake's. Only a release ends that.
pub(super) fn shorten_hold(
    txn: &mut Txn<'_>,
    id: &ErasureId,
    row: ErasureRow,
    hold_s: u32,
) -> Result<(), Fault> {
    let mut hold_s = row.hold_s.min(hold_s);
    if let Some(mut held) = braked(txn, &row)? {
        held.own_hold_s = held.own_hold_s.min(hold_s);
        txn.put(BrakedRow::key(&row.tenant, row.number), held.encode());
        hold_s = held.own_hold_s.max(held.brake_hold_s);
    }
    set_hold(txn, id, row, hold_s)
}

fn set_hold(txn: &mut Txn<'_>, id: &ErasureId, mut row: ErasureRow, hold_s: u32) -> Result<(), Fault> {
    if (1..row.hold_s).contains(&hold_s) && Capability::ErasureBrake.is_enabled(txn)? {
        let count = holds_shortened(txn)? + 1;
        txn.put(vec![table::HOLDS_SHORTENED], count.to_be_bytes().to_vec());
    }
    txn.delete(row.in_progress_key(id));
    row.hold_s = hold_s;
    txn.put(row.in_progress_key(id), Vec::new());
    txn.put(ErasureRow::key(id), row.encode());
    Ok(())
}
