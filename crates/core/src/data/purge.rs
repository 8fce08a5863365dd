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
use super::key_set_use::LaterUse;
use super::purge_row::{ClosedConversation, Place, PurgeRow, dead_key};
use super::query::head;
use super::reply::{Rejection, Reply};
use super::row::{
    ConversationRow, ConversationState, HeadRow, KeySetRow, MessageRow, ParticipantRow, SubjectRow,
};
use crate::{Txn, table};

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
pub(super) fn is_dead(txn: &Txn<'_>, kid: &Kid) -> Result<bool, Fault> {
    txn.contains(&dead_key(kid))
}

/// Removes the ciphertext of these keys, skipping those that are already fully purged.
pub(super) fn purge(txn: &mut Txn<'_>, dead: &Purge) -> Result<Answer, Fault> {
    let before = txn
        .decoded(&PurgeRow::key(), PurgeRow::decode)?
        .unwrap_or_default();
    let mut row = before.clone();
    let Some(known) = (row.done + 1).checked_sub(dead.first) else {
        return Ok(Err(Rejection::OutOfOrder));
    };
    let mut budget = Budget {
        rows: limits::PURGE_ROWS_MAX,
        bytes: limits::PURGE_BYTES_MAX,
    };
    let left = dead
        .keys
        .iter()
        .skip(usize::try_from(known).unwrap_or(usize::MAX));
    for kid in left {
        txn.put(dead_key(kid), Vec::new());
        budget.take(0);
        if !purge_key(txn, kid, &mut row, &mut budget)? {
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

/// Purges each conversation that has ciphertext of a key. Returns whether all are done.
fn purge_key(txn: &mut Txn<'_>, kid: &Kid, row: &mut PurgeRow, budget: &mut Budget) -> Result<bool, Fault> {
    loop {
        let own = ConversationId(kid.0);
        let conversation = match (&row.place, row.own_done) {
            (Some(place), _) => place.conversation,
            (None, false) if txn.contains(&ConversationRow::key(&own))? => own,
            (None, _) => {
                row.own_done = true;
                match next_of(txn, kid)? {
                    Some(conversation) => conversation,
                    None => return Ok(true),
                }
            }
        };
        if budget.is_spent() {
            return Ok(false);
        }
        let place = row.place.get_or_insert_with(|| Place::begin(conversation));
        if !purge_conversation(txn, kid, place, budget)? {
            return Ok(false);
        }
        row.place = None;
        row.own_done |= conversation == own;
        // The index entry from the key to the conversation marks that ciphertext remains.
        txn.delete(SubjectRow::key(kid, &conversation));
    }
}

fn next_of(txn: &Txn<'_>, kid: &Kid) -> Result<Option<ConversationId>, Fault> {
    let prefix = table::key(table::SUBJECT, &[kid.as_bytes()]);
    let next = txn.scan_prefix(&prefix, None, 1)?.pop();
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
    place: &mut Place,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let Some(mut head) = head(txn, &place.conversation)? else {
        return Err(Fault::broken("a key refers to a conversation without a head"));
    };
    if place.set == 0 {
        empty_names(txn, kid, &place.conversation, &head)?;
    }
    if !mark_sets(txn, kid, place, &mut head, budget)? {
        return Ok(false);
    }
    empty_messages(txn, place, budget)
}

/// Empties the title, external reference and participant references encrypted under the key. There are few of
/// them.
fn empty_names(txn: &mut Txn<'_>, kid: &Kid, id: &ConversationId, head: &HeadRow) -> Result<(), Fault> {
    let is_own = id.kid() == *kid;
    let key = ConversationRow::key(id);
    let row = txn.decoded(&key, ConversationRow::decode)?;
    let mut row = row.ok_or_else(|| Fault::broken("a head has no conversation"))?;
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
    place: &mut Place,
    head: &mut HeadRow,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let id = place.conversation;
    while place.set < head.key_sets {
        if budget.is_spent() {
            return Ok(false);
        }
        budget.take(0);
        let mut set = key_set(txn, &id, place.set)?;
        let is_of_key = set.refs.contains(*kid);
        if is_of_key && !set.dead {
            set.dead = true;
            txn.put(KeySetRow::key(&id, place.set), set.encode());
            head.usable.dead_before = head.usable.dead_before.max(place.set + 1);
            txn.put(HeadRow::key(&id), head.encode());
            let last = last_use(txn, &id, place.set, head)?;
            place.messages = (place.messages.0.min(set.first), place.messages.1.max(last));
        }
        if is_of_key && !empty_later_uses(txn, &id, place.set, budget)? {
            return Ok(false);
        }
        place.set += 1;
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
    let (mut low, mut high) = (number + 1, head.key_sets);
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
fn empty_later_uses(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    number: u32,
    budget: &mut Budget,
) -> Result<bool, Fault> {
    let mut dead = DeadSets::of(*id);
    let prefix = LaterUse::prefix(id, number);
    while let Some((key, _)) = txn.scan_prefix(&prefix, None, 1)?.pop() {
        if budget.is_spent() {
            return Ok(false);
        }
        match LaterUse::read(&key)?.2 {
            LaterUse::Edit(seq) => budget.take(empty_place(txn, seq, &mut dead)?),
            LaterUse::Attachment(attachment) => {
                if !empty_chunks(txn, id, &attachment, budget)? {
                    return Ok(false);
                }
            }
        }
        txn.delete(key);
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
fn empty_messages(txn: &mut Txn<'_>, place: &mut Place, budget: &mut Budget) -> Result<bool, Fault> {
    let mut dead = DeadSets::of(place.conversation);
    while place.messages.0 <= place.messages.1 {
        if budget.is_spent() {
            return Ok(false);
        }
        budget.take(empty_place(txn, place.messages.0, &mut dead)?);
        place.messages.0 = Seq(place.messages.0.0 + 1);
    }
    Ok(true)
}

/// Cache of which key sets of a conversation are erased.
struct DeadSets {
    conversation: ConversationId,
    known: BTreeMap<u32, bool>,
}

impl DeadSets {
    fn of(conversation: ConversationId) -> Self {
        Self {
            conversation,
            known: BTreeMap::new(),
        }
    }

    fn contain(&mut self, txn: &Txn<'_>, number: u32) -> Result<bool, Fault> {
        if let Some(is_dead) = self.known.get(&number) {
            return Ok(*is_dead);
        }
        let is_dead = key_set(txn, &self.conversation, number)?.dead;
        self.known.insert(number, is_dead);
        Ok(is_dead)
    }
}

/// Empties the sections of a message that use erased sets, edited or not. Returns the number of bytes read.
fn empty_place(txn: &mut Txn<'_>, seq: Seq, dead: &mut DeadSets) -> Result<usize, Fault> {
    let key = MessageRow::key(&dead.conversation, seq);
    let bytes = txn.get(&key)?;
    let bytes = bytes.ok_or_else(|| Fault::broken("a conversation has a gap in its messages"))?;
    let mut row = MessageRow::decode(&bytes)?;
    let mut changed = false;
    for section in &mut row.sections {
        if !section.envelope.is_empty() && dead.contain(txn, section.key_set)? {
            section.envelope = Vec::new();
            changed = true;
        }
    }
    if changed {
        txn.put(key, row.to_bytes());
    }
    Ok(bytes.len())
}
