//! Removes the title in a conversation's own row. A new title is among the [details](super::details).

use eunoe_chat::storage::cache::CachedConversation;
use eunoe_chat::storage::keeping::{Keeping, Removal};
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{DeskAction, Operation};
use eunoe_proto::record::LossOrigin;

use super::DeskService;
use super::changes::done;

/// The refusal of a change that loses a title.
pub(crate) const HELD: &str = "a legal hold keeps the conversation's title";

impl DeskService {
    /// Removes the first title, unless that is `wanted` already.
    pub(crate) async fn remove_first_title(
        &self,
        cached: &CachedConversation,
        wanted: &str,
        removal: Removal,
    ) -> ApiResult<()> {
        let groups = &*self.context.groups;
        let id = &cached.id;
        self.context.barrier_of(groups.of(id)).await?;
        let loss = Loss::start(groups, id).await?;
        let old = self.chat.first_title(id).await?.ok_or_else(ApiError::erased)?;
        if old == wanted || old.is_empty() {
            return Ok(());
        }
        let owners = loss
            .owners(Keeping::of(self.context.records(), cached.tenant()))
            .await?;
        let unkept = owners.details(removal)?.map_err(|keeper| keeper.refusal(HELD))?;
        let encrypted = self.chat.encrypt_untitled(id).await?;
        // The change of the details has journalled the loss.
        let origin = LossOrigin::default();
        let trace = Trace::Details(self.chat.journal(cached), &[], &origin);
        done(
            &loss
                .commit(
                    Operation::Desk(*id, DeskAction::Rename(&encrypted)),
                    trace,
                    unkept,
                )
                .await?,
        )
    }
}
