//! Erases a person for a case.

use eunoe_chat::call::caller::Caller;
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::Capability;
use eunoe_proto::rights::{CaseStep, CaseStepKind};
use eunoe_types::{Outcome, TenantId};

use super::RequestService;
use crate::erasure::request::{ErasureRequest, ErasureResponse, ErasureTarget};

impl RequestService {
    /// Requests the erasure of a case's person, and records it in the case even if it is deferred.
    pub async fn erase_for_case(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        request: ErasureRequest,
        case_id: &str,
    ) -> ApiResult<ErasureResponse> {
        let ErasureTarget::Subject(reference) = &request.target else {
            return Err(ApiError::invalid(
                "case_id",
                "must be empty unless the target is a person",
            ));
        };
        let subject = self.gate.subject(tenant, "subject", reference).await?;
        self.context
            .records()
            .require(Capability::SubjectRequests)
            .await?;
        let own = self.gate.keys(&subject, Reach::Owned)?.in_use;
        self.rights.require_identity(&subject, case_id)?;
        // The case itself gives any reference a key, whose receipt would suggest that a wrong address was erased.
        // A repeated request finds only fenced keys.
        if !own.is_empty() && !self.stored_data(&own).await?.1 {
            let message =
                "nothing is stored about this person, so there is nothing to erase; check the reference";
            return Err(ApiError::precondition("NOTHING_STORED", message));
        }
        let result = Box::pin(self.erasure.erase(tenant, caller, request)).await;
        let noted = async {
            let id = match &result {
                Ok(response) => Some(response.view.id),
                Err(error) if error.outcome == Outcome::Partial => {
                    self.rights.deferred_id(subject.tenant, subject.kid()?)?
                }
                Err(_) => None,
            };
            let Some(id) = id else { return Ok(()) };
            let step = CaseStep {
                kind: CaseStepKind::ErasureRequested.into(),
                erasure_id: id.to_string(),
                ..CaseStep::default()
            };
            self.rights.store_step(tenant, case_id, caller, step).await
        };
        Box::pin(noted).await.map_err(ApiError::after_the_effect)?;
        result
    }
}
