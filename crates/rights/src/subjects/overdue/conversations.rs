//! Empties a conversation that has ended, and whose key a restriction keeps.

use eunoe_boxed::boxed;
use eunoe_chat::messaging::conversations::reply_error;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::keeping::Keeper;
use eunoe_chat::storage::keeping::{Keeping, Kept, Removal};
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_chat::storage::redaction::redact_due;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{DeskAction, Operation, Reply};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_types::{ConversationId, Kid, limits};

use crate::subjects::RightsService;

impl RightsService {
    /// Removes all that nothing keeps of a conversation whose period after closing has ended.
    #[boxed]
    pub async fn strip_expired(&self, tenant: Kid, id: ConversationId, kept: &mut Kept) -> ApiResult<()> {
        let keeping = Keeping::of(self.context.records(), tenant);
        self.strip_details(keeping, id, Removal::ByController, kept)
            .await?;
        redact_due(keeping, id, &|_| Ok(Some(Removal::ByController)), kept).await?;
        Ok(())
    }

    /// Removes a conversation's titles, labels, fields and read markers, unless something keeps them.
    pub(in crate::subjects) async fn strip_details(
        &self,
        keeping: Keeping<'_>,
        id: ConversationId,
        removal: Removal,
        kept: &mut Kept,
    ) -> ApiResult<()> {
        if let Some(keeper) = retry_conflicts(|| self.try_strip_details(keeping, id, removal)).await? {
            kept.note(keeper);
        }
        Ok(())
    }

    async fn try_strip_details(
        &self,
        keeping: Keeping<'_>,
        id: ConversationId,
        removal: Removal,
    ) -> ApiResult<Option<Keeper>> {
        let records = self.context.records();
        self.context.barrier_of(records.groups.of(&id)).await?;
        let loss = Loss::start(records.groups, &id).await?;
        let unkept = match loss.owners(keeping).await?.details(removal)? {
            Ok(unkept) => unkept,
            Err(keeper) => return Ok(Some(keeper)),
        };
        let apply = async |action: DeskAction<'_>| {
            let reply = loss
                .commit(Operation::Desk(id, action), Trace::Derived, unkept)
                .await?;
            (reply == Reply::Done)
                .then_some(())
                .ok_or_else(|| reply_error(&reply))
        };
        for collection in [Collection::Details, Collection::ReadMarker] {
            let prefix = RecordName::new(collection, id.kid(), []);
            let mut after = None;
            loop {
                let page = records
                    .fetch_rows(&prefix, after.as_ref(), limits::RECORD_WRITES_MAX)
                    .await?;
                let Some((last, _)) = page.last() else { break };
                after = Some(last.clone());
                let deletions = page
                    .into_iter()
                    .map(|(name, _)| RecordWrite::delete(name, Expected::Any));
                apply(DeskAction::Write(deletions.collect())).await?;
            }
        }
        if self
            .chat
            .first_title(&id)
            .await?
            .is_some_and(|title| !title.is_empty())
        {
            let untitled = self.chat.encrypt_untitled(&id).await?;
            apply(DeskAction::Rename(&untitled)).await?;
        }
        Ok(None)
    }
}
