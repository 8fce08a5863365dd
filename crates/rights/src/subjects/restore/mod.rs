//! Confirms a restore. The restored data may be older than the statuses, so the cleanup of every ended
//! purpose runs again, and the journal is replayed.

mod leave_out;
mod replay;
mod saved;
pub(super) mod stale;

use eunoe_boxed::boxed;
use eunoe_chat::gate::permit;
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::{self, retry_conflicts};
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::RightsAction;
use eunoe_core::record::Collection;
use eunoe_proto::policy::{
    ConfirmRestoreRequest, ConfirmRestoreResponse, GetProcessingPolicyRequest, GetProcessingPolicyResponse,
    ReferenceRule,
};
use eunoe_proto::rights::PurposeState;
use eunoe_types::{Kid, TenantId};

use crate::subjects::RightsService;
use crate::tenant_records::TenantRecords;

impl RightsService {
    /// Returns a version of a tenant's policy, and its other settings.
    #[boxed]
    pub async fn get_processing_policy(
        &self,
        tenant: &TenantId,
        request: GetProcessingPolicyRequest,
    ) -> ApiResult<GetProcessingPolicyResponse> {
        let tenant_id = tenant;
        let tenant = self.context.start_call(tenant).await?;
        let rules = self.gate.rules(tenant)?;
        let policy = match request.version {
            0 => rules.settings.policy.clone(),
            version => Some(self.policies.policy_version(tenant, version)?),
        };
        let lost_rectifications = match rules
            .unconfirmed_since
            .filter(|_| request.list_lost_rectifications)
        {
            Some(since) => Box::pin(self.lost_rectifications(tenant_id, tenant, since)).await?,
            None => Vec::new(),
        };
        Ok(GetProcessingPolicyResponse {
            policy,
            reference_rule: rules.settings.reference_rule.max(ReferenceRule::Exact.into()),
            unconfirmed_since: rules.unconfirmed_since.map(timestamp),
            lost_rectifications,
        })
    }

    /// Ends the block that follows a restore. If this fails, the block stays and the call can be repeated.
    #[boxed]
    pub async fn confirm_restore(
        &self,
        tenant: &TenantId,
        request: ConfirmRestoreRequest,
    ) -> ApiResult<ConfirmRestoreResponse> {
        let tenant_id = tenant;
        let tenant = self.context.start_call(tenant).await?;
        let mut response = ConfirmRestoreResponse::default();
        let Some(since) = self.gate.rules(tenant)?.unconfirmed_since else {
            return Ok(response);
        };
        let mut statuses = TenantRecords::new(self.context.records(), tenant, Collection::Status);
        while let Some(page) = statuses.next_statuses().await? {
            let repairs = page.into_iter().map(|(kid, _)| {
                retry_conflicts(move || self.repair(tenant_id, tenant, kid, request.void_consents))
            });
            let voided = futures::future::try_join_all(repairs).await?;
            response.voided_consents += voided.into_iter().sum::<u64>();
        }
        Box::pin(self.replay_journal(tenant_id, tenant, since, &mut response)).await?;
        records::propose(&self.context.groups, tenant, RightsAction::ConfirmRestore).await?;
        self.context
            .propagate_fences()
            .await
            .map_err(ApiError::after_the_effect)?;
        response.confirmed = true;
        Ok(response)
    }

    /// Schedules the cleanup of one key, and returns the number of consents that it voided.
    async fn repair(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        kid: Kid,
        void_consents: bool,
    ) -> ApiResult<u64> {
        self.context.keys.barrier().await?;
        let mut family = self.family(tenant, &[kid])?;
        // Linked keys have statuses of their own, which the scan reaches too. The confirmation binds them
        // all.
        family.members.truncate(1);
        family.batch.is_binding = false;
        let entries = family.first().status.purposes.clone();
        let mut voided = Vec::new();
        for entry in entries
            .iter()
            .filter(|entry| void_consents && permit::state(entry) == PurposeState::Consented)
        {
            let decision = self.decision(permit::purpose_of(entry), PurposeState::Withdrawn);
            family.decide(&decision);
            voided.push(decision);
        }
        if voided.is_empty() && entries.iter().any(|entry| entry.has_ended) {
            family.batch.writes.push(self.job_write(tenant, kid, |_| ())?);
        }
        self.commit(&family, false).await?;
        let subject = Subject::of_key(tenant_id, tenant, kid);
        for decision in &voided {
            self.store_evidence(&subject, decision).await?;
        }
        Ok(voided.len() as u64)
    }
}
