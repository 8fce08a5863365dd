//! Appending a message: deduplication, ordering and sequence numbers. Performance-critical: runs on every
//! replica for every message.

use eunoe_types::{ConversationId, Fault, KeyKind, Seq};

use super::apply::{Answer, index_owner, participant_number};
use super::attach;
use super::command::{Append, KeySetRef, ParticipantRef, Predecessor, Section};
use super::last_head::LastHead;
use super::message_ids;
use super::parent::row::Parent;
use super::purge;
use super::reply::{Appended, Rejection, Reply};
use super::revision_state::RevisionState;
use super::row::{ConversationState, HeadRow, KeySetRow, MessageFields, MessageRow};
use crate::Txn;

/// Number of recent key sets that an inline set is compared with before it gets a new number. Sets recur for
/// a day, so the latest few catch nearly every duplicate. A miss costs a row but never affects correctness.
const KEY_SETS_COMPARED: u32 = 8;

/// The caller checks and indexes the parent.
pub(super) fn append(
    txn: &mut Txn<'_>,
    last: &mut LastHead,
    message: &Append<'_>,
    parent: Option<Parent>,
) -> Result<Answer, Fault> {
    let Some(mut head) = last.read(txn, &message.conversation)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    if let Some(seq) = message_ids::find::<Fault>(txn, &message.conversation, &head, &message.id)? {
        return Ok(Ok(Reply::AppendedBefore { seq }));
    }
    let is_annotation = Parent::is_annotated(parent);
    if head.state != ConversationState::Open && !is_annotation {
        return Ok(Err(Rejection::ConversationClosed));
    }
    if let Err(rejection) = check(txn, message, &head)? {
        return Ok(Err(rejection));
    }
    let seq = Seq(head.last_seq.0 + 1);
    if let Err(rejection) = attach::may_link(txn, &message.conversation, seq, &message.attachments)? {
        return Ok(Err(rejection));
    }
    let participant = match author_number(txn, message, &mut head)? {
        Ok(number) => number,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let key_sets = key_set_numbers(txn, &message.conversation, &mut head, &message.sections)?;
    head.last_seq = seq;
    head.before_annotations = is_annotation.then(|| head.activity());
    // A clock that went back must not date a message before its predecessor.
    head.last_time = head.last_time.max(message.time);
    let sections = message
        .sections
        .iter()
        .zip(&key_sets)
        .map(|(section, number)| (*number, section.envelope));
    let row = MessageRow::encode(MessageFields {
        id: &message.id,
        time: head.last_time,
        participant,
        purpose: message.purpose,
        sections,
        attachments: &message
            .attachments
            .iter()
            .map(|attachment| attachment.id)
            .collect::<Vec<_>>(),
        revision_state: &RevisionState::Original,
        parent,
    });
    attach::link(txn, &message.conversation, seq, &message.attachments)?;
    txn.put(MessageRow::key(&message.conversation, head.last_seq), row);
    message_ids::add(txn, &message.conversation, &mut head, &message.id);
    let appended = Appended {
        seq,
        time: head.last_time,
        participant,
        key_sets,
        revisions: head.revisions,
    };
    last.keep(message.conversation, head);
    Ok(Ok(Reply::Appended(appended)))
}

/// Runs the checks that can reject a message, before the first write.
fn check(txn: &Txn<'_>, message: &Append<'_>, head: &HeadRow) -> Result<Result<(), Rejection>, Fault> {
    if let Some(after) = &message.after
        && !is_stored(txn, &message.conversation, head, after)?
    {
        return Ok(Err(Rejection::OutOfOrder));
    }
    let known_set = |section: &Section<'_>| match section.keys {
        KeySetRef::Number(number) => (head.usable.from..head.key_sets).contains(&number),
        KeySetRef::Inline { .. } => true,
    };
    let known_author = match message.author {
        ParticipantRef::Number(number) => number < head.participants,
        ParticipantRef::New(_) => true,
    };
    if !known_author || !message.sections.iter().all(known_set) {
        return Ok(Err(Rejection::UnknownNumber));
    }
    let is_erased = match &message.author {
        ParticipantRef::New(participant) => purge::is_erased(txn, &participant.kid)?,
        ParticipantRef::Number(_) => false,
    };
    Ok(
        if is_erased
            || uses_erased_key(
                txn,
                &message.conversation,
                head.usable.erased_before,
                &message.sections,
            )?
        {
            Err(Rejection::KeyErased)
        } else {
            Ok(())
        },
    )
}

