//! Applies the operations of a desk.

use eunoe_types::{ConversationId, Fault, Seq, TimeMs, limits};

use super::command::{AppendOptions, DeskAction};
use super::row::DeskRow;
use crate::Txn;
use crate::data::apply::{Answer, participant_number};
use crate::data::command::{Append, NewParticipant};
use crate::data::last_head::LastHead;
use crate::data::purge_row::ClosedConversation;
use crate::data::query::{self, conversation, head, message_seq};
use crate::data::reply::{Rejection, Reply};
use crate::data::row::{ConversationRow, ConversationState, HeadRow};
use crate::data::{append, purge, records};

fn row_of(txn: &Txn<'_>, id: &ConversationId) -> Result<ConversationRow, Fault> {
    conversation(txn, id)?.ok_or_else(|| Fault::broken("a head has no conversation"))
}

/// Appends a private note, or a message with its original time.
pub(in crate::data) fn append_with(
    txn: &mut Txn<'_>,
    message: &Append<'_>,
    options: AppendOptions,
) -> Result<Answer, Fault> {
    let (id, mut last) = (&message.conversation, LastHead::default());
    let mut desk = DeskRow::read(txn, id)?;
    if options.is_private
        && desk.notes.len() == limits::NOTES_MAX
        && message_seq(txn, id, &message.id)?.is_none()
    {
        return Ok(Err(Rejection::TooManyNotes));
    }
    let empty = head(txn, id)?.filter(|head| head.last_seq == Seq(0) && message.time < head.last_time);
    let earlier = empty.filter(|_| options.is_backdated);
    if let Some(head) = earlier.clone() {
        // It is written only if the message is.
        last.keep(
            *id,
            HeadRow {
                last_time: message.time,
                ..head
            },
        );
    }
    let answer = append::append(txn, &mut last, message)?;
    let Ok(Reply::Appended(appended)) = &answer else {
        return Ok(answer);
    };
    last.write(txn);
    if earlier.is_some() {
        let row = ConversationRow {
            created: message.time,
            ..row_of(txn, id)?
        };
        txn.put(ConversationRow::key(id), row.encode());
    }
    if options.is_private {
        desk.notes.push(appended.seq);
        txn.put(DeskRow::key(id), desk.encode());
    }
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
        (action, desk.version) = (inner, version + 1);
    }
    let done = match action {
        DeskAction::AtVersion(..) => Err(Rejection::RecordConflict),
        DeskAction::Reopen(closed) => reopen(txn, id, &mut head, *closed)?,
        DeskAction::Add(person) => join(txn, id, (&mut head, &mut desk), person)?.map(drop),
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
                .map(|agent| join(txn, id, (&mut head, &mut desk), agent));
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
    (head, desk): (&mut HeadRow, &mut DeskRow),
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
