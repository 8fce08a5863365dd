//! Applies writes of records, adoptions and the confirmation of a restore.

use crate::control::visibility;
use eunoe_types::{Fault, Kid, LogPosition};

use super::holds;
use crate::control::erasure::apply::deferral;
use crate::control::erasure::lookup::is_in_use;
use crate::control::erasure::row::child_key;
use crate::control::query::{epoch, key_state};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::rights::adoption::{ADOPTED, ADOPTERS_MAX, adopter_key, adopters};
use crate::control::rights::command::{RightsAction, RightsCommand, WriteRecords};
use crate::control::rights::hold::is_pinned;
use crate::control::rights::tenant::{RightsRow, incarnation, rights};
use crate::control::rights::{changes, logged};
use crate::control::row::KeyState;
use crate::record::apply::{self, Verdict};
use crate::record::{Collection, RecordWrite, Written};
use crate::{Capability, Txn, table};

pub(super) fn write(
    txn: &mut Txn<'_>,
    at: LogPosition,
    command: &RightsCommand,
    batch: &WriteRecords,
) -> Result<Answer, Fault> {
    let verdict = apply::check(txn, &batch.writes, |kid| is_in_use(txn, *kid))?;
    if let Some(answer) = write_batch(txn, at, command, batch, verdict)? {
        return Ok(answer);
    }
    for (adopter, dependent) in &batch.adoptions {
        adopt(txn, adopter, dependent)?;
    }
    logged::append(txn, &batch.logged)?;
    if batch.is_binding {
        note_binding(txn, command)?;
    }
    Ok(Ok(Reply::Done))
}

/// Applies a command of a tenant that is not in use. While its erasure may be cancelled, it takes the jobs and the
/// deferrals that must follow a cancellation, and the settings that withhold a person's data until then.
pub(super) fn write_under_fence(
    txn: &mut Txn<'_>,
    at: LogPosition,
    command: &RightsCommand,
) -> Result<Answer, Fault> {
    let RightsAction::Write(batch) = &command.action else {
        return Ok(Err(Rejection::KeyErased));
    };
    let tenant = key_state(txn, &command.tenant)?;
    let takes_settings = Capability::Deferrals.is_enabled(txn)?;
    let is_taken = |write: &RecordWrite| {
        write.name.collection == Collection::Job
            || (write.name.collection == Collection::Settings && takes_settings)
    };
    let is_allowed = tenant.is_some_and(|key| matches!(key.state, KeyState::Fenced { .. }))
        && Capability::JobsUnderFence.is_enabled(txn)?
        && (!batch.writes.is_empty() || batch.deferral.is_some())
        && batch.adoptions.is_empty()
        && batch.logged.is_empty()
        && batch.writes.iter().all(is_taken);
    if !is_allowed {
        return Ok(Err(Rejection::KeyErased));
    }
    let verdict = apply::check(txn, &batch.writes, |kid| Ok(*kid == command.tenant))?;
    if let Some(answer) = write_batch(txn, at, command, batch, verdict)? {
        return Ok(answer);
    }
    if batch.is_binding {
        note_binding(txn, command)?;
    }
    Ok(Ok(Reply::Done))
}

/// Applies a batch's step and its writes, or neither. If it changes nothing, returns the command's answer.
fn write_batch(
    txn: &mut Txn<'_>,
    at: LogPosition,
    command: &RightsCommand,
    batch: &WriteRecords,
    verdict: Verdict,
) -> Result<Option<Answer>, Fault> {
    if let (Verdict::Valid(_), Some(step)) = (&verdict, &batch.deferral)
        && let Err(rejection) = deferral::apply(txn, at, step, command.time)?
    {
        return Ok(Some(Err(rejection)));
    }
    write_checked(txn, at, &batch.writes, verdict)
}

/// Writes records. If it changes nothing, returns the command's answer.
pub(super) fn write_all(
    txn: &mut Txn<'_>,
    at: LogPosition,
    writes: &[RecordWrite],
) -> Result<Option<Answer>, Fault> {
    let verdict = apply::check(txn, writes, |kid| is_in_use(txn, *kid))?;
    write_checked(txn, at, writes, verdict)
}

fn write_checked(
    txn: &mut Txn<'_>,
    at: LogPosition,
    writes: &[RecordWrite],
    verdict: Verdict,
) -> Result<Option<Answer>, Fault> {
    let absent = match verdict {
        Verdict::Valid(absent) => absent,
        Verdict::Applied => return Ok(Some(Ok(Reply::Done))),
        Verdict::Conflict => return Ok(Some(Err(Rejection::RecordConflict))),
        Verdict::KeyErased => return Ok(Some(Err(Rejection::KeyErased))),
    };
    let written = Written {
        index: at.index,
        epoch: current_epoch(txn)?,
    };
    apply::write(txn, writes, absent, written)?;
    for write in writes.iter().filter(|write| write.name.collection.is_cached()) {
        changes::note(txn, &write.name.owner)?;
    }
    for write in writes {
        visibility::note_record(txn, at, write.name.collection, &write.name.owner)?;
    }
    Ok(None)
}

/// Lists a dependent under its adopter, unless one of them is being erased or it is listed already.
fn adopt(txn: &mut Txn<'_>, adopter: &Kid, dependent: &Kid) -> Result<(), Fault> {
    let is_possible = adopter != dependent
        && is_in_use(txn, *adopter)?
        && is_in_use(txn, *dependent)?
        && !(is_pinned(txn, dependent)? && holds::awaits_fence(txn, *adopter)?)
        && !txn.contains(&child_key(adopter, dependent))?
        && adopters(txn, dependent)?.len() < ADOPTERS_MAX;
    if is_possible {
        txn.put(child_key(adopter, dependent), ADOPTED.to_vec());
        txn.put(adopter_key(dependent, adopter), Vec::new());
        holds::pin_adopter(txn, adopter, dependent)?;
    }
    Ok(())
}

/// Records a write that a restore must not lose unnoticed, and returns the tenant's row.
pub(super) fn note_binding(txn: &mut Txn<'_>, command: &RightsCommand) -> Result<RightsRow, Fault> {
    let current = incarnation(txn)?;
    let stored = rights(txn, &command.tenant)?;
    let mut row = stored.unwrap_or(RightsRow {
        confirmed: current,
        last_change: command.time,
        releases: 0,
    });
    if row.confirmed == current {
        row.last_change = command.time;
    }
    if stored.is_none() {
        changes::note(txn, &command.tenant)?;
    }
    txn.put(RightsRow::key(&command.tenant), row.encode());
    let epoch = current_epoch(txn)?;
    txn.put(vec![table::UNSAVED], epoch.to_be_bytes().to_vec());
    Ok(row)
}

pub(super) fn confirm_restore(txn: &mut Txn<'_>, command: &RightsCommand) -> Result<Answer, Fault> {
    if let Some(mut row) = rights(txn, &command.tenant)? {
        row.confirmed = incarnation(txn)?;
        txn.put(RightsRow::key(&command.tenant), row.encode());
        changes::note(txn, &command.tenant)?;
        note_binding(txn, command)?;
    }
    Ok(Ok(Reply::Done))
}

fn current_epoch(txn: &Txn<'_>) -> Result<u64, Fault> {
    Ok(epoch(txn)?.map_or(0, |row| row.epoch))
}
