//! Calls of `ConsentService`, which serves notices and records consent.

use eunoe_proto::rights::consent_service_client::ConsentServiceClient;
use eunoe_proto::rights::{
    GetNoticeRequest, GetNoticeResponse, ListConsentsRequest, ListConsentsResponse, RecordConsentRequest,
    RecordConsentResponse, RecordNoticeShownRequest, RecordNoticeShownResponse, WithdrawConsentRequest,
    WithdrawConsentResponse,
};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::retry::Repeat;
use crate::{Client, ClientError};

fn stub(channel: Connection) -> ConsentServiceClient<Connection> {
    ConsentServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

impl Client {
    /// Returns a notice, with the cluster's countries and the tenant's retention periods.
    pub async fn get_notice(&self, mut request: GetNoticeRequest) -> Result<GetNoticeResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).get_notice(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Records that a person was shown a version of a notice. Idempotent.
    pub async fn record_notice_shown(
        &self,
        mut request: RecordNoticeShownRequest,
    ) -> Result<RecordNoticeShownResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).record_notice_shown(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Records a person's consent to one purpose. The person must have been shown a notice that covers it,
    /// and the choice must not be preselected. Idempotent.
    pub async fn record_consent(
        &self,
        mut request: RecordConsentRequest,
    ) -> Result<RecordConsentResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).record_consent(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Withdraws a consent. After it returns, no node stores or serves the person's data for the purpose. Use
    /// [`Client::erasures`] to follow the key erasures in the response. Idempotent.
    pub async fn withdraw_consent(
        &self,
        mut request: WithdrawConsentRequest,
    ) -> Result<WithdrawConsentResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).withdraw_consent(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Returns a person's current decisions and one page of their history. See also
    /// [`Client::consent_pages`].
    pub async fn list_consents(
        &self,
        mut request: ListConsentsRequest,
    ) -> Result<ListConsentsResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).list_consents(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }
}
