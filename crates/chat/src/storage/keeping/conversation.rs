//! Finds the owners of a conversation's messages and details.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::KeyState;
use eunoe_core::data::{ConversationOf, KeyCounts, KeysAfter, ParticipantKind, ParticipantsOf, Profile};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ConversationId, Fault, KeyRefs, Kid};

use super::{Keeping, Removal, Verdict};
use crate::storage::held;
use crate::storage::scan::SealedMessages;

/// What the values of one conversation have in common.
pub struct ConversationOwners<'a> {
    keeping: Keeping<'a>,
    id: ConversationId,
    is_held: bool,
    visitors: Vec<Kid>,
    /// The person whom a SUPPORT conversation is about. They own all of it.
    served: Option<Kid>,
    /// An earlier release made the staff who opened a conversation its principal, but they own none of it.
    opener: Option<Kid>,
}

impl<'a> Keeping<'a> {
    /// Reads the holds and the people of a conversation.
    pub async fn conversation(self, id: ConversationId) -> ApiResult<ConversationOwners<'a>> {
        let is_held = Box::pin(held::is_held(self.groups, self.tenant, &id)).await?;
        self.conversation_with_hold(id, is_held && !sabotage::is(Sabotage::IgnoredPin))
            .await
    }

    pub(super) async fn conversation_with_hold(
        self,
        id: ConversationId,
        is_held: bool,
    ) -> ApiResult<ConversationOwners<'a>> {
        let mut owners = ConversationOwners {
            keeping: self,
            id,
            is_held,
            visitors: Vec::new(),
            served: None,
            opener: None,
        };
        if is_held || !self.may_be_restricted(Removal::ByController)? {
            return Ok(owners);
        }
        let query = (ConversationOf(id), ParticipantsOf(id));
        let (row, participants) = self.groups.of(&id).ask(query).await?;
        let visitors = participants
            .iter()
            .filter(|it| it.kind == ParticipantKind::Visitor);
        owners.visitors.extend(visitors.map(|it| it.kid));
        if let Some(row) = row.filter(|row| row.profile == Profile::Support) {
            let served = owners.visitors.first().copied().unwrap_or(row.principal);
            owners.served = Some(served);
            owners.opener = Some(row.principal).filter(|principal| *principal != served);
        }
        Ok(owners)
    }
}

impl ConversationOwners<'_> {
    /// Decides on the title, the labels, the fields and the read markers.
    pub fn details(&self, removal: Removal) -> ApiResult<Verdict> {
        let owners = match &self.served {
            Some(served) => std::slice::from_ref(served),
            None => &self.visitors,
        };
        self.keeping.decide(self.is_held, owners.iter().copied(), removal)
    }

    /// Decides on the content of one author that is encrypted under these sets of keys. What is erased has no owner.
    pub fn message<'k>(
        &self,
        author: Kid,
        sections: impl IntoIterator<Item = &'k KeyRefs>,
        removal: Removal,
    ) -> ApiResult<Verdict> {
        let mut owners = BTreeSet::new();
        for refs in sections {
            if !self.is_erased(refs)? {
                owners.extend(self.keyed_owners(refs));
                // Older content may lack the key of the person served, or of a visitor who wrote it.
                owners.extend(self.served);
                owners.extend(self.visitors.iter().filter(|kid| **kid == author));
            }
        }
        self.keeping.decide(self.is_held, owners, removal)
    }

    /// Decides on all of the conversation that a key encrypts.
    pub(super) async fn all_under(&self, kid: Kid, removal: Removal) -> ApiResult<Verdict> {
        let keeping = self.keeping;
        // A conversation's own key encrypts the references of all its visitors.
        let is_own_key = kid == self.id.kid();
        let named = self.visitors.iter().copied().chain(self.served);
        let verdict = keeping.decide(self.is_held, named.filter(|_| is_own_key), removal)?;
        if verdict.is_err() || !keeping.may_be_restricted(removal)? {
            return Ok(verdict);
        }
        // The key sets are few, but they outlive a redaction, so only the messages show what is left.
        if keeping
            .decide(false, self.possible_owners(kid).await?, removal)?
            .is_ok()
        {
            return Ok(verdict);
        }
        let mut messages = SealedMessages::of(keeping.groups, self.id);
        while let Some(batch) = messages.next_batch().await? {
            for message in batch {
                let sections = message.keys.iter().filter(|refs| refs.contains(kid));
                if let Err(keeper) = self.message(message.author.kid, sections, removal)? {
                    return Ok(Err(keeper));
                }
            }
        }
        Ok(verdict)
    }

    /// Returns everyone who may own content under a key.
    async fn possible_owners(&self, kid: Kid) -> ApiResult<BTreeSet<Kid>> {
        let mut owners = BTreeSet::from_iter(self.visitors.iter().copied().chain(self.served));
        let mut known = Some(KeyCounts::default());
        while let Some(counts) = known {
            let keys = self
                .keeping
                .groups
                .of(&self.id)
                .ask(KeysAfter(self.id, counts))
                .await?;
            for set in keys.key_sets.iter().filter(|set| set.refs.contains(kid)) {
                owners.extend(self.keyed_owners(&set.refs));
            }
            known = keys.has_more.then_some(keys.next);
        }
        Ok(owners)
    }

    fn keyed_owners(&self, refs: &KeyRefs) -> impl Iterator<Item = Kid> {
        refs.owners()
            .map(|key| key.kid)
            .filter(|kid| Some(*kid) != self.opener)
    }

    fn is_erased(&self, refs: &KeyRefs) -> Result<bool, Fault> {
        for key in refs.as_slice() {
            let row = self.keeping.groups.key_state(&key.kid)?;
            if row.is_some_and(|row| matches!(row.state, KeyState::Erased { .. })) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
