//! Calls that manage the processing policy.

use eunoe_proto::policy as proto;
use eunoe_proto::policy::policy_service_client::PolicyServiceClient;

use crate::calls::calls;

calls! {
    PolicyServiceClient {
        /// Replaces the tenant's processing policy atomically (role dpo). Storing the same policy again has
        /// no effect.
        put_processing_policy(PutProcessingPolicyRequest) -> PutProcessingPolicyResponse;
        /// Returns the current or an earlier version of the processing policy. The response has no policy if
        /// the tenant has none.
        get_processing_policy(GetProcessingPolicyRequest) -> GetProcessingPolicyResponse;
        /// Selects which spellings of a subject reference are the same person (role dpo). A rule can be
        /// replaced only by one that merges more spellings.
        put_reference_rule(PutReferenceRuleRequest) -> PutReferenceRuleResponse;
        /// Confirms that the withdrawals, restrictions and holds that a restore lost have been repeated,
        /// which unblocks the tenant (role dpo).
        confirm_restore(ConfirmRestoreRequest) -> ConfirmRestoreResponse;
        /// Keeps that confirmation from repeating one requester's redactions and deletions of one period (role dpo).
        leave_out_changes(LeaveOutChangesRequest) -> LeaveOutChangesResponse;
        /// Waits until no restore can undo the decisions that were acknowledged before the call.
        await_backup(AwaitBackupRequest) -> AwaitBackupResponse;
    }
}
