//! Calls that manage the processing policy.

use eunoe_proto::policy::policy_service_client::PolicyServiceClient;
use eunoe_proto::policy::{
    ConfirmRestoreRequest, ConfirmRestoreResponse, GetProcessingPolicyRequest, GetProcessingPolicyResponse,
    PutProcessingPolicyRequest, PutProcessingPolicyResponse, PutReferenceRuleRequest,
    PutReferenceRuleResponse,
};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::retry::Repeat;
use crate::{Client, ClientError};

fn stub(channel: Connection) -> PolicyServiceClient<Connection> {
    PolicyServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

impl Client {
    /// Replaces the tenant's processing policy atomically (role dpo). Storing the same policy again has no
    /// effect.
    pub async fn put_processing_policy(
        &self,
        mut request: PutProcessingPolicyRequest,
    ) -> Result<PutProcessingPolicyResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).put_processing_policy(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Returns the current or an earlier version of the processing policy. The response has no policy if the
    /// tenant has none.
    pub async fn get_processing_policy(
        &self,
        mut request: GetProcessingPolicyRequest,
    ) -> Result<GetProcessingPolicyResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).get_processing_policy(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Selects which spellings of a subject reference are the same person (role dpo). A rule can be replaced
    /// only by one that merges more spellings.
    pub async fn put_reference_rule(
        &self,
        mut request: PutReferenceRuleRequest,
    ) -> Result<PutReferenceRuleResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).put_reference_rule(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Confirms that the withdrawals, restrictions and holds that a restore lost have been repeated, which
    /// unblocks the tenant (role dpo).
    pub async fn confirm_restore(
        &self,
        mut request: ConfirmRestoreRequest,
    ) -> Result<ConfirmRestoreResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).confirm_restore(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }
}
