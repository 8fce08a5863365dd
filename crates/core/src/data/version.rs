//! Changes that depend on a conversation's version. A proposal can be delayed or applied twice, and must then not undo
//! a reopening, or remove content under a legal hold that was placed meanwhile.

use eunoe_types::{ConversationId, Fault};

use super::apply::{Answer, close};
use super::command::Operation;
use super::desk::row::DeskRow;
use super::query::head;
use super::reply::{Rejection, Reply};
use super::{desk, purge, revise};
use crate::Txn;

impl Operation<'_> {
    /// Returns the operation inside an [`AtVersion`](Self::AtVersion), or else this one.
    pub fn without_version(&self) -> &Self {
        if let Self::AtVersion(_, inner) = self {
            inner
        } else {
            self
        }
    }
}

pub(super) fn apply_at(txn: &mut Txn<'_>, version: u64, operation: &Operation<'_>) -> Result<Answer, Fault> {
    let id = operation.conversation().ok_or_else(unversioned)?;
    if DeskRow::read(txn, &id)?.version == version {
        return change(txn, operation);
    }
    // A copy of an operation that has taken effect gets its own reply.
    let mut trial = Txn::new(&*txn);
    let answer = change(&mut trial, operation)?;
    let is_unchanged = trial.into_changes().is_empty();
    Ok(if is_unchanged {
        answer
    } else {
        Err(Rejection::RecordConflict)
    })
}

fn change(txn: &mut Txn<'_>, operation: &Operation<'_>) -> Result<Answer, Fault> {
    match operation {
        Operation::Close { conversation, time } => close(txn, conversation, *time),
        Operation::Edit(edit) => revise::edit(txn, edit, false),
        Operation::Rectify(edit) => revise::edit(txn, edit, true),
        Operation::Redact(redact) => revise::redact(txn, redact),
        Operation::Desk(conversation, action) => desk::apply::change(txn, conversation, action),
        Operation::Create(_)
        | Operation::CreateWithShortIds(_)
        | Operation::Append(_)
        | Operation::AppendWith(..)
        | Operation::Batch(_)
        | Operation::Purge(_)
        | Operation::ListedPurge(_)
        | Operation::StoreChunk(_)
        | Operation::DropUpload(_)
        | Operation::WriteRecords(_)
        | Operation::BuildIndex
        | Operation::StartJournal
        | Operation::DeleteErased(_)
        | Operation::Split(_)
        | Operation::AtVersion(..)
        | Operation::RaiseVersion(_) => Err(unversioned()),
    }
}

fn unversioned() -> Fault {
    Fault::broken("a version was decoded for an operation that has none")
}

pub(super) fn raise(txn: &mut Txn<'_>, id: &ConversationId) -> Result<Answer, Fault> {
    if head(txn, id)?.is_some() && !purge::is_erased(txn, &id.kid())? {
        let mut desk = DeskRow::read(txn, id)?;
        desk.version += 1;
        txn.put(DeskRow::key(id), desk.encode());
    }
    Ok(Ok(Reply::Done))
}
