//! Queries on a data group's state. Every result that can grow is bounded by the caller's limits.

use eunoe_types::{AttachmentId, ConversationId, Fault, Kid, MessageId, RetentionClass, Seq, TimeMs, limits};

use super::attachment::{AttachmentRow, ChunkRow, UploadRow};
use super::message_ids;
use super::purge_row::{ClosedConversation, PurgeRow};
use super::revision_state::{EditRow, RevisionRow};
use super::row::{ConversationRow, HeadRow, KeySetRow, MessageRow, ParticipantRow, SubjectRow};
use crate::state_view::decoded;
use crate::{ScanRange, StateView, table};

/// Returns the immutable part of a conversation.
pub fn conversation(view: &dyn StateView, id: &ConversationId) -> Result<Option<ConversationRow>, Fault> {
    decoded(view, &ConversationRow::key(id), ConversationRow::decode)
}

/// Returns the mutable part of a conversation.
pub fn head(view: &dyn StateView, id: &ConversationId) -> Result<Option<HeadRow>, Fault> {
    decoded(view, &HeadRow::key(id), HeadRow::decode)
}

/// Returns one participant.
pub fn participant(
    view: &dyn StateView,
    id: &ConversationId,
    number: u32,
) -> Result<Option<ParticipantRow>, Fault> {
    decoded(view, &ParticipantRow::key(id, number), ParticipantRow::decode)
}

