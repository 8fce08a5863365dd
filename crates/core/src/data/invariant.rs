//! Invariants of a data group's state.

use eunoe_types::{AttachmentId, ConversationId, Fault, Kid, MessageId, Seq};

use super::attachment::{AttachmentRow, ChunkRow, UploadRow};
use super::deletion::{self, DeletionRow};
use super::desk::row::DeskRow;
use super::key_set_use::OutOfOrderUse;
use super::message_ids::ShortIds;
use super::parent;
use super::purge_row::{ClosedConversation, PurgeRow, erased_marker_key};
use super::revision_state::{EditRow, RevisionRow, RevisionState};
use super::row::{
    ConversationRow, ConversationState, HeadRow, KeySetRow, MessageIdRow, MessageRow, ParticipantRow,
    SubjectRow,
};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};
use crate::{StateView, record, table};

/// Checks one row and its consistency with related rows.
pub(crate) fn check_row(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let table = key.first().copied().unwrap_or_default();
    let id = |skip| Ok::<_, Unchecked>(ConversationId(part(key, skip)?));
    if let Some(id) = deletion::conversation_of(key)
        && has_placeholders(view, &id)?
    {
        pass.expect(deletion::is_pending(view, key)?, Rule::ErasedIsPurged);
        return Ok(());
    }
    match table {
        table::CONVERSATION => conversation(pass, view, &id(0)?, value),
        table::HEAD => head(pass, view, &id(0)?, value),
        table::PARTICIPANT => participant(pass, view, &id(0)?, u32::from_be_bytes(part(key, 16)?), value),
        table::KEY_SET => key_set(pass, view, &id(0)?, u32::from_be_bytes(part(key, 16)?), value),
        table::MESSAGE => message(pass, view, &id(0)?, MessageRow::seq_of(key)?, value),
        table::MESSAGE_ID => message_id(pass, view, &id(0)?, &MessageId(part(key, 16)?), value),
        table::SUBJECT => subject(pass, view, &Kid(part(key, 0)?), &id(16)?, value),
        table::ERASED_KEY => Ok(()),
        table::PURGE => Ok(PurgeRow::decode(value).map(|_| ())?),
        table::DELETION => Ok(DeletionRow::decode(value).map(|_| ())?),
        table::SPLIT => Ok(super::SplitRow::decode(value).map(|_| ())?),
        table::CLOSED => closed(pass, view, &ClosedConversation::read(key)?),
        table::OUT_OF_ORDER_USE => {
            let (id, key_set, used) = OutOfOrderUse::read(key)?;
            out_of_order_use(pass, view, &id, key_set, used)
        }
        table::ATTACHMENT => attachment(
            pass,
            view,
            &id(0)?,
            &AttachmentId(part(key, 16)?),
            key.get(33..),
            value,
        ),
        table::UPLOAD => upload(pass, view, &id(0)?, &AttachmentId(part(key, 16)?), value),
        table::REVISION => revision(pass, view, &id(0)?, RevisionRow::revision_of(key)?, value),
        table::EDIT => edit(pass, view, &id(0)?, value),
        table::DESK..=table::CHANGE | table::MESSAGE_JOURNAL | table::JOURNAL_ORDER => {
            super::desk::invariant::check_row(pass, view, key, value)
        }
        table::CHILD => parent::invariant::check_entry(pass, view, key),
        table::RECORD => record::invariant::record(pass, view, key, value, false),
        table::RECORD_OF_KEY => record::invariant::index(pass, view, key),
        _ => Err(Unchecked::Malformed),
    }
}

fn head_of(view: &dyn StateView, id: &ConversationId) -> Result<Option<HeadRow>, Unchecked> {
    Ok(related_row(view, &HeadRow::key(id), HeadRow::decode)?)
}

fn has_placeholders(view: &dyn StateView, id: &ConversationId) -> Result<bool, Unchecked> {
    let desk = related_row(view, &DeskRow::key(id), DeskRow::decode)?;
    Ok(desk.is_some_and(|desk| desk.placeholders.is_some()))
}

fn message_at(view: &dyn StateView, id: &ConversationId, seq: Seq) -> Result<Option<MessageRow>, Unchecked> {
    Ok(related_row(view, &MessageRow::key(id, seq), MessageRow::decode)?)
}

