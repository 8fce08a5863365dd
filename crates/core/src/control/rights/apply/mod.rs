//! Applies commands for records and legal holds.

pub(in crate::control) mod erased;
mod holds;
mod records;

use eunoe_types::{Fault, LogPosition};

use super::command::{RightsAction, RightsCommand};
use crate::control::erasure::lookup::is_in_use;
use crate::control::reply::{Answer, Rejection};
use crate::{Capability, Txn};

pub(in crate::control) fn apply(
    txn: &mut Txn<'_>,
    at: LogPosition,
    command: &RightsCommand,
) -> Result<Answer, Fault> {
    if !Capability::Records.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if !is_in_use(txn, command.tenant)? {
        return records::write_under_fence(txn, at, command);
    }
    match &command.action {
        RightsAction::Write(batch) => records::write(txn, at, command, batch),
        RightsAction::PlaceHold { id, hold, writes } => holds::place(txn, at, command, id, hold, writes),
        RightsAction::Pin { id, are_people, keys } => holds::pin(txn, command, id, keys, *are_people),
        RightsAction::ReleaseHold(id) => holds::release(txn, command, id),
        RightsAction::ConfirmRestore => records::confirm_restore(txn, command),
        RightsAction::MarkErased(keys) => erased::mark(txn, &command.tenant, keys),
    }
}
