//! Purging: removes the ciphertext of erased keys in bounded steps and keeps the message positions
//! (docs/design/erasure.md, rule R13). An erasure does not depend on it, because the ciphertext is already
//! unreadable without the keys.
//!
//! An erased key first gets a row that rejects any later write encrypted under it, so its ciphertext can only
//! shrink. The key sets that contain it are then marked, and everything encrypted under those sets is
//! emptied. The position within a conversation is stored, so an operation can stop anywhere and the next one
//! resumes there.

use std::collections::BTreeMap;

use eunoe_types::{AttachmentId, ConversationId, Fault, Kid, Seq, limits};

use super::apply::Answer;
use super::attachment::{AttachmentRow, ChunkRow};
use super::command::Purge;
use super::desk::row::DeskRow;
use super::key_set_use::OutOfOrderUse;
use super::purge_row::{ClosedConversation, PurgeCursor, PurgeRow, erased_marker_key};
use super::query::head;
use super::reply::{Rejection, Reply};
use super::row::{
    ConversationRow, ConversationState, HeadRow, KeySetRow, MessageRow, ParticipantRow, SubjectRow,
};
use crate::{Txn, record, table};

/// How much an operation may still read.
struct Budget {
    rows: usize,
    bytes: usize,
}

impl Budget {
    /// Charges one row of this size.
    fn take(&mut self, bytes: usize) {
        self.rows = self.rows.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(bytes);
    }

    fn is_spent(&self) -> bool {
        self.rows == 0 || self.bytes == 0
    }
}

/// Whether this group knows the key to be erased.
pub(super) fn is_erased(txn: &Txn<'_>, kid: &Kid) -> Result<bool, Fault> {
    txn.contains(&erased_marker_key(kid))
}

/// Removes the ciphertext of these keys, skipping those that are already fully purged. `purged` gets the
/// conversations that a key no longer leads to.
pub(super) fn purge(
    txn: &mut Txn<'_>,
    request: &Purge,
    purged: &mut Vec<ConversationId>,
) -> Result<Answer, Fault> {
    let before = txn
        .decoded(&PurgeRow::key(), PurgeRow::decode)?
        .unwrap_or_default();
    let mut row = before.clone();
    let Some(known) = (row.done + 1).checked_sub(request.first) else {
        return Ok(Err(Rejection::OutOfOrder));
    };
    let mut budget = Budget {
        rows: limits::PURGE_ROWS_MAX,
        bytes: limits::PURGE_BYTES_MAX,
    };
    let left = request
        .keys
        .iter()
        .skip(usize::try_from(known).unwrap_or(usize::MAX));
    for kid in left {
        txn.put(erased_marker_key(kid), Vec::new());
        budget.take(0);
        if !purge_records(txn, kid, &mut budget)? || !purge_key(txn, kid, &mut row, &mut budget, purged)? {
            break;
        }
        row = PurgeRow {
            done: row.done + 1,
            ..PurgeRow::default()
        };
    }
    if row != before {
        txn.put(PurgeRow::key(), row.encode());
    }
    Ok(Ok(Reply::Purged { done: row.done }))
}

/// Deletes the records that are encrypted under a key. Returns whether all are gone.
fn purge_records(txn: &mut Txn<'_>, kid: &Kid, budget: &mut Budget) -> Result<bool, Fault> {
    // Look for at least one, so that a key without records is done even if the budget is spent.
    let rows_max = budget.rows.max(1);
    let deleted = record::apply::delete_under_key(txn, kid, rows_max)?;
    budget.rows = budget.rows.saturating_sub(deleted);
    Ok(deleted < rows_max)
}

/// Purges each conversation that has ciphertext of a key. Returns whether all are done.
fn purge_key(
    txn: &mut Txn<'_>,
    kid: &Kid,
    row: &mut PurgeRow,
    budget: &mut Budget,
    purged: &mut Vec<ConversationId>,
) -> Result<bool, Fault> {
    // The others are purged in order, and an erased key gets no more. Seeking from the start would pass the deleted
    // rows again.
    let own = ConversationId(kid.0);
    let mut after = None;
    loop {
        let conversation = match (&row.cursor, row.own_done) {
            (Some(cursor), _) => cursor.conversation,
            (None, false) if txn.contains(&ConversationRow::key(&own))? => own,
            (None, _) => {
                row.own_done = true;
                match next_conversation(txn, kid, after)? {
                    Some(conversation) => conversation,
                    None => return Ok(true),
                }
            }
        };
        if budget.is_spent() {
            return Ok(false);
        }
        let cursor = row.cursor.get_or_insert_with(|| PurgeCursor::start(conversation));
        if !purge_conversation(txn, kid, cursor, budget)? {
            return Ok(false);
        }
        row.cursor = None;
        after = row.own_done.then_some(conversation);
        row.own_done |= conversation == own;
        // The index entry from the key to the conversation marks that ciphertext remains.
        txn.delete(SubjectRow::key(kid, &conversation));
        purged.push(conversation);
    }
}