fn conversation(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = ConversationRow::decode(value)?;
    let head = head_of(view, id)?;
    pass.expect(head.is_some(), Rule::ConversationHasHead);
    if let Some(head) = head.filter(|head| head.last_seq == Seq(0)) {
        pass.expect(head.last_time == row.created, Rule::TimesRise);
    }
    Ok(())
}

fn head(pass: &mut Pass, view: &dyn StateView, id: &ConversationId, value: &[u8]) -> Result<(), Unchecked> {
    let head = HeadRow::decode(value)?;
    pass.expect(
        row_exists(view, &ConversationRow::key(id))?,
        Rule::ConversationHasHead,
    );
    let has_rows = !has_placeholders(view, id)?;
    pass.expect(
        has_rows || row_exists(view, &erased_marker_key(&id.kid()))?,
        Rule::ErasedIsPurged,
    );
    if has_rows && head.last_seq > Seq(0) {
        let last = message_at(view, id, head.last_seq)?;
        pass.expect(last.is_some(), Rule::MessagesWithoutGap);
        let matches = |row: MessageRow| {
            row.time == head.last_time && row.is_annotation() == head.before_annotations.is_some()
        };
        pass.expect(
            last.is_none_or(matches) && head.activity() <= head.last_time,
            Rule::TimesRise,
        );
    }
    if let Some(ids) = &head.short_ids {
        let expected = head.last_seq.0.min(ShortIds::MAX);
        pass.expect(has_rows && ids.count() == expected, Rule::MessageIdsIndexed);
    }
    if let Some(last) = head.participants.checked_sub(1) {
        let found_row = row_exists(view, &ParticipantRow::key(id, last))?;
        pass.expect(found_row, Rule::ParticipantsNumbered);
    }
    if let Some(last) = head.key_sets.checked_sub(1).filter(|_| has_rows) {
        pass.expect(
            row_exists(view, &KeySetRow::key(id, last))?,
            Rule::KeySetsNumbered,
        );
    }
    let usable = &head.usable;
    let ordered = usable.from <= usable.newest_from && usable.newest_from <= head.key_sets;
    pass.expect(
        ordered && usable.erased_before <= head.key_sets,
        Rule::KeySetsNumbered,
    );
    if let ConversationState::Closed(time) = head.state
        && let Some(row) = related_row(view, &ConversationRow::key(id), ConversationRow::decode)?
    {
        let closed = ClosedConversation {
            tenant: row.tenant,
            retention: row.retention,
            time,
            id: *id,
        };
        let listed = row_exists(view, &closed.key())? || row_exists(view, &erased_marker_key(&id.kid()))?;
        pass.expect(listed, Rule::ClosedListed);
    }
    Ok(())
}

fn closed(pass: &mut Pass, view: &dyn StateView, closed: &ClosedConversation) -> Result<(), Unchecked> {
    let state = head_of(view, &closed.id)?.map(|head| head.state);
    // A missing head is reported by a different invariant.
    let is_closed = state.is_none_or(|state| state == ConversationState::Closed(closed.time));
    pass.expect(is_closed, Rule::ClosedListed);
    Ok(())
}

/// Whether a numbered row is the first, or its predecessor exists.
fn follows(view: &dyn StateView, number: u32, key: impl Fn(u32) -> Vec<u8>) -> Result<bool, Fault> {
    match number.checked_sub(1) {
        Some(before) => row_exists(view, &key(before)),
        None => Ok(true),
    }
}

fn participant(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    number: u32,
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = ParticipantRow::decode(value)?;
    let counted = head_of(view, id)?.is_some_and(|head| number < head.participants);
    let follows = follows(view, number, |before| ParticipantRow::key(id, before))?;
    let found = related_row(view, &SubjectRow::key(&row.kid, id), SubjectRow::decode)?;
    // An erased key loses its index entry once its ciphertext is purged.
    let found = found.map_or(row.sealed.is_empty(), |found| found.participant == Some(number));
    pass.expect(counted && follows && found, Rule::ParticipantsNumbered);
    Ok(())
}

