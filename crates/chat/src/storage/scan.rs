//! Scans a key's conversations and their messages in batches, without decrypting anything. A scan passes no
//! barrier.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::groups::Groups;
use eunoe_core::ShardRange;
use eunoe_core::data::{
    AttachmentOf, ConversationRow, ConversationsOf, FirstVisitor, MessageRow, MessagesFrom, Operation, Page,
    ParticipantByKey, ParticipantKind, ParticipantRow, Profile, ReadLimit, Redact, RedactionReason,
    Rejection, Reply, Start, Viewer,
};
use eunoe_types::{ConversationId, Fault, KeyRefs, Kid, Seq};

use super::loss::{Loss, Trace};
use crate::records::{conflict, retry_conflicts};

/// Number of conversations read per batch.
const CONVERSATIONS: usize = 64;
/// Limits of a batch of messages.
const MESSAGES: ReadLimit = ReadLimit {
    rows: 256,
    bytes: 256 * 1024,
};

/// The conversations that a subject, purpose or bucket key takes part in.
pub struct Conversations<'a> {
    groups: &'a Groups,
    /// The shards that are left.
    shards: Option<ShardRange>,
    kid: Kid,
    after: Option<ConversationId>,
    /// The rest of the current batch, the next one last.
    batch: Vec<(ConversationId, ConversationRow)>,
}

impl<'a> Conversations<'a> {
    /// Starts before the first conversation of a key, in all shards.
    pub fn of(groups: &'a Groups, kid: Kid) -> Self {
        Self::within(groups, ShardRange::ALL, kid)
    }

    /// Scans only the shards that one group has, or had.
    pub fn within(groups: &'a Groups, shards: ShardRange, kid: Kid) -> Self {
        Self {
            groups,
            shards: Some(shards),
            kid,
            after: None,
            batch: Vec::new(),
        }
    }

    /// Returns the next conversation and its row.
    pub async fn next(&mut self) -> ApiResult<Option<(ConversationId, ConversationRow)>> {
        while self.batch.is_empty()
            && let Some(shards) = self.shards
        {
            let kid = self.kid;
            let after = self.after;
            let rows = CONVERSATIONS;
            if after.is_some() {
                tokio::task::yield_now().await;
            }
            let from = after.map_or(shards.first(), |id| id.shard());
            let (batch, next) = self
                .groups
                .ask_from(from, || ConversationsOf { kid, after, rows })
                .await?;
            self.after = batch.get(rows - 1).map(|(last, _)| *last);
            self.batch.extend(batch.into_iter().rev());
            if self.after.is_none() {
                self.shards = next.and_then(|next| ShardRange::new(next.0, shards.last().0));
            }
        }
        Ok(self.batch.pop())
    }
}

/// Returns the person whom a SUPPORT conversation is about: its first visitor, who is the principal unless
/// the conversation was created without a visitor or by an earlier release.
pub async fn served_person(groups: &Groups, id: &ConversationId, principal: Kid) -> ApiResult<Kid> {
    Ok(groups.of(id).ask(FirstVisitor(*id)).await?.unwrap_or(principal))
}

/// A conversation in which a person takes part.
pub struct Participation {
    /// The conversation.
    pub id: ConversationId,
    /// Whether the person owns what they write in it, unlike staff.
    pub is_owner: bool,
    /// Whether it is about the person.
    pub is_served: bool,
}

/// The conversations in use in which some people take part.
pub struct Participations<'a> {
    groups: &'a Groups,
    /// The people who are left.
    people: &'a [Kid],
    /// Those of the first of them.
    conversations: Option<Conversations<'a>>,
}

impl<'a> Participations<'a> {
    /// Starts before the first conversation of the first of these people.
    pub fn of(groups: &'a Groups, people: &'a [Kid]) -> Self {
        Self {
            groups,
            people,
            conversations: None,
        }
    }

