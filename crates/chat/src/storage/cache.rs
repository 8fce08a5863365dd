//! Per-node conversation cache, so that an append needs no read. It holds the attributes fixed at creation
//! and the numbers of participants and key sets. All cached data is committed and immutable, and none of it
//! is plaintext content.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::{DataGroup, Groups};
use eunoe_core::data::{
    Appended, ConversationOf, FirstVisitor, MessageRow, Page, ParticipantKind, ParticipantRow,
    ParticipantsOf, Profile, Query, RecentKeySets,
};
use eunoe_crypto::KeyRefs;
use eunoe_keyring::{ScanCache, Tenant};
use eunoe_types::{ConversationId, Kid, RetentionClass, Seq, TimeMs};
use foldhash::HashMap;

use super::naming::ConversationName;
use super::recent_rows::RecentRows;
use crate::call::CallContext;

/// Number of most recent key sets cached per conversation.
const KEY_SETS: usize = RecentKeySets::MAX as usize;

/// A cached conversation.
pub struct CachedConversation {
    /// The conversation's id.
    pub id: ConversationId,
    pub(crate) profile: Profile,
    /// The key of its principal.
    pub principal: Kid,
    /// Whether the first participant is an agent or a bot.
    pub(crate) is_staff_led: bool,
    /// The purposes that it lists.
    pub purposes: Vec<String>,
    /// Determines when its messages expire.
    pub retention: RetentionClass,
    pub(crate) created: TimeMs,
    /// The number of its group's last recovery when it was read. A later one may reuse its numbers.
    pub(crate) recovery: u32,
    tenant: Kid,
    /// The first visitor of a conversation that staff opened, once one has joined.
    visitor: OnceLock<Kid>,
    numbers: Mutex<Numbers>,
    recent_rows: Mutex<RecentRows>,
}

/// The participant and key-set numbers that appends refer to.
#[derive(Default)]
pub(crate) struct Numbers {
    participants: HashMap<Kid, u32>,
    key_sets: VecDeque<(KeyRefs, u32)>,
}

impl Numbers {
    /// Returns a participant's number.
    pub(crate) fn participant(&self, kid: &Kid) -> Option<u32> {
        self.participants.get(kid).copied()
    }

    /// Returns a key set's number.
    pub(crate) fn key_set(&self, refs: &KeyRefs) -> Option<u32> {
        self.key_sets
            .iter()
            .find(|(cached, _)| cached == refs)
            .map(|(_, number)| *number)
    }

    fn cache_key_set(&mut self, refs: &KeyRefs, number: u32) {
        if self.key_set(refs).is_none() {
            if self.key_sets.len() == KEY_SETS {
                self.key_sets.pop_front();
            }
            self.key_sets.push_back((refs.clone(), number));
        }
    }
}

impl CachedConversation {
    /// Returns the kid of the tenant's key.
    pub fn tenant(&self) -> Kid {
        self.tenant
    }

    /// Whether it is a SUPPORT conversation that was created without a visitor, and is its own principal.
    pub(crate) fn is_own_principal(&self) -> bool {
        self.profile == Profile::Support && self.principal == self.id.kid()
    }

    /// Returns the person whom a SUPPORT conversation is about. One that staff opened has none until a visitor joins
    /// and this node has [learnt](Self::learn_visitor) of that.
    pub fn served(&self) -> Option<Kid> {
        let person = self.visitor.get().copied().unwrap_or(self.principal);
        let has_no_visitor = self.is_staff_led && person == self.id.kid();
        (self.profile == Profile::Support && !has_no_visitor).then_some(person)
    }

    /// Whether it is a SUPPORT conversation of staff whose first visitor is not known.
    pub(crate) fn awaits_visitor(&self) -> bool {
        self.profile == Profile::Support && self.is_staff_led && self.visitor.get().is_none()
    }