fn key_set(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    number: u32,
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = KeySetRow::decode(value)?;
    let head = head_of(view, id)?;
    let counted = head.as_ref().is_some_and(|head| number < head.key_sets);
    let follows = follows(view, number, |before| KeySetRow::key(id, before))?;
    pass.expect(counted && follows, Rule::KeySetsNumbered);
    if row.erased {
        let mut is_known = false;
        for key in row.refs.as_slice() {
            is_known |= row_exists(view, &erased_marker_key(&key.kid))?;
        }
        let is_refused = head.is_some_and(|head| number < head.usable.erased_before);
        pass.expect(is_known && is_refused, Rule::ErasedIsPurged);
    }
    Ok(())
}

/// Checks a piece of stored ciphertext: if its key set is erased, the conversation must be being purged right
/// now.
fn ciphertext(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    key_set: u32,
) -> Result<(), Unchecked> {
    let set = related_row(view, &KeySetRow::key(id, key_set), KeySetRow::decode)?;
    if set.is_some_and(|set| set.erased) {
        let purge = related_row(view, &PurgeRow::key(), PurgeRow::decode)?;
        let cursor = purge.and_then(|purge| purge.cursor);
        pass.expect(
            cursor.is_some_and(|cursor| cursor.conversation == *id),
            Rule::ErasedIsPurged,
        );
    }
    Ok(())
}

/// Checks that the edit or attachment indexed under a key set is encrypted under that set.
fn out_of_order_use(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    key_set: u32,
    used: OutOfOrderUse,
) -> Result<(), Unchecked> {
    let is_valid = match used {
        OutOfOrderUse::Edit(seq) => message_at(view, id, seq)?.is_some_and(|row| {
            let mut sections = row.sections.iter();
            row.revision_state.edits() > 0 && sections.any(|section| section.key_set == key_set)
        }),
        OutOfOrderUse::Attachment(attachment) => {
            let row = related_row(view, &AttachmentRow::key(id, &attachment), AttachmentRow::decode)?;
            row.is_some_and(|row| row.key_set == key_set)
        }
    };
    pass.expect(is_valid, Rule::OutOfOrderUsesListed);
    Ok(())
}

fn message(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    seq: Seq,
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = MessageRow::decode(value)?;
    let Some(head) = head_of(view, id)? else {
        pass.expect(false, Rule::MessagesWithoutGap);
        return Ok(());
    };
    let in_range = seq > Seq(0) && seq <= head.last_seq;
    let before = match seq {
        Seq(0) => None,
        Seq(1) => {
            related_row(view, &ConversationRow::key(id), ConversationRow::decode)?.map(|row| row.created)
        }
        Seq(later) => message_at(view, id, Seq(later - 1))?.map(|row| row.time),
    };
    // A missing conversation is reported when the head is checked.
    let follows = before.is_some() || seq == Seq(1);
    pass.expect(in_range && follows, Rule::MessagesWithoutGap);
    pass.expect(before.is_none_or(|before| before <= row.time), Rule::TimesRise);
    let known_sets = row.sections.iter().all(|section| section.key_set < head.key_sets);
    pass.expect(
        known_sets && row.participant < head.participants,
        Rule::NumbersInRange,
    );
    for section in row.sections.iter().filter(|section| !section.envelope.is_empty()) {
        ciphertext(pass, view, id, section.key_set)?;
        if let RevisionState::Edited { .. } = row.revision_state {
            let used = row_exists(view, &OutOfOrderUse::Edit(seq).key(id, section.key_set))?;
            pass.expect(used, Rule::OutOfOrderUsesListed);
        }
    }
    let is_indexed = if head.has_id_row(seq) {
        let index = related_row(view, &MessageIdRow::key(id, &row.id), MessageIdRow::decode)?;
        index.is_some_and(|index| index.seq == seq)
    } else {
        let mut candidates = head.short_ids.iter().flat_map(|ids| ids.candidates(&row.id));
        candidates.any(|candidate| candidate == seq)
    };
    pass.expect(is_indexed, Rule::MessageIdsIndexed);
    if let Some(link) = row.parent {
        parent::invariant::check_child(pass, view, *id, seq, link)?;
    }
    for attachment in &row.attachments {
        let whole = related_row(view, &AttachmentRow::key(id, attachment), AttachmentRow::decode)?;
        pass.expect(
            whole.is_some_and(|whole| whole.message == Some(seq)),
            Rule::AttachmentsWhole,
        );
    }
    if let Some(number) = row.revision_state.revision() {
        let listed = related_row(view, &RevisionRow::key(id, number), RevisionRow::decode)?;
        let listed = listed.is_some_and(|listed| listed.seq == seq);
        pass.expect(listed && number <= head.revisions, Rule::RevisionsListed);
    }
    Ok(())
}

