//! Scans a key's conversations and their messages in batches, without decrypting anything. A scan sees this
//! node's applied state.

use eunoe_core::control;
use eunoe_core::data::{
    self, ConversationRow, MessageRow, Operation, ParticipantKind, ParticipantRow, Profile, Redact,
    RedactionReason,
};

use eunoe_types::{ConversationId, Fault, KeyRefs, Kid, Seq};

use super::decrypt::EncryptedPage;
use super::read::ReadLimit;
use super::sight::Sight;
use crate::api_error::ApiResult;
use crate::gate::participation::Viewer;
use crate::groups::DataGroup;
use crate::groups::Groups;
use crate::rights::holds::held::legal_hold;

/// Number of conversations read per batch.
const CONVERSATIONS: usize = 256;
/// Limits of a batch of messages.
const MESSAGES: ReadLimit = ReadLimit {
    rows: 256,
    bytes: 256 * 1024,
};

/// The conversations that a subject, purpose or bucket key takes part in.
pub(crate) struct Conversations<'a> {
    /// The groups that are left.
    groups: &'a [DataGroup],
    kid: Kid,
    after: Option<ConversationId>,
    /// The rest of the current batch, the next one last.
    batch: Vec<ConversationId>,
}

impl<'a> Conversations<'a> {
    pub(crate) fn of(groups: &'a [DataGroup], kid: Kid) -> Self {
        Self {
            groups,
            kid,
            after: None,
            batch: Vec::new(),
        }
    }

    /// Returns the next conversation and its row.
    pub(crate) async fn next(&mut self) -> Result<Option<(ConversationId, ConversationRow)>, Fault> {
        while let Some((group, later)) = self.groups.split_first() {
            if let Some(id) = self.batch.pop() {
                self.after = Some(id);
                let row = group.with_view(|view| data::conversation(view, &id))??;
                return Ok(Some((
                    id,
                    row.ok_or_else(|| Fault::broken("a key refers to a missing conversation"))?,
                )));
            }
            if self.after.is_some() {
                tokio::task::yield_now().await;
            }
            let (kid, after) = (&self.kid, self.after.as_ref());
            self.batch =
                group.with_view(|view| data::conversations_of(view, kid, after, CONVERSATIONS))??;
            self.batch.reverse();
            if self.batch.is_empty() {
                (self.groups, self.after) = (later, None);
            }
        }
        Ok(None)
    }
}

/// Returns the person whom a SUPPORT conversation is about: its first visitor, who is the principal unless
/// the conversation was created without a visitor or by an earlier release.
pub(crate) fn served_person(groups: &Groups, id: &ConversationId, principal: Kid) -> Result<Kid, Fault> {
    groups.of(id).with_view(|view| {
        let is_visitor = |row: &ParticipantRow| row.kind == ParticipantKind::Visitor;
        if data::participant(view, id, 0)?.is_none_or(|first| is_visitor(&first)) {
            return Ok(principal);
        }
        Ok(data::participants(view, id)?
            .into_iter()
            .find(is_visitor)
            .map_or(principal, |row| row.kid))
    })?
}

/// A conversation in which a person takes part.
pub(crate) struct Participation {
    pub(crate) id: ConversationId,
    /// Whether the person owns what they write in it, unlike staff.
    pub(crate) is_owner: bool,
    /// Whether it is about the person.
    pub(crate) is_served: bool,
}

