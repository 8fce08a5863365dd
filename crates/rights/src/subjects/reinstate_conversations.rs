//! The part of the [reconciliation](super::reinstate) that concerns conversations.

use std::collections::BTreeSet;

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::cache::by_external_ref;
use eunoe_chat::storage::held::keys_of;
use eunoe_chat::storage::reach::{Reach, Standing};
use eunoe_chat::storage::scan::Conversations;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationOf, ConversationRow};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::record::{FormerReference, Status};
use eunoe_types::{ConversationId, Kid, TenantId};

use super::RightsService;

impl RightsService {
    /// Reconciles a reinstated conversation, or those of a reinstated person and their visitors.
    pub(super) async fn reconcile_conversations(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        kid: Kid,
    ) -> ApiResult<()> {
        let groups = &self.context.groups;
        self.context.barrier_of_all().await?;
        let people = Reach::Owned.of(groups, &[kid])?.all();
        let mut owners = BTreeSet::new();
        let mut reconcile = async |id: ConversationId, row: ConversationRow| {
            // One that another erasure covers is reconciled if that is cancelled.
            if Standing::of(groups, id.kid())? == Standing::InUse {
                Box::pin(self.give_up_reused_reference(tenant_id, id, row)).await?;
                owners.extend(keys_of(groups, &id).await?);
            }
            ApiResult::Ok(())
        };
        let id = ConversationId(kid.0);
        if people.is_empty()
            && let Some(row) = groups.of(&id).ask(ConversationOf(id)).await?
        {
            reconcile(id, row).await?;
        }
        for person in people {
            let mut conversations = Conversations::of(groups, person);
            while let Some((id, row)) = conversations.next().await? {
                reconcile(id, row).await?;
            }
        }
        for owner in owners {
            retry_conflicts(|| self.repeat_cleanup(tenant, owner)).await?;
        }
        Ok(())
    }

    /// Marks a conversation whose reference a newer one has taken, so that it never gets messages that are meant for that.
    async fn give_up_reused_reference(
        &self,
        tenant_id: &TenantId,
        id: ConversationId,
        row: ConversationRow,
    ) -> ApiResult<()> {
        let records = self.context.records();
        let Some(reference) = self.cipher.external_ref(&id, &Permitted::for_write(row))? else {
            return Ok(());
        };
        let keys = self.context.known_tenant(tenant_id).await?;
        let tenant = keys.key().kid();
        let owner = self
            .context
            .keys
            .known_conversation(&keys, &by_external_ref(&reference))?;
        drop(keys);
        if owner.is_none_or(|owner| owner == id) {
            return Ok(());
        }
        let name = RecordName::new(Collection::FormerReference, id.kid(), []);
        let mark = records.put(name, &[tenant], Expected::Any, &FormerReference {})?;
        records.write_control(tenant, vec![mark]).await
    }

    /// Schedules the cleanup of a person for whom a purpose has ended. It has skipped what was fenced.
    async fn repeat_cleanup(&self, tenant: Kid, person: Kid) -> ApiResult<()> {
        let records = self.context.records();
        let name = RecordName::new(Collection::Status, person, []);
        let has_ended = |status: Status| status.purposes.iter().any(|entry| entry.has_ended);
        if !records
            .get::<Status>(&name)?
            .is_some_and(|status| has_ended(status.value))
        {
            return Ok(());
        }
        self.context.keys.barrier().await?;
        let job = self.job_write(tenant, person, |_| {})?;
        records.write_control(tenant, vec![job]).await
    }
}
