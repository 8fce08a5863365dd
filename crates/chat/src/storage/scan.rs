//! Scans a key's conversations and their messages in batches, without decrypting anything. A scan passes no
//! barrier.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::ShardRange;
use eunoe_core::data::{
    AttachmentOf, ConversationRow, ConversationsOf, FirstVisitor, MessageRow, MessagesFrom, Page,
    ParticipantByKey, ParticipantKind, ParticipantRow, Profile, ReadLimit, Start, Viewer,
};
use eunoe_types::{ConversationId, Fault, KeyRefs, Kid, Seq};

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
pub struct SealedMessage {
    /// Its stored number.
    pub seq: Seq,
    /// Its encrypted row.
    pub row: MessageRow,
    /// The row of the participant who wrote it.
    pub author: ParticipantRow,
    /// The keys of each of its sections and attachments.
    pub keys: Vec<KeyRefs>,
}

/// The messages of a conversation that still have content.
pub struct SealedMessages<'a> {
    groups: &'a Groups,
    id: ConversationId,
    after: Seq,
}

impl<'a> SealedMessages<'a> {
    /// Starts before the first message.
    pub fn of(groups: &'a Groups, id: ConversationId) -> Self {
        Self {
            groups,
            id,
            after: Seq(0),
        }
    }

    /// Returns the next batch, which may be empty, or `None` after the last.
    pub async fn next_batch(&mut self) -> ApiResult<Option<Vec<SealedMessage>>> {
        if self.after > Seq(0) {
            tokio::task::yield_now().await;
        }
        let page = messages_after(self.groups, &self.id, Viewer::TENANT, self.after).await?;
        let Some((last, _)) = page.messages.last() else {
            return Ok(None);
        };
        self.after = *last;
        let group = self.groups.of(&self.id);
        let missing = || group.damaged(Fault::broken("a message's author or key set is missing"));
        let mut batch = Vec::new();
        for (seq, row) in page.messages {
            let sections = row.sections.iter().filter(|section| !section.envelope.is_empty());
            let sets =
                sections.map(|section| page.key_sets.get(&section.key_set).map(|set| set.refs.clone()));
            let mut keys = sets.collect::<Option<Vec<_>>>().ok_or_else(missing)?;
            for attachment in &row.attachments {
                let set = group
                    .ask(AttachmentOf(self.id, *attachment))
                    .await?
                    .map(|(_, set)| set);
                keys.extend(set.filter(|set| !set.erased).map(|set| set.refs));
            }
            let author = page
                .participants
                .get(&row.participant)
                .ok_or_else(missing)?
                .clone();
            if !keys.is_empty() {
                batch.push(SealedMessage {
                    seq,
                    row,
                    author,
                    keys,
                });
            }
        }
        Ok(Some(batch))
    }

    /// Counts the messages that are left and for which `is_counted` holds.
    pub async fn count(mut self, is_counted: impl Fn(&SealedMessage) -> bool) -> ApiResult<u64> {
        let mut count = 0;
        while let Some(batch) = self.next_batch().await? {
            count += batch.iter().filter(|message| is_counted(message)).count() as u64;
        }
        Ok(count)
    }
}
