//! Calls of `HoldService`, which manages legal holds.

use eunoe_proto::rights::hold_service_client::HoldServiceClient;
use eunoe_proto::rights::{
    ListHoldsRequest, ListHoldsResponse, PlaceHoldRequest, PlaceHoldResponse, ReleaseHoldRequest,
    ReleaseHoldResponse,
};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::retry::{Repeat, ensure_request_id};
use crate::{Client, ClientError};

fn stub(channel: Connection) -> HoldServiceClient<Connection> {
    HoldServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

impl Client {
    /// Places a legal hold on a person or a conversation (role dpo). Generates a random request id if it is
    /// empty.
    pub async fn place_hold(&self, mut request: PlaceHoldRequest) -> Result<PlaceHoldResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let rpc = |channel, request| async move { stub(channel).place_hold(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Releases a legal hold (role dpo). A deferred erasure starts when its last hold is released.
    pub async fn release_hold(
        &self,
        mut request: ReleaseHoldRequest,
    ) -> Result<ReleaseHoldResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).release_hold(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Returns all the tenant's holds, ordered by review date (role dpo).
    pub async fn list_holds(&self, mut request: ListHoldsRequest) -> Result<ListHoldsResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).list_holds(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }
}
