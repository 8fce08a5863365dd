//! Sealing what a conversation keeps: whose keys a content needs, and the envelopes for its places.

use std::sync::Arc;

use eunoe_core::data::{KeySetRef, Section};
use eunoe_crypto::{Context, ConversationRowAad, KeyRef, KeyRefs, seal};
use eunoe_custody::{Conversation, Tenant};
use eunoe_types::{ConversationId, Day, Fault, Kid};

use super::cache::Numbers;
use super::content::{self, PartInput, ROW_PARTICIPANT};
use super::{Edge, Opened, Person, with_nonces};
use crate::api_error::{ApiError, ApiResult};

/// Parts sealed together.
pub(crate) struct SealedSection {
    pub(crate) refs: KeyRefs,
    day: Day,
    pub(crate) envelope: Vec<u8>,
}

/// Parts that have the same owners.
pub(crate) struct OpenSection<'a> {
    owners: Vec<Kid>,
    parts: Vec<(u8, &'a PartInput)>,
}

impl Edge {
    /// Whether a fence overtook sections that are stored: if not, none was answered before this call that makes them
    /// unreadable. An error says that they are stored and that nobody here knows (ADR 0007).
    pub(crate) async fn is_erased_meanwhile(&self, sections: &[SealedSection]) -> ApiResult<bool> {
        self.inner
            .keys
            .know_answered_fences()
            .await
            .map_err(ApiError::after_the_effect)?;
        for section in sections {
            let key = self.inner.keys.content_key(&section.refs);
            if key.map_err(ApiError::after_the_effect)?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What this node has sealed in a row, unless a fence that it knows overtook it.
    pub(crate) fn unless_erased<T>(&self, sealed: &[u8], plain: T) -> ApiResult<Opened<T>> {
        let (refs, _envelope) = content::split_row(sealed).map_err(Fault::from)?;
        Ok(match self.inner.keys.content_key(&refs)? {
            Some(_) => Opened::Ok(plain),
            None => Opened::Erased,
        })
    }

    /// A conversation's keys. They may have been made on another node a moment ago.
    pub(crate) async fn keys_of_conversation(&self, id: &ConversationId) -> ApiResult<Arc<Conversation>> {
        if let Some(keys) = self.inner.keys.of_conversation(id)? {
            return Ok(keys);
        }
        self.inner.keys.barrier().await?;
        self.inner.keys.of_conversation(id)?.ok_or_else(ApiError::erased)
    }

    /// The ref of a key's newest generation.
    pub(crate) fn newest(&self, kid: Kid) -> ApiResult<KeyRef> {
        Ok(self.inner.keys.key(kid)?.ok_or_else(ApiError::erased)?.newest())
    }

    /// A principal's key may have been made on another node a moment ago.
    pub(crate) async fn newest_of_principal(&self, kid: Kid) -> ApiResult<KeyRef> {
        if let Ok(newest) = self.newest(kid) {
            return Ok(newest);
        }
        self.inner.keys.barrier().await?;
        self.newest(kid)
    }

    /// Those whose keys a part needs, in order.
    pub(crate) async fn owners(&self, tenant: &Tenant, owner: Kid, about: &[String]) -> ApiResult<Vec<Kid>> {
        let mut owners = vec![owner];
        for subject in about {
            let kid = self.inner.keys.subject(tenant, subject).await?;
            if !owners.contains(&kid) {
                owners.push(kid);
            }
        }
        owners.sort_unstable();
        Ok(owners)
    }

    /// The newest refs of keys that all content of a conversation needs, and of its owners.
    pub(crate) fn refs(&self, common: &[KeyRef], owners: &[Kid]) -> ApiResult<KeyRefs> {
        let mut refs = Vec::with_capacity(common.len() + owners.len());
        refs.extend_from_slice(common);
        for owner in owners {
            refs.push(self.newest(*owner)?);
        }
        KeyRefs::new(refs).map_err(|_| ApiError::internal("keys do not make a list"))
    }

    /// Parts by owners, in the order of their first part.
    pub(crate) async fn sections<'a>(
        &self,
        tenant: &Tenant,
        owner: Kid,
        parts: &'a [PartInput],
    ) -> ApiResult<Vec<OpenSection<'a>>> {
        let mut sections: Vec<OpenSection<'a>> = Vec::with_capacity(1);
        for (place, part) in (0u8..).zip(parts) {
            let owners = self.owners(tenant, owner, &part.about).await?;
            match sections.iter_mut().find(|section| section.owners == owners) {
                Some(section) => section.parts.push((place, part)),
                None => sections.push(OpenSection {
                    owners,
                    parts: vec![(place, part)],
                }),
            }
        }
        Ok(sections)
    }

    pub(crate) fn seal_section(
        &self,
        common: &[KeyRef],
        section: &OpenSection<'_>,
        day: Day,
        place: &impl Context,
    ) -> ApiResult<SealedSection> {
        let refs = self.refs(common, &section.owners)?;
        let key = self.inner.keys.content_key(&refs)?.ok_or_else(ApiError::erased)?;
        let content = content::encode_section(&section.parts);
        let envelope =
            with_nonces(|nonces| seal(&key, place, content.expose(), nonces)).map_err(|_| not_sealed())?;
        Ok(SealedSection { refs, day, envelope })
    }

    /// A participant's reference, sealed under the participant's own key.
    pub(crate) fn seal_participant(
        &self,
        tenant: &Tenant,
        conversation: &ConversationId,
        conversation_key: KeyRef,
        kid: Kid,
        person: &Person,
    ) -> ApiResult<Vec<u8>> {
        let refs = vec![self.newest(kid)?, conversation_key, tenant.key().newest()];
        self.seal_row(
            refs,
            conversation,
            ROW_PARTICIPANT,
            &content::encode_reference(&person.subject),
        )
    }

    /// A sealed row of a conversation.
    pub(crate) fn seal_row(
        &self,
        refs: Vec<KeyRef>,
        conversation: &ConversationId,
        row: u8,
        plain: &[u8],
    ) -> ApiResult<Vec<u8>> {
        let refs = KeyRefs::new(refs).map_err(|_| ApiError::internal("keys do not make a list"))?;
        let key = self.inner.keys.content_key(&refs)?.ok_or_else(ApiError::erased)?;
        let place = self.row_place(conversation, row)?;
        with_nonces(|nonces| content::seal_row(&key, &place, plain, nonces)).map_err(|_| not_sealed())
    }

    /// The place of a row. What tells two participants apart is whose keys they are sealed under.
    pub(crate) fn row_place(&self, conversation: &ConversationId, row: u8) -> ApiResult<ConversationRowAad> {
        let realm = self.inner.keys.unsealed()?.realm();
        Ok(ConversationRowAad {
            realm,
            conversation: *conversation,
            row,
            item: 0,
            version: 0,
        })
    }
}

impl SealedSection {
    /// The section as an operation has it, with what this node knows by number.
    pub(crate) fn proposed(&self, numbers: &Numbers) -> Section<'_> {
        Section {
            keys: match numbers.key_set(&self.refs) {
                Some(number) => KeySetRef::Number(number),
                None => KeySetRef::Inline {
                    day: self.day,
                    refs: self.refs.clone(),
                },
            },
            envelope: &self.envelope,
        }
    }
}

fn not_sealed() -> ApiError {
    ApiError::internal("the content was not sealed")
}
