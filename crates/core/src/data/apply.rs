//! Command dispatch for the data state machine, and operations on conversations. Messages are handled in
//! `append`.

use eunoe_types::{ConversationId, Fault, Kid, LogPosition, Seq, TimeMs, limits};

use super::command::{CreateConversation, NewParticipant, Operation, decode_command};
use super::desk::index::{Changed, Extent};
use super::effects::{self, Hints};
use super::last_head::LastHead;
use super::message_ids::ShortIds;
use super::purge_row::ClosedConversation;
use super::query::head;
use super::reply::{Rejection, Reply, encode_replies};
use super::row::{ConversationRow, ConversationState, HeadRow, ParticipantRow, SubjectRow, UsableKeySets};
use super::split::row::SplitRow;
use super::{append, attach, batch, deletion, desk, purge, records, revise, split, version};
use crate::{Applied, Machine, ShardRange, Txn};

/// The state machine of a data group.
#[derive(Clone, Copy, Debug, Default)]
pub struct DataMachine;

/// The outcome of an operation. Both variants become replies, unlike a fault.
pub(super) type Answer = Result<Reply, Rejection>;

impl Machine for DataMachine {
    fn apply(&self, txn: &mut Txn<'_>, at: LogPosition, command: &[u8]) -> Result<Applied, Fault> {
        let operations = decode_command(command)?;
        let mut replies = Vec::with_capacity(operations.len());
        let mut hints = Hints::default();
        let mut last = LastHead::default();
        let mut changed = Changed::default();
        let mut listed = Vec::new();
        let mut own = SplitRow::read(txn)?;
        let only_appends = operations.iter().all(|it| matches!(it, Operation::Append(_)));
        for operation in &operations {
            if let Some(rejection) = own.as_ref().and_then(|own| own.refuses(operation)) {
                replies.push(Reply::Rejected(rejection));
                continue;
            }
            if deletion::refuses(txn, operation)? {
                replies.push(Reply::Rejected(Rejection::KeyErased));
                continue;
            }
            if !matches!(operation, Operation::Append(_)) {
                last.write(txn);
            }
            let answer = match operation {
                Operation::Create(new) => create(txn, new, None)?,
                Operation::CreateWithShortIds(new) => create(txn, new, Some(ShortIds::default()))?,
                Operation::Append(message) => append::append(txn, &mut last, message, None)?,
                Operation::Close { conversation, time } => close(txn, conversation, *time)?,
                Operation::Purge(request) => purge::purge(txn, request, &mut Vec::new())?,
                Operation::ListedPurge(request) => {
                    let mut purged = Vec::new();
                    let answer = purge::purge(txn, request, &mut purged)?;
                    purged
                        .into_iter()
                        .for_each(|id| changed.note(id, Extent::Revised, None));
                    answer
                }
                Operation::DeleteErased(request) => deletion::delete(txn, request)?,
                Operation::Edit(edit) => revise::edit(txn, edit, false)?,
                Operation::Rectify(edit) => revise::edit(txn, edit, true)?,
                Operation::WriteRecords(writes) => records::write(txn, writes)?,
                Operation::Redact(redact) => revise::redact(txn, redact)?,
                Operation::StoreChunk(chunk) => attach::store(txn, chunk)?,
                Operation::DropUpload(upload) => attach::drop_upload(txn, upload)?,
                Operation::AppendWith(message, options) => desk::apply::append_with(txn, message, *options)?,
                Operation::Batch(messages) => batch::append(txn, messages)?,
                Operation::Desk(conversation, action) => desk::apply::change(txn, conversation, action)?,
                Operation::AtVersion(number, inner) => version::apply_at(txn, *number, inner)?,
                Operation::RaiseVersion(conversation) => version::raise(txn, conversation)?,
                Operation::BuildIndex => {
                    desk::index::build(txn, shards(own.as_ref())).map(|()| Ok(Reply::Done))?
                }
                Operation::StartJournal => desk::journal::start(txn).map(|()| Ok(Reply::Done))?,
                Operation::Split(step) => {
                    let earlier = std::mem::take(&mut changed);
                    listed.extend(desk::index::update(txn, earlier, shards(own.as_ref()))?);
                    split::apply::step(txn, &mut own, *step, at.index).map(|()| Ok(Reply::Done))?
                }
            };
            if let Ok(reply) = &answer
                && let Some(conversation) = operation.conversation()
            {
                hints.note(conversation, operation, reply);
                let head = last.of(&conversation).filter(|_| only_appends);
                changed.note(conversation, Extent::of(operation), head);
            }
            replies.push(answer.unwrap_or_else(Reply::Rejected));
        }
        last.write(txn);
        listed.extend(desk::index::update(txn, changed, shards(own.as_ref()))?);
        let mut effects = hints.into_effects(txn)?;
        effects.append(&mut listed);
        for (operation, reply) in operations.iter().zip(&replies) {
            effects.extend(effects::of_attributes(operation, reply));
        }
        let reply = encode_replies(&replies);
        Ok(Applied { reply, effects })
    }
}

fn shards(split: Option<&SplitRow>) -> ShardRange {
    split.map_or(ShardRange::ALL, |own| own.shards)
}