/// Returns whether one of these people takes part in a conversation that is in use and matches.
pub(crate) async fn takes_part_in_any(
    groups: &Groups,
    people: &[Kid],
    matches: &(dyn Fn(&Participation) -> Result<bool, Fault> + Sync),
) -> Result<bool, Fault> {
    for person in people {
        let mut conversations = Conversations::of(groups.data(), *person);
        while let Some((id, row)) = conversations.next().await? {
            let participants = groups.of(&id).with_view(|view| data::participants(view, &id))??;
            let Some(own) = participants.iter().find(|row| row.kid == *person) else {
                continue;
            };
            let participation = Participation {
                id,
                is_owner: own.kind == ParticipantKind::Visitor || row.profile == Profile::Peer,
                is_served: row.profile == Profile::Support
                    && served_person(groups, &id, row.principal)? == *person,
            };
            if groups.is_in_use(id.kid())? && matches(&participation)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns the batch of the messages that a reader sees after `after`. It is empty after the last one.
pub(crate) fn messages_after(
    groups: &Groups,
    id: &ConversationId,
    viewer: Viewer,
    after: Seq,
) -> Result<EncryptedPage, Fault> {
    let range = (Seq(after.0 + 1), Seq(u64::MAX / 2));
    groups
        .of(id)
        .with_view(|view| Sight::read(view, id, viewer)?.page(view, id, range, false, MESSAGES))?
}

/// A message that still has content.
pub(crate) struct SealedMessage<'a> {
    pub(crate) row: &'a MessageRow,
    pub(crate) author: &'a ParticipantRow,
    /// The keys of each of its sections and attachments.
    pub(crate) keys: Vec<KeyRefs>,
}

/// Selects messages.
pub(crate) type Filter<'a> = &'a (dyn Fn(&SealedMessage<'_>) -> Result<bool, Fault> + Sync);

/// Returns the selected messages of the batch after `after`, and the batch's last message.
fn select(
    groups: &Groups,
    id: &ConversationId,
    after: Seq,
    filter: Filter<'_>,
) -> Result<Option<(Vec<Seq>, Seq)>, Fault> {
    let page = messages_after(groups, id, Viewer::TENANT, after)?;
    let missing = || Fault::broken("a message's author, key set or attachment is missing");
    let mut selected = Vec::new();
    for (seq, row) in &page.messages {
        let sections = row.sections.iter().filter(|section| !section.envelope.is_empty());
        let sets = sections.map(|section| page.key_sets.get(&section.key_set).map(|set| set.refs.clone()));
        let mut keys = sets.collect::<Option<Vec<_>>>().ok_or_else(missing)?;
        for attachment in &row.attachments {
            let set = groups.of(id).with_view(|view| {
                let row = data::attachment(view, id, attachment)?;
                row.map_or(Ok(None), |row| data::key_set(view, id, row.key_set))
            })??;
            keys.extend(set.filter(|set| !set.erased).map(|set| set.refs));
        }
        let author = page.participants.get(&row.participant).ok_or_else(missing)?;
        if !keys.is_empty() && filter(&SealedMessage { row, author, keys })? {
            selected.push(*seq);
        }
    }
    Ok(page.messages.last().map(|(last, _)| (selected, *last)))
}

/// Counts the selected messages of a conversation.
pub(crate) async fn count(groups: &Groups, id: &ConversationId, filter: Filter<'_>) -> Result<u64, Fault> {
    let (mut after, mut count) = (Seq(0), 0);
    while let Some((selected, last)) = select(groups, id, after, filter)? {
        (after, count) = (last, count + selected.len() as u64);
        tokio::task::yield_now().await;
    }
    Ok(count)
}

/// Redacts the selected messages of a conversation, and returns their number. Fails once a legal hold pins
/// it.
pub(crate) async fn redact(groups: &Groups, id: &ConversationId, filter: Filter<'_>) -> ApiResult<u64> {
    let (mut after, mut count) = (Seq(0), 0);
    while let Some((selected, last)) = select(groups, id, after, filter)? {
        (after, count) = (last, count + selected.len() as u64);
        let redaction = |seq| {
            data::encode_operation(&Operation::Redact(Redact {
                conversation: *id,
                seq,
                time: groups.clock().date_or_own(),
                reason: RedactionReason::Other,
            }))
        };
        let operations: Vec<Vec<u8>> = selected.into_iter().map(redaction).collect();
        if operations.is_empty() {
            tokio::task::yield_now().await;
            continue;
        }
        if groups
            .control()
            .with_view(|view| control::is_pinned(view, &id.kid()))??
        {
            return Err(legal_hold(
                "a legal hold was placed on the conversation meanwhile",
            ));
        }
        let command = data::encode_command(operations.iter().map(Vec::as_slice));
        groups.of(id).propose(command.into()).await?;
    }
    Ok(count)
}
