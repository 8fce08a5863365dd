//! Applies the operations of a desk.

use eunoe_types::{ConversationId, Fault, Seq, TimeMs, limits};

use super::command::DeskAction;
use super::row::DeskRow;
use crate::Txn;
use crate::data::append_options::AppendOptions;
use crate::data::apply::{Answer, participant_number};
use crate::data::command::{Append, NewParticipant};
use crate::data::last_head::LastHead;
use crate::data::parent::check::parent_seq;
use crate::data::parent::row::{ChildEntry, Parent};
use crate::data::purge_row::ClosedConversation;
use crate::data::query::{self, conversation, head, message_seq};
use crate::data::reply::{Appended, Rejection, Reply};
use crate::data::row::{ConversationRow, ConversationState, HeadRow};
use crate::data::{append, purge, records};

fn row_of(txn: &Txn<'_>, id: &ConversationId) -> Result<ConversationRow, Fault> {
    conversation(txn, id)?.ok_or_else(|| Fault::broken("a head has no conversation"))
}

/// Runs the checks of a new message's options. Returns the sequence number of its parent.
fn check_options(
    txn: &Txn<'_>,
    desk: &DeskRow,
    message: &Append<'_>,
    options: AppendOptions,
) -> Result<Result<Option<Seq>, Rejection>, Fault> {
    let is_forbidden = |seq| !options.is_private && desk.is_note(seq);
    match options.parent {
        _ if options.is_private && desk.notes.len() == limits::NOTES_MAX => Ok(Err(Rejection::TooManyNotes)),
        Some(parent) => {
            Ok(parent_seq(txn, &message.conversation, parent, message.purpose, is_forbidden)?.map(Some))
        }
        None => Ok(Ok(None)),
    }
}

/// Appends a private note, or a message with its original time or a parent.
pub(in crate::data) fn append_with(
    txn: &mut Txn<'_>,
    message: &Append<'_>,
    options: AppendOptions,
) -> Result<Answer, Fault> {
    let id = &message.conversation;
    let mut last = LastHead::default();
    let Some(before) = head(txn, id)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    let mut desk = DeskRow::read(txn, id)?;
    let parent = match check_options(txn, &desk, message, options)? {
        Ok(parent) => parent,
        Err(rejection) => {
            let stored = message_seq(txn, id, &message.id)?;
            return Ok(stored.map(|seq| Reply::AppendedBefore { seq }).ok_or(rejection));
        }
    };
    let is_earlier = options.is_backdated && before.last_seq == Seq(0) && message.time < before.last_time;
    if is_earlier {
        // It is written only if the message is.
        last.keep(
            *id,
            HeadRow {
                last_time: message.time,
                ..before
            },
        );
    }
    let answer = append::append(txn, &mut last, message, options.parent)?;
    let Ok(Reply::Appended(Appended { seq, .. })) = answer else {
        return Ok(answer);
    };
    last.write(txn);
    if is_earlier {
        let row = ConversationRow {
            created: message.time,
            ..row_of(txn, id)?
        };
        txn.put(ConversationRow::key(id), row.encode());
    }
    if let Some((parent, Parent { kind, .. })) = parent.zip(options.parent) {
        let entry = ChildEntry {
            conversation: *id,
            parent,
            kind,
            child: seq,
        };
        txn.put(entry.key(), Vec::new());
    }
    if options.is_private {
        desk.notes.push(seq);
    } else if Parent::is_annotated(options.parent) {
        desk.last_annotation = Some((seq, desk.public_activity(txn, id, before.last_seq)?));
    } else {
        return Ok(answer);
    }
    txn.put(DeskRow::key(id), desk.encode());
    Ok(answer)
}

pub(in crate::data) fn change(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    action: &DeskAction<'_>,
) -> Result<Answer, Fault> {
    let Some(mut head) = head(txn, id)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    if purge::is_erased(txn, &id.kid())? {
        return Ok(Err(Rejection::KeyErased));
    }
    let mut desk = DeskRow::read(txn, id)?;
    let mut action = action;
    if let DeskAction::AtVersion(version, inner) = action
        && *version == desk.version
    {
        action = inner;
        desk.version = version + 1;
    }
    let done = match action {
        DeskAction::AtVersion(..) => Err(Rejection::RecordConflict),
        DeskAction::Reopen(closed) => reopen(txn, id, &mut head, *closed)?,
        DeskAction::Add(person) => join(txn, id, &mut head, &mut desk, person)?.map(drop),
        DeskAction::Remove(kid) => {
            query::participant_number(txn, id, kid)?
                .into_iter()
                .for_each(|number| remove(&mut desk, number));
            Ok(())
        }
        DeskAction::Assign {
            agent,
            remove_previous,
        } => {
            let joined = agent
                .as_ref()
                .map(|agent| join(txn, id, &mut head, &mut desk, agent));
            joined.transpose()?.transpose().map(|new| {
                let previous = desk.assignee.filter(|old| *remove_previous && Some(*old) != new);
                previous.into_iter().for_each(|number| remove(&mut desk, number));
                desk.assignee = new;
            })
        }
        DeskAction::Rename(sealed) => rename(txn, id, sealed)?,
        DeskAction::Write(writes) => records::write(txn, writes)?.map(|_| desk.has_records = true),
    };
    if done.is_ok() {
        txn.put(HeadRow::key(id), head.encode());
        txn.put(DeskRow::key(id), desk.encode());
    }
    Ok(done.map(|()| Reply::Done))
}

fn rename(txn: &mut Txn<'_>, id: &ConversationId, sealed: &[u8]) -> Result<Result<(), Rejection>, Fault> {
    let row = row_of(txn, id)?;
    if purge::is_erased(txn, &row.principal)? {
        return Ok(Err(Rejection::KeyErased));
    }
    let sealed = sealed.to_vec();
    txn.put(
        ConversationRow::key(id),
        ConversationRow { sealed, ..row }.encode(),
    );
    Ok(Ok(()))
}

fn reopen(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    head: &mut HeadRow,
    expected: TimeMs,
) -> Result<Result<(), Rejection>, Fault> {
    match head.state {
        ConversationState::Open => {}
        ConversationState::Closed(time) if time != expected => return Ok(Err(Rejection::RecordConflict)),
        ConversationState::Closed(time) => {
            let ConversationRow {
                tenant, retention, ..
            } = row_of(txn, id)?;
            txn.delete(
                ClosedConversation {
                    tenant,
                    retention,
                    time,
                    id: *id,
                }
                .key(),
            );
            head.state = ConversationState::Open;
        }
    }
    Ok(Ok(()))
}

/// Adds or restores a participant, and returns their number.
fn join(
    txn: &mut Txn<'_>,
    id: &ConversationId,
    head: &mut HeadRow,
    desk: &mut DeskRow,
    person: &NewParticipant<'_>,
) -> Result<Result<u32, Rejection>, Fault> {
    if purge::is_erased(txn, &person.kid)? {
        return Ok(Err(Rejection::KeyErased));
    }
    let joined = participant_number(txn, id, head, person)?;
    desk.removed.retain(|number| Ok(*number) != joined);
    Ok(joined)
}

fn remove(desk: &mut DeskRow, number: u32) {
    desk.assignee = desk.assignee.filter(|assignee| *assignee != number);
    if !desk.removed.contains(&number) {
        desk.removed.push(number);
    }
}