fn next_conversation(
    txn: &Txn<'_>,
    kid: &Kid,
    after: Option<ConversationId>,
) -> Result<Option<ConversationId>, Fault> {
    let prefix = table::key(table::SUBJECT, &[kid.as_bytes()]);
    let after = after.map(|id| SubjectRow::key(kid, &id));
    let next = txn.scan_prefix(&prefix, after.as_deref(), 1)?.pop();
    let id = next.map(|(key, _)| key.last_chunk::<16>().map(|tail| ConversationId(*tail)));
    match id {
        Some(None) => Err(Fault::broken("the key of a subject row is truncated")),
        found => Ok(found.flatten()),
    }
}

/// Removes a key's ciphertext from one conversation. Returns whether all of it is gone.
fn purge_conversation(
    txn: &mut Txn<'_>,
    kid: &Kid,
    cursor: &mut PurgeCursor,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let Some(mut head) = head(txn, &cursor.conversation)? else {
        return Err(Fault::broken("a key refers to a conversation without a head"));
    };
    if DeskRow::read(txn, &cursor.conversation)?.placeholders.is_some() {
        budget.take(0);
        return Ok(true);
    }
    if cursor.set == 0 {
        empty_names(txn, kid, &cursor.conversation, &head)?;
    }
    if !mark_sets(txn, kid, cursor, &mut head, budget)? {
        return Ok(false);
    }
    empty_messages(txn, cursor, budget)
}

/// Empties the title, external reference and participant references encrypted under the key. There are few of
/// them.
fn empty_names(txn: &mut Txn<'_>, kid: &Kid, id: &ConversationId, head: &HeadRow) -> Result<(), Fault> {
    let is_own = id.kid() == *kid;
    let key = ConversationRow::key(id);
    let row = txn.decoded(&key, ConversationRow::decode)?;
    let mut row = row.ok_or_else(|| Fault::broken("a head has no conversation"))?;
    if is_own {
        super::desk::index::remove(txn, id)?;
    }
    if is_own && let ConversationState::Closed(time) = head.state {
        let closed = ClosedConversation {
            tenant: row.tenant,
            retention: row.retention,
            time,
            id: *id,
        };
        txn.delete(closed.key());
    }
    if (is_own || row.principal == *kid) && !row.sealed.is_empty() {
        row.sealed.clear();
        txn.put(key, row.encode());
    }
    let numbers = if is_own {
        0..head.participants
    } else {
        let index = txn.decoded(&SubjectRow::key(kid, id), SubjectRow::decode)?;
        let number = index.and_then(|index| index.participant);
        number.map_or(0..0, |number| number..number + 1)
    };
    for number in numbers {
        let key = ParticipantRow::key(id, number);
        let row = txn.decoded(&key, ParticipantRow::decode)?;
        let row = row.ok_or_else(|| Fault::broken("a participant is missing"))?;
        if !row.sealed.is_empty() {
            txn.put(key, ParticipantRow::encode(&row.kid, row.kind, &[]));
        }
    }
    Ok(())
}

/// Marks the key sets that contain the key, empties their edits and attachments, and determines the range of
/// their messages. Returns whether all sets are done.
fn mark_sets(
    txn: &mut Txn<'_>,
    kid: &Kid,
    cursor: &mut PurgeCursor,
    head: &mut HeadRow,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let id = cursor.conversation;
    while cursor.set < head.key_sets {
        if budget.is_spent() {
            return Ok(false);
        }
        budget.take(0);
        let mut set = key_set(txn, &id, cursor.set)?;
        let contains_key = set.refs.contains(*kid);
        if contains_key && !set.erased {
            set.erased = true;
            txn.put(KeySetRow::key(&id, cursor.set), set.encode());
            head.usable.erased_before = head.usable.erased_before.max(cursor.set + 1);
            txn.put(HeadRow::key(&id), head.encode());
            let last = last_use(txn, &id, cursor.set, head)?;
            cursor.messages = (cursor.messages.0.min(set.first), cursor.messages.1.max(last));
        }
        if contains_key && !empty_out_of_order_uses(txn, &id, cursor.set, budget)? {
            return Ok(false);
        }
        cursor.set += 1;
    }
    Ok(true)
}

fn key_set(txn: &Txn<'_>, id: &ConversationId, number: u32) -> Result<KeySetRow, Fault> {
    let row = txn.decoded(&KeySetRow::key(id, number), KeySetRow::decode)?;
    row.ok_or_else(|| Fault::broken("a key set is missing"))
}

