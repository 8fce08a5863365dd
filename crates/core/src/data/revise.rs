//! Editing and redacting messages in place.

use eunoe_types::{ConversationId, Fault, MessageId, Seq, TimeMs, limits};

use super::append::{key_set_numbers, uses_erased_key};
use super::apply::Answer;
use super::attach::{self, AttachmentLink};
use super::command::Section;
use super::key_set_use::OutOfOrderUse;
use super::message_ids;
use super::query::{head, message};
use super::reply::{Edited, Redacted, Rejection, Reply};
use super::revision_state::{EditRow, RedactionReason, RevisionRow, RevisionState};
use super::row::{ConversationState, HeadRow, MessageRow, StoredSection};
use crate::Txn;
use crate::encoding::{List, fields};

/// Replaces a message's content.
#[derive(Clone, Debug, PartialEq)]
pub struct Edit<'a> {
    /// The conversation.
    pub conversation: ConversationId,
    /// The message.
    pub message: MessageId,
    /// A MAC of the request id, or random.
    pub id: MessageId,
    /// Time on the edge's clock. `apply` makes it monotonic.
    pub time: TimeMs,
    /// The edit's number within the message, from 1. The content was encrypted for this number.
    pub number: u32,
    /// Encrypted content.
    pub sections: Vec<Section<'a>>,
    /// Attachments that its parts refer to: existing ones that the message keeps, and new ones.
    pub attachments: Vec<AttachmentLink>,
}

fields! {
    Edit<'a> {
        conversation,
        message,
        id,
        time,
        number,
        sections: List(limits::PARTS_MAX),
        attachments: List(limits::PARTS_MAX),
    }
}

/// Removes a message's content.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Redact {
    /// The conversation.
    pub conversation: ConversationId,
    /// The message.
    pub seq: Seq,
    /// Time on the edge's clock. `apply` makes it monotonic.
    pub time: TimeMs,
    /// The reason.
    pub reason: RedactionReason,
}

fields! { Redact { conversation, seq, time, reason } }

/// Applies an edit. Only a rectification may change a closed conversation.
pub(super) fn edit(txn: &mut Txn<'_>, edit: &Edit<'_>, is_rectification: bool) -> Result<Answer, Fault> {
    let id = &edit.conversation;
    let Some(mut head) = head(txn, id)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    let Some(seq) = message_ids::find::<Fault>(txn, id, &head, &edit.message)? else {
        return Ok(Err(Rejection::NoSuchMessage));
    };
    let edit_key = EditRow::key(id, &edit.id);
    if let Some(known) = txn.decoded(&edit_key, EditRow::decode)? {
        return Ok(replay(seq, &known));
    }
    let row = message(txn, id, seq)?;
    let row = row.ok_or_else(|| Fault::broken("a message id refers to a missing message"))?;
    if head.state != ConversationState::Open && !is_rectification {
        return Ok(Err(Rejection::ConversationClosed));
    }
    if let Err(rejection) = check(edit, &head, &row) {
        return Ok(Err(rejection));
    }
    if uses_erased_key(txn, id, head.usable.erased_before, &edit.sections)? {
        return Ok(Err(Rejection::KeyErased));
    }
    if let Err(rejection) = attach::may_link(txn, id, seq, &edit.attachments)? {
        return Ok(Err(rejection));
    }
    let key_sets = key_set_numbers(txn, id, &mut head, &edit.sections)?;
    let sections = edit.sections.iter().zip(key_sets);
    let sections = sections.map(|(section, key_set)| StoredSection {
        key_set,
        envelope: section.envelope.to_vec(),
    });
    let time = edit.time.max(last_change(&row));
    let revision = next_revision(&mut head);
    let revision_state = RevisionState::Edited {
        number: edit.number,
        time,
        revision,
    };
    let after = MessageRow {
        sections: sections.collect(),
        attachments: edit.attachments.iter().map(|link| link.id).collect(),
        revision_state,
        ..row
    };
    attach::link(txn, id, seq, &edit.attachments)?;
    replace(txn, id, seq, &row, &after)?;
    let known = EditRow {
        seq,
        number: edit.number,
        time,
    };
    txn.put(edit_key, known.encode());
    txn.put(HeadRow::key(id), head.encode());
    Ok(Ok(Reply::Edited(Edited {
        number: edit.number,
        time,
        replayed: false,
    })))
}