    /// Records the first visitor, if there is one.
    pub(crate) fn note_visitor(&self, first: Option<Kid>) {
        if let Some(kid) = first.filter(|_| self.awaits_visitor()) {
            self.visitor.get_or_init(|| kid);
        }
    }

    /// Finds out whether a visitor has joined. The policy check reads no data group, so this precedes it, and follows
    /// any barrier.
    pub(crate) async fn learn_visitor(&self, groups: &Groups) -> ApiResult<()> {
        if self.awaits_visitor() {
            self.note_visitor(groups.of(&self.id).ask(FirstVisitor(self.id)).await?);
        }
        Ok(())
    }

    /// Returns the index of a purpose in the conversation's list.
    pub fn purpose(&self, name: &str) -> ApiResult<u8> {
        let index = self.purposes.iter().position(|purpose| purpose == name);
        index.and_then(|index| u8::try_from(index).ok()).ok_or_else(|| {
            let reason = "must be one of the conversation's purposes";
            ApiError {
                reason: "PURPOSE_NOT_ALLOWED",
                ..ApiError::invalid("purpose", reason)
            }
        })
    }

    /// Returns the name of the purpose with this index.
    pub(crate) fn purpose_name(&self, number: u8) -> &str {
        self.purposes.get(usize::from(number)).map_or("", String::as_str)
    }

    pub(crate) fn numbers(&self) -> MutexGuard<'_, Numbers> {
        // Numbers are inserted one at a time, so they remain valid after a panic between two inserts.
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn recent_rows(&self) -> MutexGuard<'_, RecentRows> {
        self.recent_rows.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Builds the page of one message, if the rows that it refers to are remembered.
    pub fn page_of(&self, seq: Seq, row: &MessageRow) -> Option<Page> {
        self.recent_rows().page(seq, row)
    }

    /// Remembers the rows that the last message of a page refers to.
    pub fn remember(&self, page: &Page) {
        self.recent_rows().remember(page);
    }

    /// Caches the numbers in an append reply.
    pub(crate) fn cache_numbers<'a>(
        &self,
        author: Kid,
        sets: impl Iterator<Item = &'a KeyRefs>,
        appended: &Appended,
    ) {
        let mut numbers = self.numbers();
        numbers.participants.insert(author, appended.participant);
        sets.zip(&appended.key_sets)
            .for_each(|(refs, number)| numbers.cache_key_set(refs, *number));
    }
}

/// Returns the lookup name for an external reference. The first byte distinguishes it from request ids.
pub fn by_external_ref(reference: &str) -> Vec<u8> {
    [&[0], reference.as_bytes()].concat()
}

/// The error for a conversation that does not exist or that the caller may not access. The two cases must be
/// indistinguishable.
pub fn conversation_not_found(field: &'static str) -> ApiError {
    ApiError::not_found(field, "no such conversation")
}

/// Finds conversations, and caches what does not change about them.
pub struct ConversationCache {
    pub(crate) context: Arc<CallContext>,
    pub(crate) entries: ScanCache<ConversationId, Arc<CachedConversation>>,
}

impl ConversationCache {
    /// Evicts a conversation whose cached numbers proved wrong.
    pub(crate) fn evict(&self, id: &ConversationId) {
        self.entries.remove(id);
    }

    /// Returns a conversation of `tenant`.
    pub async fn conversation(
        &self,
        tenant: &Tenant,
        id: &ConversationId,
        field: &'static str,
    ) -> ApiResult<Arc<CachedConversation>> {
        let cached = self.cached(id).await?;
        // Report another tenant's conversation as not found, so that its existence is not revealed.
        cached
            .filter(|cached| cached.tenant == tenant.key().kid())
            .ok_or_else(|| conversation_not_found(field))
    }

    /// Returns a conversation of any tenant.
    pub async fn cached(&self, id: &ConversationId) -> ApiResult<Option<Arc<CachedConversation>>> {
        if let Some(cached) = self.current(id) {
            cached.learn_visitor(&self.context.groups).await?;
            return Ok(Some(cached));
        }
        // Boxed, because most calls find it in the cache.
        Box::pin(self.load(id)).await
    }