fn is_stored(
    txn: &Txn<'_>,
    conversation: &ConversationId,
    head: &HeadRow,
    message: &Predecessor,
) -> Result<bool, Fault> {
    let seq = message_ids::find::<Fault>(txn, conversation, head, &message.id)?;
    let Some((seq, expected)) = seq.zip(message.fingerprint) else {
        return Ok(seq.is_some());
    };
    let row = txn.decoded(&MessageRow::key(conversation, seq), MessageRow::decode)?;
    let first = row.as_ref().and_then(|row| row.sections.first());
    Ok(first.and_then(|section| Predecessor::fingerprint(&section.envelope)) == Some(expected))
}

/// Whether any section is encrypted under an erased key whose ciphertext is being purged. A lookup is needed
/// only for key sets that are new to the conversation or below `erased_before`, which its head has.
pub(super) fn uses_erased_key(
    txn: &Txn<'_>,
    conversation: &ConversationId,
    erased_before: u32,
    sections: &[Section<'_>],
) -> Result<bool, Fault> {
    for section in sections {
        let is_erased = match &section.keys {
            KeySetRef::Number(number) if *number >= erased_before => false,
            KeySetRef::Number(number) => {
                let key = KeySetRow::key(conversation, *number);
                txn.decoded(&key, KeySetRow::decode)?.is_none_or(|set| set.erased)
            }
            KeySetRef::Inline { refs, .. } => {
                let erased = refs.as_slice().iter().map(|key| purge::is_erased(txn, &key.kid));
                erased.collect::<Result<Vec<bool>, Fault>>()?.contains(&true)
            }
        };
        if is_erased {
            return Ok(true);
        }
    }
    Ok(false)
}

fn author_number(
    txn: &mut Txn<'_>,
    message: &Append<'_>,
    head: &mut HeadRow,
) -> Result<Result<u32, Rejection>, Fault> {
    match &message.author {
        ParticipantRef::Number(number) => Ok(Ok(*number)),
        ParticipantRef::New(participant) => participant_number(txn, &message.conversation, head, participant),
    }
}

/// Returns the numbers of the sections' key sets, and stores new sets. The caller writes the head.
pub(super) fn key_set_numbers(
    txn: &mut Txn<'_>,
    conversation: &ConversationId,
    head: &mut HeadRow,
    sections: &[Section<'_>],
) -> Result<Vec<u32>, Fault> {
    let numbers = sections.iter();
    numbers
        .map(|section| key_set_number(txn, conversation, head, section))
        .collect()
}

fn key_set_number(
    txn: &mut Txn<'_>,
    conversation: &ConversationId,
    head: &mut HeadRow,
    section: &Section<'_>,
) -> Result<u32, Fault> {
    let (day, refs) = match &section.keys {
        KeySetRef::Number(number) => return Ok(*number),
        KeySetRef::Inline { day, refs } => (*day, refs),
    };
    let newest = head
        .key_sets
        .saturating_sub(KEY_SETS_COMPARED)
        .max(head.usable.from);
    for number in (newest..head.key_sets).rev() {
        let known = txn.decoded(&KeySetRow::key(conversation, number), KeySetRow::decode)?;
        if known.is_some_and(|known| (known.day, &known.refs) == (day, refs)) {
            return Ok(number);
        }
    }
    let number = head.key_sets;
    head.key_sets += 1;
    head.usable.note(number, day);
    let row = KeySetRow {
        day,
        refs: refs.clone(),
        first: Seq(head.last_seq.0 + 1),
        usable_from: head.usable.from,
        erased: false,
    };
    txn.put(KeySetRow::key(conversation, number), row.encode());
    // Keys that can be erased while the conversation still exists need an index entry that points to it.
    let is_indexed = |kind| matches!(kind, KeyKind::Subject | KeyKind::Bucket);
    for key in refs.as_slice().iter().filter(|key| is_indexed(key.kind)) {
        index_owner(txn, conversation, &key.kid)?;
    }
    Ok(number)
}
