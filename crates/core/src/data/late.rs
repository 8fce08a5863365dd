//! Keeps the ciphertext of purged keys out of the Raft log. A retried or delayed write can arrive after the purge.
//! `apply` stores nothing of it, but the log would have it in files that were attested as purged.

use eunoe_types::{ConversationId, Fault, TimeMs};

use super::append::uses_erased_key;
use super::command::{
    Append, NewParticipant, Operation, ParticipantRef, Section, decode_command, encode_command,
    encode_operation,
};
use super::desk::command::DeskAction;
use super::purge::is_erased;
use super::query::{conversation, head, purged};
use super::split::row::SplitRow;
use crate::record::RecordWrite;
use crate::{StateView, Txn};

/// Returns a command without the ciphertext of its operations that use an erased key, or `None` if it has no such
/// operation or is malformed. The result has the same replies and effects in this state and in every later one, because
/// `apply` rejects those operations or recognises them as retries.
pub fn without_erased_ciphertext(view: &dyn StateView, command: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
    if purged(view)? == 0 {
        return Ok(None);
    }
    let Ok(mut operations) = decode_command(command) else {
        return Ok(None);
    };
    let txn = Txn::new(view);
    let mut is_changed = false;
    let own = SplitRow::read(view)?;
    for operation in &mut operations {
        // This group no longer knows which keys another group's conversation uses.
        if let Some(shard) = own.as_ref().and_then(|own| own.foreign_shard(operation)) {
            let conversation = ConversationId([shard.0; 16]);
            let time = TimeMs(0);
            *operation = Operation::Close { conversation, time };
            is_changed = true;
        }
        is_changed |= empty(&txn, operation)?;
    }
    Ok(is_changed.then(|| {
        let encoded = Vec::from_iter(operations.iter().map(encode_operation));
        encode_command(encoded.iter().map(Vec::as_slice))
    }))
}

/// Empties an operation's ciphertext if it uses an erased key, and returns whether it does.
fn empty(txn: &Txn<'_>, operation: &mut Operation<'_>) -> Result<bool, Fault> {
    match operation {
        Operation::Create(new) | Operation::CreateWithShortIds(new) => {
            let mut is_late = is_erased(txn, &new.id.kid())?;
            for participant in &new.participants {
                is_late |= is_erased(txn, &participant.kid)?;
            }
            if is_late {
                new.sealed = &[];
                new.participants.iter_mut().for_each(|it| it.sealed = &[]);
            }
            Ok(is_late)
        }
        Operation::Append(message) | Operation::AppendWith(message, _) => empty_message(txn, message),
        Operation::Batch(batch) => {
            let mut messages = batch.messages.iter_mut();
            messages.try_fold(false, |is_late, (message, _)| {
                Ok(empty_message(txn, message)? | is_late)
            })
        }
        Operation::Edit(edit) | Operation::Rectify(edit) => {
            empty_sections(txn, &edit.conversation, &mut edit.sections)
        }
        Operation::StoreChunk(chunk) => {
            empty_sections(txn, &chunk.conversation, std::slice::from_mut(&mut chunk.section))
        }
        Operation::WriteRecords(writes) => empty_records(txn, writes),
        Operation::Desk(id, action) => empty_action(txn, id, action),
        Operation::AtVersion(_, inner) => empty(txn, inner),
        Operation::Close { .. }
        | Operation::RaiseVersion(_)
        | Operation::Purge(_)
        | Operation::ListedPurge(_)
        | Operation::Redact(_)
        | Operation::DropUpload(_)
        | Operation::BuildIndex
        | Operation::StartJournal
        | Operation::DeleteErased(_)
        | Operation::Split(_) => Ok(false),
    }
}

fn empty_message(txn: &Txn<'_>, message: &mut Append<'_>) -> Result<bool, Fault> {
    let is_late = empty_sections(txn, &message.conversation, &mut message.sections)?;
    match &mut message.author {
        ParticipantRef::New(author) => Ok(empty_participant(txn, author)? | is_late),
        ParticipantRef::Number(_) => Ok(is_late),
    }
}

fn empty_sections(txn: &Txn<'_>, id: &ConversationId, sections: &mut [Section<'_>]) -> Result<bool, Fault> {
    // A conversation that an earlier operation of the command creates has no erased key set.
    let erased_before = head(txn, id)?.map_or(0, |head| head.usable.erased_before);
    let is_late = uses_erased_key(txn, id, erased_before, sections)?;
    if is_late {
        sections.iter_mut().for_each(|section| section.envelope = &[]);
    }
    Ok(is_late)
}

fn empty_participant(txn: &Txn<'_>, participant: &mut NewParticipant<'_>) -> Result<bool, Fault> {
    let is_late = is_erased(txn, &participant.kid)?;
    if is_late {
        participant.sealed = &[];
    }
    Ok(is_late)
}

fn empty_records(txn: &Txn<'_>, writes: &mut [RecordWrite]) -> Result<bool, Fault> {
    let mut is_any_late = false;
    for sealed in writes.iter_mut().filter_map(|write| write.sealed.as_mut()) {
        for key in sealed.refs.as_slice() {
            if is_erased(txn, &key.kid)? {
                sealed.envelope.clear();
                is_any_late = true;
            }
        }
    }
    Ok(is_any_late)
}

fn empty_action(txn: &Txn<'_>, id: &ConversationId, action: &mut DeskAction<'_>) -> Result<bool, Fault> {
    match action {
        DeskAction::AtVersion(_, action) => empty_action(txn, id, action),
        DeskAction::Rename(sealed) => {
            let principal = conversation(txn, id)?.map_or(id.kid(), |row| row.principal);
            let is_late = is_erased(txn, &id.kid())? || is_erased(txn, &principal)?;
            if is_late {
                *sealed = &[];
            }
            Ok(is_late)
        }
        DeskAction::Add(person)
        | DeskAction::Assign {
            agent: Some(person), ..
        } => empty_participant(txn, person),
        DeskAction::Write(writes) => empty_records(txn, writes),
        DeskAction::Assign { agent: None, .. } | DeskAction::Reopen(_) | DeskAction::Remove(_) => Ok(false),
    }
}