/// Checks an attachment's own row or, if a number follows the id, one of its chunks.
fn attachment(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    attachment: &AttachmentId,
    number: Option<&[u8]>,
    value: &[u8],
) -> Result<(), Unchecked> {
    let number = number.unwrap_or_default();
    if !number.is_empty() {
        let number = number.try_into().map_err(|_| Unchecked::Malformed)?;
        let chunk = ChunkRow::decode(value)?;
        let whole = related_row(view, &AttachmentRow::key(id, attachment), AttachmentRow::decode)?;
        let counted =
            |row: AttachmentRow| u32::from_be_bytes(number) < row.chunks && row.key_set == chunk.key_set;
        pass.expect(whole.is_some_and(counted), Rule::AttachmentsWhole);
        if !chunk.envelope.is_empty() {
            ciphertext(pass, view, id, chunk.key_set)?;
            let used = row_exists(
                view,
                &OutOfOrderUse::Attachment(*attachment).key(id, chunk.key_set),
            )?;
            pass.expect(used, Rule::OutOfOrderUsesListed);
        }
        return Ok(());
    }
    let row = AttachmentRow::decode(value)?;
    let last = row.chunks.checked_sub(1);
    let last = last.map(|last| row_exists(view, &ChunkRow::key(id, attachment, last)));
    let waits = row_exists(view, &UploadRow::key(id, attachment))?;
    let is_linked = match row.message {
        Some(seq) => {
            let by = message_at(view, id, seq)?;
            row.complete && !waits && by.is_some_and(|by| by.attachments.contains(attachment))
        }
        None => waits,
    };
    let known_set = head_of(view, id)?.is_some_and(|head| row.key_set < head.key_sets);
    pass.expect(
        last.transpose()?.unwrap_or(false) && is_linked && known_set,
        Rule::AttachmentsWhole,
    );
    Ok(())
}

fn upload(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    attachment: &AttachmentId,
    value: &[u8],
) -> Result<(), Unchecked> {
    UploadRow::decode(value)?;
    let row = related_row(view, &AttachmentRow::key(id, attachment), AttachmentRow::decode)?;
    pass.expect(
        row.is_some_and(|row| row.message.is_none()),
        Rule::AttachmentsWhole,
    );
    Ok(())
}

fn revision(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    number: u64,
    value: &[u8],
) -> Result<(), Unchecked> {
    let seq = RevisionRow::decode(value)?.seq;
    let last = message_at(view, id, seq)?.and_then(|row| row.revision_state.revision());
    pass.expect(last == Some(number), Rule::RevisionsListed);
    Ok(())
}

fn edit(pass: &mut Pass, view: &dyn StateView, id: &ConversationId, value: &[u8]) -> Result<(), Unchecked> {
    let edit = EditRow::decode(value)?;
    // A redacted message has no edit count.
    let is_applied = message_at(view, id, edit.seq)?.is_some_and(|row| match row.revision_state {
        RevisionState::Original => false,
        RevisionState::Edited { number, .. } => (1..=number).contains(&edit.number),
        RevisionState::Redacted { .. } => true,
    });
    pass.expect(is_applied, Rule::RevisionsListed);
    Ok(())
}

fn message_id(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ConversationId,
    message: &MessageId,
    value: &[u8],
) -> Result<(), Unchecked> {
    let index = MessageIdRow::decode(value)?;
    let found_row = message_at(view, id, index.seq)?.is_some_and(|row| row.id == *message);
    pass.expect(found_row, Rule::MessageIdsIndexed);
    Ok(())
}

fn subject(
    pass: &mut Pass,
    view: &dyn StateView,
    kid: &Kid,
    id: &ConversationId,
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = SubjectRow::decode(value)?;
    let is_valid = match row.participant {
        Some(number) => {
            let found_row = related_row(view, &ParticipantRow::key(id, number), ParticipantRow::decode)?;
            found_row.is_some_and(|row| row.kid == *kid)
        }
        None => row_exists(view, &HeadRow::key(id))?,
    };
    pass.expect(is_valid, Rule::ParticipantsNumbered);
    Ok(())
}
