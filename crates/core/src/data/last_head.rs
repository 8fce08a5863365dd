//! Write-back cache for the conversation head that consecutive appends in a command update.

use eunoe_types::{ConversationId, Fault};

use super::query::head;
use super::row::HeadRow;
use crate::Txn;

/// The head of the conversation that received the last message. Most messages in a command follow another one
/// in the same conversation, so the head is written only when something else may read it.
#[derive(Default)]
pub(super) struct LastHead(Option<(ConversationId, HeadRow)>);

impl LastHead {
    /// Returns a conversation's head, including all appends so far.
    pub(super) fn read(&mut self, txn: &mut Txn<'_>, id: &ConversationId) -> Result<Option<HeadRow>, Fault> {
        if let Some(row) = self.of(id) {
            return Ok(Some(row.clone()));
        }
        self.write(txn);
        head(txn, id)
    }

    /// Returns the cached head, if it is this conversation's.
    pub(super) fn of(&self, id: &ConversationId) -> Option<&HeadRow> {
        self.0.as_ref().filter(|(last, _)| last == id).map(|(_, row)| row)
    }

    /// Caches the updated head of the conversation that was read last.
    pub(super) fn keep(&mut self, id: ConversationId, row: HeadRow) {
        self.0 = Some((id, row));
    }

    /// Writes the cached head. Called before any operation other than an append, and at the end of the
    /// command.
    pub(super) fn write(&mut self, txn: &mut Txn<'_>) {
        if let Some((id, row)) = self.0.take() {
            txn.put(HeadRow::key(&id), row.encode());
        }
    }
}