    /// Returns the next participation, or `None` after the last.
    pub async fn next(&mut self) -> ApiResult<Option<Participation>> {
        let groups = self.groups;
        while let Some((&person, others)) = self.people.split_first() {
            let conversations = self
                .conversations
                .get_or_insert_with(|| Conversations::of(groups, person));
            let Some((id, row)) = conversations.next().await? else {
                self.people = others;
                self.conversations = None;
                continue;
            };
            let (own, visitor) = groups
                .of(&id)
                .ask((ParticipantByKey(id, person), FirstVisitor(id)))
                .await?;
            if let Some((_, own)) = own
                && groups.is_in_use(id.kid())?
            {
                return Ok(Some(Participation {
                    id,
                    is_owner: own.kind == ParticipantKind::Visitor || row.profile == Profile::Peer,
                    is_served: row.profile == Profile::Support && visitor.unwrap_or(row.principal) == person,
                }));
            }
        }
        Ok(None)
    }
}

/// Returns the batch of the messages that a reader sees after `after`. It is empty after the last one.
pub async fn messages_after(
    groups: &Groups,
    id: &ConversationId,
    viewer: Viewer,
    after: Seq,
) -> ApiResult<Page> {
    let query = MessagesFrom {
        id: *id,
        viewer,
        start: Start::Seq(Seq(after.0.saturating_add(1))),
        backward: false,
        limit: MESSAGES,
    };
    Ok(groups.of(id).ask(query).await?.page)
}

/// A message that still has content.
pub struct SealedMessage<'a> {
    /// Its encrypted row.
    pub row: &'a MessageRow,
    /// The row of the participant who wrote it.
    pub author: &'a ParticipantRow,
    /// The keys of each of its sections and attachments.
    pub keys: Vec<KeyRefs>,
}

/// Selects messages.
pub(crate) type Filter<'a> = &'a (dyn Fn(&SealedMessage<'_>) -> Result<bool, Fault> + Sync);

/// Returns the selected messages of the batch after `after`, and the batch's last message.
async fn select(
    groups: &Groups,
    id: &ConversationId,
    after: Seq,
    filter: Filter<'_>,
) -> ApiResult<Option<(Vec<Seq>, Seq)>> {
    let page = messages_after(groups, id, Viewer::TENANT, after).await?;
    let missing = || {
        groups
            .of(id)
            .damaged(Fault::broken("a message's author or key set is missing"))
    };
    let mut selected = Vec::new();
    for (seq, row) in &page.messages {
        let sections = row.sections.iter().filter(|section| !section.envelope.is_empty());
        let sets = sections.map(|section| page.key_sets.get(&section.key_set).map(|set| set.refs.clone()));
        let mut keys = sets.collect::<Option<Vec<_>>>().ok_or_else(missing)?;
        for attachment in &row.attachments {
            let set = groups
                .of(id)
                .ask(AttachmentOf(*id, *attachment))
                .await?
                .map(|(_, set)| set);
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
pub async fn count(groups: &Groups, id: &ConversationId, filter: Filter<'_>) -> ApiResult<u64> {
    let mut after = Seq(0);
    let mut count = 0;
    while let Some((selected, last)) = select(groups, id, after, filter).await? {
        after = last;
        count += selected.len() as u64;
        tokio::task::yield_now().await;
    }
    Ok(count)
}

/// Redacts the selected messages of a conversation, and returns their number. Fails once a legal hold covers it.
pub async fn redact(groups: &Groups, tenant: Kid, id: &ConversationId, filter: Filter<'_>) -> ApiResult<u64> {
    let mut after = Seq(0);
    let mut count = 0;
    while let Some((selected, last)) = select(groups, id, after, filter).await? {
        after = last;
        count += selected.len() as u64;
        match selected.is_empty() {
            true => tokio::task::yield_now().await,
            false => retry_conflicts(|| redact_batch(groups, tenant, id, &selected)).await?,
        }
    }
    Ok(count)
}

async fn redact_batch(groups: &Groups, tenant: Kid, id: &ConversationId, selected: &[Seq]) -> ApiResult<()> {
    groups.of(id).barrier(BARRIER_TIMEOUT).await?;
    let loss = Loss::of_message(groups, tenant, id).await?;
    let redact = |seq: &Seq| {
        let redaction = Redact {
            conversation: *id,
            seq: *seq,
            time: groups.clock().date_or_own(),
            reason: RedactionReason::Other,
        };
        loss.commit(Operation::Redact(redaction), Trace::Derived)
    };
    let replies = futures::future::try_join_all(selected.iter().map(redact)).await?;
    match replies.contains(&Reply::Rejected(Rejection::RecordConflict)) {
        true => Err(conflict()),
        false => Ok(()),
    }
}
