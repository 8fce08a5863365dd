//! Counts decisions, and records which of them are saved.

use eunoe_types::{Fault, LogPosition, TimeMs};

use crate::Txn;
use crate::control::backup::archive::{ArchiveRow, RecordArchive, has_archive};
use crate::control::command::Command;
use crate::control::erasure::brake::BrakeCommand;
use crate::control::membership::revocation::RevocationCommand;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::rights::command::RightsAction;
use crate::record::Collection;

/// Returns the time of a command that a restore must not undo.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the others take no access away, or repeat themselves"
)]
fn time_of_decision(command: &Command<'_>) -> Option<TimeMs> {
    match command {
        Command::RequestErasure(request)
        | Command::Brake(BrakeCommand::Request(request, _) | BrakeCommand::RequestFor(request, _)) => {
            Some(request.time)
        }
        Command::CancelErasure(cancellation) => Some(cancellation.time),
        // The shares of the root before it may be destroyed, and the archive then needs those of this one.
        Command::SwitchEpoch(switch) => Some(switch.time),
        Command::Revocation(RevocationCommand::Key { time, .. }) => Some(*time),
        Command::Revocation(RevocationCommand::Tokens(_, revoked)) => Some(revoked.time),
        Command::Rights(rights) => {
            let is_decision = match &rights.action {
                RightsAction::Write(batch) => {
                    let mut collections = batch.writes.iter().map(|it| it.name.collection);
                    batch.is_binding || collections.any(|it| it == Collection::Journal)
                }
                RightsAction::PlaceHold { .. }
                | RightsAction::ReleaseHold(_)
                | RightsAction::ConfirmRestore => true,
                RightsAction::Pin { .. } | RightsAction::MarkErased(_) => false,
            };
            is_decision.then_some(rights.time)
        }
        _ => None,
    }
}

/// Counts a command that was accepted, if it is a decision.
pub(crate) fn count(txn: &mut Txn<'_>, command: &Command<'_>) -> Result<(), Fault> {
    let Some(time) = time_of_decision(command) else {
        return Ok(());
    };
    if has_archive(txn)? {
        let mut row = ArchiveRow::read(txn)?;
        if row.unsaved() == 0 {
            row.unsaved_since = time;
        }
        row.decisions += 1;
        txn.put(ArchiveRow::key(), row.encode());
    }
    Ok(())
}

pub(crate) fn record(txn: &mut Txn<'_>, at: LogPosition, new: &RecordArchive) -> Result<Answer, Fault> {
    if !has_archive(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    let row = ArchiveRow::read(txn)?;
    // A former leader's record may arrive late.
    if (row.saved_index + 1..at.index).contains(&new.index) {
        let row = ArchiveRow {
            saved_decisions: new.decisions.clamp(row.saved_decisions, row.decisions),
            saved_index: new.index,
            unsaved_since: new.time,
            ..row
        };
        txn.put(ArchiveRow::key(), row.encode());
    }
    Ok(Ok(Reply::Done))
}