    /// Caches conversations of one group, with as few calls to a replica as possible.
    pub async fn preload(
        &self,
        group: DataGroup<'_>,
        ids: impl Iterator<Item = ConversationId>,
    ) -> ApiResult<()> {
        let missing = ids.filter(|id| self.current(id).is_none());
        let missing = Vec::from_iter(missing.map(|id| (id, self.context.groups.recovery_of(&id))));
        let queries = Vec::from_iter(missing.iter().map(|(id, _)| query(*id)));
        for ((id, recovery), rows) in missing.into_iter().zip(group.ask_all(&queries).await?) {
            self.insert(id, recovery, rows);
        }
        Ok(())
    }

    fn current(&self, id: &ConversationId) -> Option<Arc<CachedConversation>> {
        let cached = self.entries.get(id)?;
        (cached.recovery == self.context.groups.recovery_of(id)).then_some(cached)
    }

    async fn load(&self, id: &ConversationId) -> ApiResult<Option<Arc<CachedConversation>>> {
        let group = self.context.groups.of(id);
        let recovery = self.context.groups.recovery_of(id);
        if let Some(cached) = self.insert(*id, recovery, group.ask(query(*id)).await?) {
            return Ok(Some(cached));
        }
        self.context.barrier_of(group).await?;
        Ok(self.insert(*id, recovery, group.ask(query(*id)).await?))
    }

    fn insert(
        &self,
        id: ConversationId,
        recovery: u32,
        rows: <Load as Query>::Answer,
    ) -> Option<Arc<CachedConversation>> {
        let cached = Arc::new(from_rows(id, recovery, rows)?);
        self.entries.insert(id, Arc::clone(&cached));
        Some(cached)
    }

    /// Resolves a conversation's name to its id.
    pub async fn resolve(&self, tenant: &Tenant, name: &ConversationName) -> ApiResult<ConversationId> {
        let reference = match name {
            ConversationName::Id(id) => return Ok(*id),
            ConversationName::ExternalRef(reference) => by_external_ref(reference),
        };
        let keys = &self.context.keys;
        let known = keys.known_conversation(tenant, &reference)?;
        if let Some(id) = known.filter(|id| !keys.is_fenced(&id.kid())) {
            return Ok(id);
        }
        // Another node may have just given the reference to a new conversation, also after an erasure.
        keys.barrier().await?;
        let id = keys.known_conversation(tenant, &reference)?;
        id.ok_or_else(|| conversation_not_found("conversation.external_ref"))
    }
}

/// The query for what is cached.
type Load = (ConversationOf, ParticipantsOf, RecentKeySets);

fn query(id: ConversationId) -> Load {
    (ConversationOf(id), ParticipantsOf(id), RecentKeySets(id))
}

fn from_rows(
    id: ConversationId,
    recovery: u32,
    (row, participants, key_sets): <Load as Query>::Answer,
) -> Option<CachedConversation> {
    let row = row?;
    let mut numbers = Numbers::default();
    numbers
        .participants
        .extend(participants.iter().map(|it| it.kid).zip(0..));
    for (number, set) in key_sets {
        numbers.cache_key_set(&set.refs, number);
    }
    let is_visitor = |it: &&ParticipantRow| it.kind == ParticipantKind::Visitor;
    let cached = CachedConversation {
        id,
        profile: row.profile,
        principal: row.principal,
        is_staff_led: participants.first().is_some_and(|first| !is_visitor(&first)),
        purposes: row.purposes,
        retention: row.retention,
        created: row.created,
        recovery,
        tenant: row.tenant,
        visitor: OnceLock::new(),
        numbers: Mutex::new(numbers),
        recent_rows: Mutex::default(),
    };
    cached.note_visitor(participants.iter().find(is_visitor).map(|it| it.kid));
    Some(cached)
}
