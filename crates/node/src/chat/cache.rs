//! Per-node conversation cache, so that an append needs no read. It holds the attributes fixed at creation
//! and the numbers of participants and key sets. All cached data is committed and immutable, and none of it
//! is plaintext content.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use eunoe_core::StateView;
use eunoe_core::data::{self, Appended, ConversationRow, ParticipantKind, Profile};
use eunoe_crypto::KeyRefs;
use eunoe_custody::Tenant;
use eunoe_types::{ConversationId, Fault, Kid, RetentionClass};

use super::ConversationName;
use super::tail::live::RecentRows;
use crate::api_error::{ApiError, ApiResult};
use crate::call::CallContext;

/// Number of most recent key sets cached per conversation.
const KEY_SETS: usize = 8;

/// A cached conversation.
pub(crate) struct CachedConversation {
    pub(crate) id: ConversationId,
    pub(crate) profile: Profile,
    pub(crate) principal: Kid,
    /// Whether the first participant is an agent or a bot.
    pub(crate) is_staff_led: bool,
    pub(crate) purposes: Vec<String>,
    pub(crate) retention: RetentionClass,
    tenant: Kid,
    /// The first visitor of a conversation that staff opened, once one has joined.
    pub(crate) visitor: OnceLock<Kid>,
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
    pub(crate) fn tenant(&self) -> Kid {
        self.tenant
    }

    /// Whether it is a SUPPORT conversation that was created without a visitor, and is its own principal.
    pub(crate) fn is_own_principal(&self) -> bool {
        self.profile == Profile::Support && self.principal == self.id.kid()
    }

    /// Returns the index of a purpose in the conversation's list.
    pub(crate) fn purpose(&self, name: &str) -> ApiResult<u8> {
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

    pub(super) fn recent_rows(&self) -> MutexGuard<'_, RecentRows> {
        self.recent_rows.lock().unwrap_or_else(PoisonError::into_inner)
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
pub(crate) fn by_external_ref(reference: &str) -> Vec<u8> {
    [&[0], reference.as_bytes()].concat()
}

/// The error for a conversation that does not exist or that the caller may not access. The two cases must be
/// indistinguishable.
pub(crate) fn conversation_not_found(field: &'static str) -> ApiError {
    ApiError::not_found(field, "no such conversation")
}

/// Finds conversations, and caches what does not change about them.
pub(crate) struct ConversationCache {
    pub(crate) context: Arc<CallContext>,
    pub(crate) entries: quick_cache::sync::Cache<ConversationId, Arc<CachedConversation>>,
}

impl ConversationCache {
    /// Evicts a conversation whose cached numbers proved wrong.
    pub(crate) fn evict(&self, id: &ConversationId) {
        self.entries.remove(id);
    }

    /// Returns a conversation of `tenant`.
    pub(crate) async fn conversation(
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
    pub(crate) async fn cached(&self, id: &ConversationId) -> ApiResult<Option<Arc<CachedConversation>>> {
        if let Some(cached) = self.entries.get(id) {
            return Ok(Some(cached));
        }
        let group = self.context.groups.of(id);
        let mut row = group.with_view(|view| load(view, id))??;
        if row.is_none() {
            self.context.barrier_of(group).await?;
            row = group.with_view(|view| load(view, id))??;
        }
        let cached = row.map(Arc::new);
        if let Some(cached) = &cached {
            self.entries.insert(*id, Arc::clone(cached));
        }
        Ok(cached)
    }

    /// Resolves a conversation's name to its id.
    pub(crate) async fn resolve(
        &self,
        tenant: &Tenant,
        name: &ConversationName,
    ) -> ApiResult<ConversationId> {
        let reference = match name {
            ConversationName::Id(id) => return Ok(*id),
            ConversationName::ExternalRef(reference) => by_external_ref(reference),
        };
        if let Some(id) = self.context.keys.known_conversation(tenant, &reference)? {
            return Ok(id);
        }
        self.context.keys.barrier().await?;
        let id = self.context.keys.known_conversation(tenant, &reference)?;
        id.ok_or_else(|| conversation_not_found("conversation.external_ref"))
    }
}

fn load(view: &dyn StateView, id: &ConversationId) -> Result<Option<CachedConversation>, Fault> {
    let Some(row) = data::conversation(view, id)? else {
        return Ok(None);
    };
    let ConversationRow {
        profile,
        principal,
        tenant,
        purposes,
        retention,
        ..
    } = row;
    let mut numbers = Numbers::default();
    let participants = data::participants(view, id)?;
    let is_staff_led = participants
        .first()
        .is_some_and(|first| first.kind != ParticipantKind::Visitor);
    for (number, participant) in (0..).zip(participants) {
        numbers.participants.insert(participant.kid, number);
    }
    if let Some(head) = data::head(view, id)? {
        let newest = head.key_sets.saturating_sub(KEY_SETS as u32);
        for number in newest.max(head.usable.from)..head.key_sets {
            if let Some(set) = data::key_set(view, id, number)? {
                numbers.cache_key_set(&set.refs, number);
            }
        }
    }
    Ok(Some(CachedConversation {
        id: *id,
        profile,
        principal,
        is_staff_led,
        purposes,
        retention,
        tenant,
        visitor: OnceLock::new(),
        numbers: Mutex::new(numbers),
        recent_rows: Mutex::default(),
    }))
}
