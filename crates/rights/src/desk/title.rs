//! Replaces a conversation's title.

use std::sync::Arc;

use eunoe_chat::call::caller::Reader;
use eunoe_chat::cipher::decrypt::MaybeErased;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::storage::cache::CachedConversation;
use eunoe_chat::storage::content::{Naming, ROW_CONVERSATION};
use eunoe_chat::storage::held::{is_held, legal_hold};
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::Capability;
use eunoe_types::limits;

use super::DeskService;
use super::changes::Target;

impl DeskService {
    /// Checks a change of the title, and encrypts the new one with the external reference. It changes nothing.
    /// Also returns the refusal under a legal hold, if the change loses a title.
    pub(super) async fn encrypt_title(
        &self,
        target: Target<'_>,
        title: &str,
    ) -> ApiResult<(Arc<CachedConversation>, Vec<u8>, Option<&'static str>)> {
        bounded("title", title, 0, limits::TITLE_BYTES_MAX)?;
        let cached = self.changeable(target, &Reader::Tenant, false).await?;
        self.context.records().require(Capability::TitleChanges).await?;
        let stored = Permitted::for_write(self.chat.rows(&cached.id).await?);
        let (MaybeErased::Ok(old), _) = self.cipher.decrypt_naming(&stored)? else {
            return Err(ApiError::erased());
        };
        let if_held = (!old.title.is_empty() && old.title != title)
            .then_some("a legal hold keeps the conversation's title");
        if let Some(refusal) = if_held
            && is_held(&self.context.groups, cached.tenant(), &cached.id).await?
        {
            return Err(legal_hold(refusal));
        }
        let mut kids = vec![cached.id.kid(), cached.tenant()];
        kids.extend(Some(cached.principal).filter(|kid| *kid != cached.id.kid()));
        let refs = kids
            .into_iter()
            .map(|kid| self.cipher.newest(kid))
            .collect::<ApiResult<_>>()?;
        let naming = Naming {
            title: title.to_owned(),
            ..old
        };
        let encrypted = self
            .cipher
            .encrypt_row(refs, &cached.id, ROW_CONVERSATION, &naming.encode())?;
        Ok((cached, encrypted, if_held))
    }
}