/// Returns all participants, ordered by number.
pub fn participants(view: &dyn StateView, id: &ConversationId) -> Result<Vec<ParticipantRow>, Fault> {
    let prefix = table::key(table::PARTICIPANT, &[id.as_bytes()]);
    let rows = view.scan(&ScanRange {
        from: &prefix,
        to: &table::after_prefix(&prefix),
        backward: false,
        rows_max: limits::PARTICIPANTS_MAX,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    rows.iter()
        .map(|(_, row)| Ok(ParticipantRow::decode(row)?))
        .collect()
}

/// Returns the participant number of a kid.
pub fn participant_number(
    view: &dyn StateView,
    id: &ConversationId,
    kid: &Kid,
) -> Result<Option<u32>, Fault> {
    let row = decoded(view, &SubjectRow::key(kid, id), SubjectRow::decode)?;
    Ok(row.and_then(|row| row.participant))
}

/// Whether a kid participates in a conversation or owns parts of it.
pub fn involves(view: &dyn StateView, id: &ConversationId, kid: &Kid) -> Result<bool, Fault> {
    Ok(view.get(&SubjectRow::key(kid, id))?.is_some())
}

/// Returns a key set by number.
pub fn key_set(view: &dyn StateView, id: &ConversationId, number: u32) -> Result<Option<KeySetRow>, Fault> {
    decoded(view, &KeySetRow::key(id, number), KeySetRow::decode)
}

/// Returns one message.
pub fn message(view: &dyn StateView, id: &ConversationId, seq: Seq) -> Result<Option<MessageRow>, Fault> {
    decoded(view, &MessageRow::key(id, seq), MessageRow::decode)
}

/// Returns the time of one message. It reads no content, which keeps the answer to a binary search small.
pub(super) fn message_time(
    view: &dyn StateView,
    id: &ConversationId,
    seq: Seq,
) -> Result<Option<TimeMs>, Fault> {
    let start = view.get_start(&MessageRow::key(id, seq), MessageRow::TIME_END)?;
    Ok(start.map(|start| MessageRow::decode_time(&start)).transpose()?)
}

/// Returns the sequence number of a message by id.
pub fn message_seq(
    view: &dyn StateView,
    id: &ConversationId,
    message: &MessageId,
) -> Result<Option<Seq>, Fault> {
    // A damaged head must fail the query.
    let has_short_ids = |head: &[u8]| !HeadRow::decode(head).is_ok_and(|head| head.short_ids.is_none());
    match view.get_new_form(&HeadRow::key(id), has_short_ids)? {
        Some(head) => message_ids::find(view, id, &HeadRow::decode(&head)?, message),
        None => message_ids::find_own_row(view, id, message),
    }
}

/// Returns an applied edit by its request id.
pub fn edit(view: &dyn StateView, id: &ConversationId, edit: &MessageId) -> Result<Option<EditRow>, Fault> {
    decoded(view, &EditRow::key(id, edit), EditRow::decode)
}

/// Returns an attachment's metadata.
pub fn attachment(
    view: &dyn StateView,
    conversation: &ConversationId,
    id: &AttachmentId,
) -> Result<Option<AttachmentRow>, Fault> {
    decoded(view, &AttachmentRow::key(conversation, id), AttachmentRow::decode)
}

/// Returns a chunk of an attachment.
pub fn chunk(
    view: &dyn StateView,
    conversation: &ConversationId,
    id: &AttachmentId,
    number: u32,
) -> Result<Option<ChunkRow>, Fault> {
    decoded(view, &ChunkRow::key(conversation, id, number), ChunkRow::decode)
}

/// Identifies an attachment within a conversation.
pub type AttachmentName = (ConversationId, AttachmentId);

/// Returns unlinked attachments with the times of their latest chunks, starting after `after`.
pub fn uploads(
    view: &dyn StateView,
    after: Option<&AttachmentName>,
    rows_max: usize,
) -> Result<Vec<(AttachmentName, TimeMs)>, Fault> {
    let table = table::key(table::UPLOAD, &[]);
    // Appending a zero byte gives the first key after that of `after`.
    let from = after.map_or_else(
        || table.clone(),
        |(conversation, id)| [&UploadRow::key(conversation, id)[..], &[0]].concat(),
    );
    let rows = view.scan(&ScanRange {
        from: &from,
        to: &table::after_prefix(&table),
        backward: false,
        rows_max,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    let named = |key: &[u8]| {
        let (conversation, id) = key.get(1..)?.split_first_chunk::<16>()?;
        Some((ConversationId(*conversation), AttachmentId(id.try_into().ok()?)))
    };
    let uploads = rows.iter().map(|(key, row)| {
        let name =
            named(key).ok_or_else(|| Fault::broken("the row key of an upload has the wrong length"))?;
        Ok::<_, Fault>((name, UploadRow::decode(row)?.time))
    });
    uploads.collect()
}

/// Returns the messages whose latest revision is after `after`, with their revision numbers, in revision
/// order.
pub fn revised(
    view: &dyn StateView,
    id: &ConversationId,
    after: u64,
    rows_max: usize,
) -> Result<Vec<(u64, Seq)>, Fault> {
    let rows = view.scan(&ScanRange {
        from: &RevisionRow::key(id, after.saturating_add(1)),
        to: &table::after_prefix(&table::key(table::REVISION, &[id.as_bytes()])),
        backward: false,
        rows_max,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    rows.iter()
        .map(|(key, row)| Ok((RevisionRow::revision_of(key)?, RevisionRow::decode(row)?.seq)))
        .collect()
}

/// Returns the messages from `from` to `to` inclusive, in the requested direction. Stops early at
/// `bytes_max`, but always includes the first message.
pub fn messages(
    view: &dyn StateView,
    id: &ConversationId,
    from: Seq,
    to: Seq,
    backward: bool,
    rows_max: usize,
    bytes_max: usize,
) -> Result<Vec<(Seq, MessageRow)>, Fault> {
    let after = MessageRow::key(id, Seq(to.0.saturating_add(1)));
    let read = |first: Seq, backward: bool| {
        let mut page = Vec::new();
        let mut bytes = 0usize;
        let range = ScanRange {
            from: &MessageRow::key(id, first),
            to: &after,
            backward,
            rows_max,
            bytes_max,
        };
        view.visit(&range, &mut |key, row| {
            bytes = bytes.saturating_add(row.len());
            page.push((MessageRow::seq_of(key)?, MessageRow::decode(row)?));
            Ok(())
        })?;
        Ok::<_, Fault>((page, bytes))
    };
    if backward {
        // Sequence numbers have no gaps, so the start of the page is known. Reading forward is cheaper,
        // because RocksDB has to search for each previous row.
        let others = u64::try_from(rows_max).unwrap_or(u64::MAX).saturating_sub(1);
        let (mut page, bytes) = read(Seq(to.0.saturating_sub(others)).max(from), false)?;
        // If the byte limit cuts the page, it must be counted from the newest message, so the page is read
        // again backward.
        if bytes < bytes_max && page.last().is_some_and(|(seq, _)| *seq == to) {
            page.reverse();
            return Ok(page);
        }
    }
    Ok(read(from, backward)?.0)
}

/// Returns the first message at or after `time`, or one past the last message if there is none. Times never
/// decrease in a conversation, so this is a binary search.
pub fn seq_at_time(view: &dyn StateView, id: &ConversationId, time: TimeMs, last: Seq) -> Result<Seq, Fault> {
    let mut low = 1;
    let mut high = last.0.saturating_add(1);
    while low < high {
        let middle = low + (high - low) / 2;
        let found = message_time(view, id, Seq(middle))?
            .ok_or_else(|| Fault::broken("a conversation has a gap in its messages"))?;
        if found < time {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(Seq(low))
}

/// Returns conversations with their last sequence numbers, ordered by id and starting after `after`.
pub fn conversation_heads(
    view: &dyn StateView,
    after: Option<&ConversationId>,
    rows_max: usize,
) -> Result<Vec<(ConversationId, Seq)>, Fault> {
    let prefix = [table::HEAD];
    let from = after.map_or_else(|| prefix.to_vec(), |id| [&HeadRow::key(id)[..], &[0]].concat());
    let rows = view.scan(&ScanRange {
        from: &from,
        to: &table::after_prefix(&prefix),
        backward: false,
        rows_max,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    let head = |(key, row): &(Vec<u8>, Vec<u8>)| {
        let id = key.last_chunk::<16>().map(|tail| ConversationId(*tail));
        let id = id.ok_or_else(|| Fault::broken("the key of a conversation's row is truncated"))?;
        Ok((id, HeadRow::decode(row)?.last_seq))
    };
    rows.iter().map(head).collect()
}

/// Returns the sequence number of the last erased key that this group has fully purged.
pub fn purged(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(decoded(view, &PurgeRow::key(), PurgeRow::decode)?.map_or(0, |row| row.done))
}

/// Returns the next tenant and retention class after `after` that has closed conversations.
pub fn next_closed_class(
    view: &dyn StateView,
    after: Option<(Kid, RetentionClass)>,
) -> Result<Option<(Kid, RetentionClass)>, Fault> {
    let from = after.map_or_else(
        || vec![table::CLOSED],
        |(tenant, class)| table::after_prefix(&closed_prefix(&tenant, class)),
    );
    let next = closed_between(view, &from, &table::after_prefix(&[table::CLOSED]), 1)?.pop();
    Ok(next.map(|closed| (closed.tenant, closed.retention)))
}

/// Returns the closed, unerased conversations of a tenant's class, ordered by closing time and starting after
/// `after`.
pub fn closed(
    view: &dyn StateView,
    tenant: Kid,
    class: RetentionClass,
    after: Option<&ClosedConversation>,
    rows_max: usize,
) -> Result<Vec<ClosedConversation>, Fault> {
    let prefix = closed_prefix(&tenant, class);
    let from = after.map_or_else(|| prefix.clone(), |last| [&last.key()[..], &[0]].concat());
    closed_between(view, &from, &table::after_prefix(&prefix), rows_max)
}

fn closed_prefix(tenant: &Kid, class: RetentionClass) -> Vec<u8> {
    table::key(table::CLOSED, &[tenant.as_bytes(), &[class.0]])
}

fn closed_between(
    view: &dyn StateView,
    from: &[u8],
    to: &[u8],
    rows_max: usize,
) -> Result<Vec<ClosedConversation>, Fault> {
    let rows = view.scan(&ScanRange {
        from,
        to,
        backward: false,
        rows_max,
        bytes_max: usize::MAX,
    })?;
    rows.iter()
        .map(|(key, _)| Ok(ClosedConversation::read(key)?))
        .collect()
}

/// Returns the conversations that a kid participates in or owns parts of, ordered by id and starting after
/// `after`.
pub fn conversations_of(
    view: &dyn StateView,
    kid: &Kid,
    after: Option<&ConversationId>,
    rows_max: usize,
) -> Result<Vec<ConversationId>, Fault> {
    let prefix = table::key(table::SUBJECT, &[kid.as_bytes()]);
    // Appending a zero byte gives the first key after that of `after`.
    let from = after.map_or_else(
        || prefix.clone(),
        |id| [&SubjectRow::key(kid, id)[..], &[0]].concat(),
    );
    let rows = view.scan(&ScanRange {
        from: &from,
        to: &table::after_prefix(&prefix),
        backward: false,
        rows_max,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    let id_of = |key: &[u8]| key.last_chunk::<16>().map(|tail| ConversationId(*tail));
    let ids = rows
        .iter()
        .map(|(key, _)| id_of(key).ok_or_else(|| Fault::broken("the key of a subject row is truncated")));
    ids.collect()
}
