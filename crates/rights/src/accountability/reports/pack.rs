//! Collects the evidence pack of a tenant.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::ApiResult;
use eunoe_evidence::DocumentRecord;
use eunoe_proto::accountability::{CheckTenantRequest, CheckTenantResponse, EvidencePack, ProvenDocument};
use eunoe_types::TenantId;

use super::checks;
use crate::accountability::AccountabilityService;
use crate::accountability::documents::statement;

impl AccountabilityService {
    /// Checks a tenant's documents, recipients and deadlines.
    #[boxed]
    pub async fn check_tenant(
        &self,
        tenant: &TenantId,
        _request: CheckTenantRequest,
    ) -> ApiResult<CheckTenantResponse> {
        let tenant = self.context.start_call(tenant).await?;
        let findings = match self.gate.rules(tenant)?.settings.policy {
            Some(_) => checks::run(&self.tenant_state(tenant).await?),
            None => checks::without_policy(),
        };
        Ok(CheckTenantResponse { findings })
    }

    /// Returns a pack without the parts that come from the transparency log, and the statement of each of its
    /// documents.
    #[boxed]
    pub async fn unproven_pack(
        &self,
        tenant_id: &TenantId,
    ) -> ApiResult<(EvidencePack, Vec<DocumentRecord>)> {
        let tenant = self.context.start_call(tenant_id).await?;
        let state = self.tenant_state(tenant).await?;
        let record = self
            .record_of_processing(tenant_id, tenant, &state.policy, &state.documents)
            .await?;
        let mut pack = EvidencePack {
            record: Some(record),
            findings: checks::run(&state),
            totals: Some(state.totals),
            notices: state.policy.notices,
            ..EvidencePack::default()
        };
        let mut statements = Vec::new();
        for (document, salt) in self.salted_documents(tenant)? {
            statements.push(statement(tenant_id, &document, &salt));
            pack.documents.push(ProvenDocument {
                document: Some(document),
                proof: String::new(),
            });
        }
        Ok((pack, statements))
    }
}
