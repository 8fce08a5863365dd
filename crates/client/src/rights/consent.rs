//! Calls of `ConsentService`, which serves notices and records consent.

use eunoe_proto::rights as proto;
use eunoe_proto::rights::consent_service_client::ConsentServiceClient;

use crate::calls::calls;

calls! {
    ConsentServiceClient {
        /// Returns a notice, with the cluster's countries and the tenant's retention periods.
        get_notice(GetNoticeRequest) -> GetNoticeResponse;
        /// Records that a person was shown a version of a notice. Idempotent.
        record_notice_shown(RecordNoticeShownRequest) -> RecordNoticeShownResponse;
        /// Records a person's consent to one purpose. The person must have been shown a notice that covers
        /// it, and the choice must not be preselected. It generates a request id if there is none, so that no retry
        /// undoes a withdrawal.
        record_consent(RecordConsentRequest.request_id) -> RecordConsentResponse;
        /// Withdraws a consent. After it returns, no node stores or serves the person's data for the purpose.
        /// Use [`Self::erasures`] to follow the key erasures in the response. Idempotent.
        withdraw_consent(WithdrawConsentRequest) -> WithdrawConsentResponse;
        /// Returns a person's current decisions and one page of their history. See also
        /// [`Self::consent_pages`].
        list_consents(ListConsentsRequest) -> ListConsentsResponse;
        /// Stores consents and withdrawals from another system with their original times (role dpo). None overrides a
        /// later decision. Idempotent.
        import_consents(ImportConsentsRequest) -> ImportConsentsResponse;
    }
}