/// Returns the original reply for an edit that was already applied, regardless of later changes to the
/// message. Comparing the content is left to callers that have the keys.
fn replay(seq: Seq, known: &EditRow) -> Answer {
    if known.seq != seq {
        return Err(Rejection::RequestIdReused);
    }
    Ok(Reply::Edited(Edited {
        number: known.number,
        time: known.time,
        replayed: true,
    }))
}

/// Runs the checks that can reject an edit, before the first write.
fn check(edit: &Edit<'_>, head: &HeadRow, row: &MessageRow) -> Result<(), Rejection> {
    if let RevisionState::Redacted { .. } = row.revision_state {
        return Err(Rejection::MessageRedacted);
    }
    if u64::from(edit.number) != u64::from(row.revision_state.edits()) + 1 {
        return Err(Rejection::EditConflict);
    }
    match edit.sections.iter().all(|section| section.is_known(head)) {
        true => Ok(()),
        false => Err(Rejection::UnknownNumber),
    }
}

pub(super) fn redact(txn: &mut Txn<'_>, redact: &Redact) -> Result<Answer, Fault> {
    let id = &redact.conversation;
    let Some(mut head) = head(txn, id)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    let Some(row) = message(txn, id, redact.seq)? else {
        return Ok(Err(Rejection::NoSuchMessage));
    };
    if let RevisionState::Redacted { reason, time, .. } = row.revision_state {
        return Ok(Ok(Reply::Redacted(Redacted {
            reason,
            time,
            replayed: true,
        })));
    }
    let reason = redact.reason;
    let time = redact.time.max(last_change(&row));
    let revision = next_revision(&mut head);
    let revision_state = RevisionState::Redacted {
        reason,
        time,
        revision,
    };
    let after = MessageRow {
        sections: Vec::new(),
        attachments: Vec::new(),
        revision_state,
        ..row
    };
    replace(txn, id, redact.seq, &row, &after)?;
    txn.put(HeadRow::key(id), head.encode());
    Ok(Ok(Reply::Redacted(Redacted {
        reason,
        time,
        replayed: false,
    })))
}

fn last_change(row: &MessageRow) -> TimeMs {
    match row.revision_state {
        RevisionState::Original => row.time,
        RevisionState::Edited { time, .. } | RevisionState::Redacted { time, .. } => time,
    }
}

fn next_revision(head: &mut HeadRow) -> u64 {
    head.revisions += 1;
    head.revisions
}

/// Replaces a message's row, moves its entry in the revision index that tails read, and removes the
/// attachments that it dropped.
fn replace(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    seq: Seq,
    before: &MessageRow,
    after: &MessageRow,
) -> Result<(), Fault> {
    for dropped in before
        .attachments
        .iter()
        .filter(|had| !after.attachments.contains(had))
    {
        attach::remove(txn, id, dropped)?;
    }
    if let Some(revision) = before.revision_state.revision() {
        txn.delete(RevisionRow::key(id, revision));
    }
    if let Some(revision) = after.revision_state.revision() {
        txn.put(RevisionRow::key(id, revision), RevisionRow { seq }.encode());
    }
    // Originally appended sections are found by sequence number and need no index row.
    let edited = |row: &MessageRow| match row.revision_state {
        RevisionState::Edited { .. } => row.sections.iter().map(|section| section.key_set).collect(),
        RevisionState::Original | RevisionState::Redacted { .. } => Vec::new(),
    };
    for key_set in edited(before) {
        txn.delete(OutOfOrderUse::Edit(seq).key(id, key_set));
    }
    for key_set in edited(after) {
        txn.put(OutOfOrderUse::Edit(seq).key(id, key_set), Vec::new());
    }
    txn.put(MessageRow::key(id, seq), after.to_bytes());
    Ok(())
}
