//! Erases a person for a case.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::rights::{CaseStep, CaseStepKind};
use eunoe_types::{ErasureId, TenantId};

use super::RequestService;
use crate::erasure::request::{ErasureRequest, ErasureResponse, ErasureTarget};

impl RequestService {
    /// Requests the erasure of a case's person, whose identity must be confirmed. It sets `resolved` as
    /// [`erase_and_tell_id`](crate::erasure::ErasureService::erase_and_tell_id) does.
    #[boxed]
    pub async fn erase_for_case(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        request: ErasureRequest,
        case_id: &str,
        resolved: &mut Option<ErasureId>,
    ) -> ApiResult<ErasureResponse> {
        let ErasureTarget::Subject(reference) = &request.target else {
            return Err(ApiError::invalid(
                "case_id",
                "must be empty unless the target is a person",
            ));
        };
        let subject = self.gate.subject(tenant, "subject", reference).await?;
        let own = self
            .gate
            .keys(&subject, Reach::Owned)?
            .without_waiting(Waiting::BeingErased);
        self.cases.require_identity(&subject, case_id)?;
        // The case itself gives any reference a key, whose receipt would suggest that a wrong address was erased.
        // A repeated request finds only fenced keys.
        if !own.is_empty() && !self.stored_data(&own).await?.1 {
            let message =
                "nothing is stored about this person, so there is nothing to erase; check the reference";
            return Err(ApiError::precondition("NOTHING_STORED", message));
        }
        let response = self
            .erasure
            .erase_and_tell_id(tenant, caller, request, resolved)
            .await?;
        if !response.created && response.deferral.is_none() {
            // An earlier release may have started it without a step.
            let step = CaseStep {
                kind: CaseStepKind::ErasureRequested.into(),
                erasure_id: response.view.id.to_string(),
                ..CaseStep::default()
            };
            Box::pin(self.cases.store_step(tenant, case_id, caller, step))
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok(response)
    }
}
