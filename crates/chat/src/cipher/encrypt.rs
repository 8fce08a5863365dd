//! Encryption of conversation content: selects the keys that the content needs and builds envelopes bound to
//! their AAD.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{KeySetRef, Section};
use eunoe_crypto::{Context, ConversationRowAad, KeyRef, KeyRefs, seal};
use eunoe_keyring::{Conversation, Tenant};
use eunoe_types::{ConversationId, Day, Fault, Kid};

use super::decrypt::MaybeErased;
use super::{Cipher, with_nonces};
use crate::gate::ownership::Ownership;
use crate::storage::cache::Numbers;
use crate::storage::content::{self, PartInput, ROW_PARTICIPANT};
use crate::storage::naming::Person;

/// Parts that are encrypted together.
pub(crate) struct EncryptedSection {
    pub(crate) refs: KeyRefs,
    day: Day,
    pub(crate) envelope: Vec<u8>,
}

/// Parts that have the same owners.
pub(crate) struct PlaintextSection<'a> {
    owners: Vec<Kid>,
    parts: Vec<(u8, &'a PartInput)>,
}

impl Cipher {
    /// Returns whether a fence has made stored sections unreadable. If not, no such fence was acknowledged
    /// before this call. An error means that the sections are stored and this node cannot determine the
    /// answer (ADR 0007).
    pub(crate) async fn is_erased_meanwhile(&self, sections: &[EncryptedSection]) -> ApiResult<bool> {
        self.context
            .keys
            .sync_acknowledged_fences()
            .await
            .map_err(ApiError::after_the_effect)?;
        for section in sections {
            let key = self.context.keys.content_key(&section.refs);
            if key.map_err(ApiError::after_the_effect)?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the plaintext of a row that this node encrypted, unless a known fence has made the row
    /// unreadable.
    pub(crate) fn unless_erased<T>(&self, encrypted: &[u8], plain: T) -> ApiResult<MaybeErased<T>> {
        let (refs, _envelope) = content::split_row(encrypted).map_err(Fault::from)?;
        Ok(match self.context.keys.content_key(&refs)? {
            Some(_) => MaybeErased::Ok(plain),
            None => MaybeErased::Erased,
        })
    }

    /// Returns a conversation's keys. They may have just been created on another node.
    pub(crate) async fn keys_of_conversation(&self, id: &ConversationId) -> ApiResult<Arc<Conversation>> {
        if let Some(keys) = self.context.keys.of_conversation(id)? {
            return Ok(keys);
        }
        self.context.keys.barrier().await?;
        self.context
            .keys
            .of_conversation(id)?
            .ok_or_else(ApiError::erased)
    }

    /// Returns the reference to a key's newest generation.
    pub fn newest(&self, kid: Kid) -> ApiResult<KeyRef> {
        Ok(self.context.keys.key(kid)?.ok_or_else(ApiError::erased)?.newest())
    }

    /// Like `newest`, for a principal's key, which may have just been created on another node.
    pub(crate) async fn newest_of_principal(&self, kid: Kid) -> ApiResult<KeyRef> {
        if let Ok(newest) = self.newest(kid) {
            return Ok(newest);
        }
        self.context.keys.barrier().await?;
        self.newest(kid)
    }

    /// Combines the keys common to all of a conversation's content with the newest references of the owners'
    /// keys.
    pub(crate) fn refs(&self, common: &[KeyRef], owners: &[Kid]) -> ApiResult<KeyRefs> {
        let mut refs = Vec::with_capacity(common.len() + owners.len());
        refs.extend_from_slice(common);
        for owner in owners {
            refs.push(self.newest(*owner)?);
        }
        KeyRefs::new(refs).map_err(|_| ApiError::internal("invalid list of key references"))
    }

    /// Groups parts by owners, in order of each group's first part.
    pub(crate) async fn sections<'a>(
        &self,
        tenant: &Tenant,
        ownership: &Ownership<'_>,
        parts: &'a [PartInput],
    ) -> ApiResult<Vec<PlaintextSection<'a>>> {
        let mut sections: Vec<PlaintextSection<'a>> = Vec::with_capacity(1);
        for (index, part) in (0u8..).zip(parts) {
            let owners = self.gate.owners(tenant, ownership, &part.about).await?.keys;
            match sections.iter_mut().find(|section| section.owners == owners) {
                Some(section) => section.parts.push((index, part)),
                None => sections.push(PlaintextSection {
                    owners,
                    parts: vec![(index, part)],
                }),
            }
        }
        Ok(sections)
    }

    pub(crate) fn encrypt_section(
        &self,
        common: &[KeyRef],
        section: &PlaintextSection<'_>,
        day: Day,
        aad: &impl Context,
    ) -> ApiResult<EncryptedSection> {
        let refs = self.refs(common, &section.owners)?;
        let key = self
            .context
            .keys
            .content_key(&refs)?
            .ok_or_else(ApiError::erased)?;
        let content = content::encode_section(&section.parts);
        let envelope = with_nonces(|nonces| seal(&key, aad, content.expose(), nonces))
            .map_err(|_| encryption_error())?;
        Ok(EncryptedSection { refs, day, envelope })
    }

    /// Encrypts a participant's reference under the participant's own key.
    pub fn encrypt_participant(
        &self,
        tenant: &Tenant,
        conversation: &ConversationId,
        conversation_key: KeyRef,
        kid: Kid,
        person: &Person,
    ) -> ApiResult<Vec<u8>> {
        let refs = vec![self.newest(kid)?, conversation_key, tenant.key().newest()];
        self.encrypt_row(
            refs,
            conversation,
            ROW_PARTICIPANT,
            &content::encode_reference(&person.subject),
        )
    }

    /// Encrypts a conversation row.
    pub fn encrypt_row(
        &self,
        refs: Vec<KeyRef>,
        conversation: &ConversationId,
        row: u8,
        plain: &[u8],
    ) -> ApiResult<Vec<u8>> {
        let refs = KeyRefs::new(refs).map_err(|_| ApiError::internal("invalid list of key references"))?;
        let key = self
            .context
            .keys
            .content_key(&refs)?
            .ok_or_else(ApiError::erased)?;
        let aad = self.row_aad(conversation, row)?;
        with_nonces(|nonces| content::encrypt_row(&key, &aad, plain, nonces)).map_err(|_| encryption_error())
    }

    /// Returns a row's AAD. Participant rows share it and differ only in the keys that encrypt them.
    pub(crate) fn row_aad(&self, conversation: &ConversationId, row: u8) -> ApiResult<ConversationRowAad> {
        let realm = self.context.keys.unsealed()?.realm();
        Ok(ConversationRowAad {
            realm,
            conversation: *conversation,
            row,
            item: 0,
            version: 0,
        })
    }
}

impl EncryptedSection {
    /// Converts the section for an operation, referring to its key set by number if this node knows the
    /// number.
    pub(crate) fn to_section(&self, numbers: &Numbers) -> Section<'_> {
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

fn encryption_error() -> ApiError {
    ApiError::internal("failed to encrypt the content")
}