/// Returns the last message that may use a set: the one that came with the first key set added after this set
/// stopped being usable.
fn last_use(txn: &Txn<'_>, id: &ConversationId, number: u32, head: &HeadRow) -> Result<Seq, Fault> {
    let mut low = number + 1;
    let mut high = head.key_sets;
    while low < high {
        let middle = low + (high - low) / 2;
        if key_set(txn, id, middle)?.usable_from > number {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    match low < head.key_sets {
        // An edit or attachment may have added that set, with no message since.
        true => Ok(key_set(txn, id, low)?.first.min(head.last_seq)),
        false => Ok(head.last_seq),
    }
}

/// Empties the edits and attachments encrypted under an erased set. Returns whether all are done.
fn empty_out_of_order_uses(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    number: u32,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let mut erased_sets = ErasedSets::of(*id);
    let prefix = OutOfOrderUse::prefix(id, number);
    let mut after = None;
    while let Some((key, _)) = txn.scan_prefix(&prefix, after.as_deref(), 1)?.pop() {
        if budget.is_spent() {
            return Ok(false);
        }
        match OutOfOrderUse::read(&key)?.2 {
            OutOfOrderUse::Edit(seq) => budget.take(empty_message(txn, seq, &mut erased_sets)?),
            OutOfOrderUse::Attachment(attachment) => {
                if !empty_chunks(txn, id, &attachment, budget)? {
                    return Ok(false);
                }
            }
        }
        txn.delete(key.clone());
        after = Some(key);
    }
    Ok(true)
}

/// Empties the chunks of an attachment and returns whether all are empty. Their rows stay, so that a retried
/// upload cannot restore them.
fn empty_chunks(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    attachment: &AttachmentId,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let row = txn.decoded(&AttachmentRow::key(id, attachment), AttachmentRow::decode)?;
    let row = row.ok_or_else(|| Fault::broken("a key set refers to a missing attachment"))?;
    for number in 0..row.chunks {
        if budget.is_spent() {
            return Ok(false);
        }
        let key = ChunkRow::key(id, attachment, number);
        let chunk = txn.decoded(&key, ChunkRow::decode)?;
        let chunk = chunk.ok_or_else(|| Fault::broken("a chunk of an attachment is missing"))?;
        // Chunks that an earlier operation emptied are nearly free to read. Charging for them could stop this
        // operation from making progress.
        if !chunk.envelope.is_empty() {
            txn.put(key, ChunkRow::encode(chunk.key_set, &[]));
            budget.take(chunk.envelope.len());
        }
    }
    Ok(true)
}

/// Empties the message sections encrypted under erased sets. Returns whether all are done.
fn empty_messages(txn: &mut Txn<'_>, cursor: &mut PurgeCursor, budget: &mut Budget) -> Result<bool, Fault> {
    let mut erased_sets = ErasedSets::of(cursor.conversation);
    while cursor.messages.0 <= cursor.messages.1 {
        if budget.is_spent() {
            return Ok(false);
        }
        budget.take(empty_message(txn, cursor.messages.0, &mut erased_sets)?);
        cursor.messages.0 = Seq(cursor.messages.0.0 + 1);
    }
    Ok(true)
}

/// Cache of which key sets of a conversation are erased.
struct ErasedSets {
    conversation: ConversationId,
    known: BTreeMap<u32, bool>,
}

impl ErasedSets {
    fn of(conversation: ConversationId) -> Self {
        Self {
            conversation,
            known: BTreeMap::new(),
        }
    }

    fn contains(&mut self, txn: &Txn<'_>, number: u32) -> Result<bool, Fault> {
        if let Some(is_erased) = self.known.get(&number) {
            return Ok(*is_erased);
        }
        let is_erased = key_set(txn, &self.conversation, number)?.erased;
        self.known.insert(number, is_erased);
        Ok(is_erased)
    }
}

/// Empties the sections of a message that use erased sets, edited or not. Returns the number of bytes read.
fn empty_message(txn: &mut Txn<'_>, seq: Seq, erased_sets: &mut ErasedSets) -> Result<usize, Fault> {
    let key = MessageRow::key(&erased_sets.conversation, seq);
    let bytes = txn.get(&key)?;
    let bytes = bytes.ok_or_else(|| Fault::broken("a conversation has a gap in its messages"))?;
    let mut row = MessageRow::decode(&bytes)?;
    let mut changed = false;
    for section in &mut row.sections {
        if !section.envelope.is_empty() && erased_sets.contains(txn, section.key_set)? {
            section.envelope = Vec::new();
            changed = true;
        }
    }
    if changed {
        txn.put(key, row.to_bytes());
    }
    Ok(bytes.len())
}