impl Operation<'_> {
    /// Returns the conversation that the operation changes for readers. A purge changes none, because the
    /// purged data was already unreadable, and neither does an upload that no message refers to.
    pub(super) fn conversation(&self) -> Option<ConversationId> {
        match self {
            Operation::Create(new) | Operation::CreateWithShortIds(new) => Some(new.id),
            Operation::Append(message) | Operation::AppendWith(message, _) => Some(message.conversation),
            Operation::Close { conversation, .. } | Operation::Desk(conversation, _) => Some(*conversation),
            Operation::Edit(edit) | Operation::Rectify(edit) => Some(edit.conversation),
            Operation::Batch(batch) => Some(batch.conversation),
            Operation::Redact(redact) => Some(redact.conversation),
            Operation::AtVersion(_, inner) => inner.conversation(),
            Operation::StoreChunk(_)
            | Operation::RaiseVersion(_)
            | Operation::DropUpload(_)
            | Operation::Purge(_)
            | Operation::ListedPurge(_)
            | Operation::WriteRecords(_)
            | Operation::BuildIndex
            | Operation::StartJournal
            | Operation::DeleteErased(_)
            | Operation::Split(_) => None,
        }
    }
}

fn create(
    txn: &mut Txn<'_>,
    new: &CreateConversation<'_>,
    short_ids: Option<ShortIds>,
) -> Result<Answer, Fault> {
    let mut is_erased = purge::is_erased(txn, &new.id.kid())?;
    for participant in &new.participants {
        is_erased |= purge::is_erased(txn, &participant.kid)?;
    }
    if let Some(bytes) = txn.get(&ConversationRow::key(&new.id))? {
        let row = ConversationRow::decode(&bytes)?;
        if (row.profile, row.principal, row.tenant) != (new.profile, new.principal, new.tenant) {
            return Ok(Err(Rejection::ConversationDiffers));
        }
        // Encryption is randomised, so only a copy of the proposal that created it has the same ciphertext.
        return Ok(Ok(Reply::Created {
            new: !is_erased && row.sealed == new.sealed,
        }));
    }
    if is_erased {
        return Ok(Err(Rejection::KeyErased));
    }
    let row = ConversationRow {
        profile: new.profile,
        principal: new.principal,
        tenant: new.tenant,
        created: new.time,
        retention: new.retention,
        purposes: new.purposes.iter().map(|purpose| (*purpose).to_owned()).collect(),
        sealed: new.sealed.to_vec(),
    };
    txn.put(ConversationRow::key(&new.id), row.encode());
    let mut head = HeadRow {
        last_seq: Seq(0),
        last_time: new.time,
        participants: 0,
        key_sets: 0,
        usable: UsableKeySets::default(),
        revisions: 0,
        short_ids,
        state: ConversationState::Open,
        before_annotations: None,
    };
    for participant in &new.participants {
        // The command's own limit keeps the list within `PARTICIPANTS_MAX`.
        let _number = participant_number(txn, &new.id, &mut head, participant)?;
    }
    txn.put(HeadRow::key(&new.id), head.encode());
    Ok(Ok(Reply::Created { new: true }))
}

/// Returns a participant's number, and adds the participant if new. The caller writes the head.
pub(super) fn participant_number(
    txn: &mut Txn<'_>,
    conversation: &ConversationId,
    head: &mut HeadRow,
    participant: &NewParticipant<'_>,
) -> Result<Result<u32, Rejection>, Fault> {
    let index = SubjectRow::key(&participant.kid, conversation);
    let known = txn.decoded(&index, SubjectRow::decode)?;
    if let Some(number) = known.and_then(|row| row.participant) {
        return Ok(Ok(number));
    }
    let number = head.participants;
    if number as usize >= limits::PARTICIPANTS_MAX {
        return Ok(Err(Rejection::TooManyParticipants));
    }
    head.participants += 1;
    let row = ParticipantRow::encode(&participant.kid, participant.kind, participant.sealed);
    txn.put(ParticipantRow::key(conversation, number), row);
    txn.put(
        index,
        SubjectRow {
            participant: Some(number),
        }
        .encode(),
    );
    Ok(Ok(number))
}

/// Indexes a conversation by an owner of some of its parts.
pub(super) fn index_owner(
    txn: &mut Txn<'_>,
    conversation: &ConversationId,
    owner: &Kid,
) -> Result<(), Fault> {
    let index = SubjectRow::key(owner, conversation);
    if !txn.contains(&index)? {
        txn.put(index, SubjectRow { participant: None }.encode());
    }
    Ok(())
}

pub(super) fn close(txn: &mut Txn<'_>, id: &ConversationId, time: TimeMs) -> Result<Answer, Fault> {
    let Some(mut head) = head(txn, id)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    let since = match head.state {
        ConversationState::Closed(since) => since,
        ConversationState::Open => {
            let since = time.max(head.activity());
            head.state = ConversationState::Closed(since);
            txn.put(HeadRow::key(id), head.encode());
            list_closed(txn, id, since)?;
            since
        }
    };
    Ok(Ok(Reply::Closed { time: since }))
}

/// Indexes a closed conversation by its closing time, unless its key is already erased.
fn list_closed(txn: &mut Txn<'_>, id: &ConversationId, time: TimeMs) -> Result<(), Fault> {
    let row = txn.decoded(&ConversationRow::key(id), ConversationRow::decode)?;
    let row = row.ok_or_else(|| Fault::broken("a head has no conversation"))?;
    if !purge::is_erased(txn, &id.kid())? {
        let closed = ClosedConversation {
            tenant: row.tenant,
            retention: row.retention,
            time,
            id: *id,
        };
        txn.put(closed.key(), Vec::new());
    }
    Ok(())
}
