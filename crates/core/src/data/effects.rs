//! The effects of a data group's command.

use eunoe_types::{ConversationId, DecodeError, Fault, KeyKind, Seq};

use super::command::Operation;
use super::reply::Reply;
use super::row::MessageRow;
use crate::record::Collection;
use crate::{AppendedRow, Effect, Txn};

/// The most ciphertext that an effect carries. For a larger message, a read of the state costs little in
/// comparison.
const CONTENT_BYTES_MAX: usize = 4_096;

impl AppendedRow {
    /// Decodes the row. Most effects have no consumer, so this is left to those that do.
    pub fn decode(&self) -> Result<MessageRow, DecodeError> {
        MessageRow::decode(&self.encoded)
    }
}

/// Returns the effects of an operation on attributes.
pub(super) fn of_attributes<'a>(
    operation: &'a Operation<'_>,
    reply: &Reply,
) -> impl Iterator<Item = Effect> + use<'a> {
    let mut writes = &[][..];
    if let (Operation::WriteRecords(own), Reply::RecordsWritten) = (operation.without_version(), reply) {
        writes = own;
    }
    let attributes = writes
        .iter()
        .filter(|it| it.name.collection == Collection::Attribute);
    attributes.map(|write| {
        let mut keys = write.sealed.iter().flat_map(|it| it.refs.as_slice());
        let tenant = keys.find(|key| key.kind == KeyKind::Tenant);
        Effect::AttributeChanged(write.name.owner, tenant.map(|key| key.kid))
    })
}

/// The conversations that a command changes, each with the message that is its only change, if one is.
#[derive(Default)]
pub(super) struct Hints(Vec<(ConversationId, Option<Seq>)>);

impl Hints {
    /// Consecutive operations on one conversation give one hint, so that a reader takes them in one read.
    pub(super) fn note(&mut self, conversation: ConversationId, operation: &Operation<'_>, reply: &Reply) {
        if let Some((_, only)) = self.0.last_mut().filter(|(last, _)| *last == conversation) {
            *only = None;
            return;
        }
        let mut only = None;
        if let (Operation::Append(message), Reply::Appended(appended)) = (operation, reply) {
            let bytes: usize = message
                .sections
                .iter()
                .map(|section| section.envelope.len())
                .sum();
            only = (bytes <= CONTENT_BYTES_MAX).then_some(appended.seq);
        }
        self.0.push((conversation, only));
    }

    /// The rows come from the transaction's own writes.
    pub(super) fn into_effects(self, txn: &Txn<'_>) -> Result<Vec<Effect>, Fault> {
        let effect = |(id, only): (ConversationId, Option<Seq>)| {
            if let Some(seq) = only
                && let Some(encoded) = txn.get(&MessageRow::key(&id, seq))?
            {
                return Ok(Effect::MessageAppended(id, AppendedRow { seq, encoded }));
            }
            Ok(Effect::ConversationChanged(id))
        };
        self.0.into_iter().map(effect).collect()
    }
}
