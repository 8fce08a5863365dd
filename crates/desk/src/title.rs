//! Replaces the title in a conversation's own row. From cluster version 17 on, a new title is among the
//! [details](super::details), and this one is only removed.

use eunoe_chat::storage::cache::CachedConversation;
use eunoe_chat::storage::keeping::{Keeping, Removal, Unkept};
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{DeskAction, Operation};

use super::DeskService;
use super::changes::done;

/// The refusal of a change that loses a title.
pub(crate) const HELD: &str = "a legal hold keeps the conversation's title";

impl DeskService {
    /// Stores `stored` in place of the first title, unless that is `wanted` already.
    pub(crate) async fn replace_first_title(
        &self,
        cached: &CachedConversation,
        wanted: &str,
        stored: &str,
        removal: Removal,
    ) -> ApiResult<()> {
        let groups = &*self.context.groups;
        let id = &cached.id;
        self.context.barrier_of(groups.of(id)).await?;
        let loss = Loss::start(groups, id).await?;
        let old = self.chat.first_title(id).await?.ok_or_else(ApiError::erased)?;
        if old == wanted || old == stored {
            return Ok(());
        }
        let unkept = match old.is_empty() {
            true => Unkept::NOTHING_LEFT,
            false => {
                let owners = loss
                    .owners(Keeping::of(self.context.records(), cached.tenant()))
                    .await?;
                owners.details(removal)?.map_err(|keeper| keeper.refusal(HELD))?
            }
        };
        let encrypted = self.chat.encrypt_title(id, stored).await?;
        // The change of the details has journalled the loss.
        let trace = Trace::Details(self.chat.journal(cached), &[]);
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
