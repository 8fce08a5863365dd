//! Calls of `CaseService`, which tracks the requests of data subjects.

use eunoe_proto::rights::case_service_client::CaseServiceClient;
use eunoe_proto::rights::{
    CloseCaseRequest, CloseCaseResponse, ExtendCaseRequest, ExtendCaseResponse, ListCasesRequest,
    ListCasesResponse, OpenCaseRequest, OpenCaseResponse,
};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::retry::{Repeat, ensure_request_id};
use crate::{Client, ClientError};

fn stub(channel: Connection) -> CaseServiceClient<Connection> {
    CaseServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

impl Client {
    /// Opens a case that is due one calendar month after the request was received. Generates a random request
    /// id if it is empty.
    pub async fn open_case(&self, mut request: OpenCaseRequest) -> Result<OpenCaseResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let rpc = |channel, request| async move { stub(channel).open_case(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Extends a case's deadline by two months (role dpo). This is possible once, before the deadline.
    pub async fn extend_case(
        &self,
        mut request: ExtendCaseRequest,
    ) -> Result<ExtendCaseResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).extend_case(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Closes a case with its outcome (role dpo).
    pub async fn close_case(&self, mut request: CloseCaseRequest) -> Result<CloseCaseResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).close_case(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Returns one page of open or closed cases. See also [`Client::case_pages`].
    pub async fn list_cases(&self, mut request: ListCasesRequest) -> Result<ListCasesResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).list_cases(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }
}
