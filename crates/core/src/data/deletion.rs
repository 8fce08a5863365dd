//! Deletes the rows of erased conversations, so that the state does not grow with every message that was ever written
//! (ADR 0065). It follows the purge through the erased keys, with a position of its own.
//!
//! A conversation keeps its own row, its head, its desk row, its participants and its first key set. They decide who may
//! ask for it, and reject late writes. Reads [derive](super::placeholders) the positions of its messages.

use eunoe_types::{ConversationId, Fault, Kid, limits};

use super::apply::Answer;
use super::command::{Operation, Purge};
use super::desk::row::DeskRow;
use super::placeholders::Placeholders;
use super::query::{head, purged};
use super::reply::{Rejection, Reply};
use super::row::{HeadRow, KeySetRow, SubjectRow};
use crate::encoding::{Trailing, row};
use crate::state_view::decoded;
use crate::{StateView, Txn, table};

/// The tables whose rows of a conversation are deleted, in the order of their keys.
const TABLES: [u8; 9] = [
    table::KEY_SET,
    table::MESSAGE,
    table::MESSAGE_ID,
    table::OUT_OF_ORDER_USE,
    table::ATTACHMENT,
    table::UPLOAD,
    table::REVISION,
    table::EDIT,
    table::CHILD,
];
/// The rows that one operation deletes. The purge has emptied them, so they are small.
const ROWS_MAX: usize = 2 * limits::PURGE_ROWS_MAX;

/// Progress of the deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct DeletionRow {
    /// Sequence number of the last erased key that is done.
    done: u64,
    /// The last row that was deleted, if the next key's conversation has more.
    last: Option<Vec<u8>>,
}

row! { DeletionRow { done, last: Trailing } }

impl DeletionRow {
    const KEY: [u8; 1] = [table::DELETION];

    fn read(view: &dyn StateView) -> Result<Self, Fault> {
        Ok(decoded(view, &Self::KEY, Self::decode)?.unwrap_or_default())
    }
}

/// Returns the sequence number of the last erased key whose conversation, if it has one, has lost its rows.
pub fn deleted(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(DeletionRow::read(view)?.done)
}

/// Returns the conversation of a row that would be deleted with it.
pub(super) fn conversation_of(key: &[u8]) -> Option<ConversationId> {
    let (table, rest) = key.split_first()?;
    let id = ConversationId(*rest.first_chunk()?);
    (TABLES.contains(table) && key != KeySetRow::key(&id, 0)).then_some(id)
}

/// Whether a deletion has stopped before this row of the same conversation.
pub(super) fn is_pending(view: &dyn StateView, key: &[u8]) -> Result<bool, Fault> {
    let last = DeletionRow::read(view)?.last;
    Ok(last.is_some_and(|last| conversation_of(&last) == conversation_of(key) && last[..] < *key))
}

/// Whether an operation would read or write rows of a conversation that loses them. Midway, those that are left refer
/// to missing ones.
pub(super) fn refuses(view: &dyn StateView, operation: &Operation<'_>) -> Result<bool, Fault> {
    let id = match operation {
        // It is rejected for its keys, which spares every other message this lookup.
        Operation::Append(message) if !message.sections.is_empty() => return Ok(false),
        Operation::Append(message) | Operation::AppendWith(message, _) => message.conversation,
        Operation::Batch(batch) => batch.conversation,
        Operation::Edit(edit) | Operation::Rectify(edit) => edit.conversation,
        Operation::Redact(redact) => redact.conversation,
        Operation::StoreChunk(chunk) => chunk.conversation,
        Operation::DropUpload(upload) => upload.conversation,
        Operation::AtVersion(_, inner) => return refuses(view, inner),
        Operation::Create(_)
        | Operation::CreateWithShortIds(_)
        | Operation::Close { .. }
        | Operation::Desk(..)
        | Operation::RaiseVersion(_)
        | Operation::WriteRecords(_)
        | Operation::Purge(_)
        | Operation::ListedPurge(_)
        | Operation::DeleteErased(_)
        | Operation::BuildIndex
        | Operation::StartJournal
        | Operation::Split(_) => return Ok(false),
    };
    Ok(DeskRow::read(view, &id)?.placeholders.is_some())
}

/// Deletes the rows of those of these keys that are conversations, as far as the keys are purged.
pub(super) fn delete(txn: &mut Txn<'_>, request: &Purge) -> Result<Answer, Fault> {
    let before = DeletionRow::read(txn)?;
    let mut row = before.clone();
    let Some(known) = (row.done + 1).checked_sub(request.first) else {
        return Ok(Err(Rejection::OutOfOrder));
    };
    let purged = purged(txn)?;
    let mut budget = ROWS_MAX;
    for kid in request
        .keys
        .iter()
        .skip(usize::try_from(known).unwrap_or(usize::MAX))
    {
        if row.done >= purged || budget == 0 {
            break;
        }
        row.last = delete_conversation(txn, kid, row.last.as_deref(), &mut budget)?;
        if row.last.is_some() {
            break;
        }
        row.done += 1;
    }
    if row != before {
        txn.put(DeletionRow::KEY.to_vec(), row.encode());
    }
    Ok(Ok(Reply::Purged { done: row.done }))
}

/// Deletes the rows that follow `after`. Returns the last one if the budget has ended.
fn delete_conversation(
    txn: &mut Txn<'_>,
    kid: &Kid,
    after: Option<&[u8]>,
    budget: &mut usize,
) -> Result<Option<Vec<u8>>, Fault> {
    let id = ConversationId(kid.0);
    let Some(mut head) = head(txn, &id)? else {
        return Ok(None);
    };
    let mut desk = DeskRow::read(txn, &id)?;
    if desk.placeholders.is_none() {
        desk.placeholders = Some(Placeholders::of(&head));
        txn.put(DeskRow::key(&id), desk.encode());
    }
    if head.short_ids.take().is_some() {
        txn.put(HeadRow::key(&id), head.encode());
    }
    let first_key_set = KeySetRow::key(&id, 0);
    let after = after.unwrap_or(&first_key_set);
    for table in TABLES.into_iter().filter(|table| *table >= after[0]) {
        let prefix = table::key(table, &[id.as_bytes()]);
        let after = Some(after).filter(|key| key.starts_with(&prefix));
        for (key, value) in txn.scan_prefix(&prefix, after, *budget)? {
            if table == table::KEY_SET {
                unlist_owners(txn, &id, &KeySetRow::decode(&value)?)?;
            }
            txn.delete(key.clone());
            *budget -= 1;
            if *budget == 0 {
                return Ok(Some(key));
            }
        }
    }
    Ok(None)
}

/// Deletes the rows that lead to the conversation from keys other than its participants', such as those of days.
fn unlist_owners(txn: &mut Txn<'_>, id: &ConversationId, set: &KeySetRow) -> Result<(), Fault> {
    for owner in set.refs.as_slice() {
        let key = SubjectRow::key(&owner.kid, id);
        if txn
            .decoded(&key, SubjectRow::decode)?
            .is_some_and(|row| row.participant.is_none())
        {
            txn.delete(key);
        }
    }
    Ok(())
}
