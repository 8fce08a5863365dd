//! Calls of `HoldService`, which manages legal holds.

use eunoe_proto::rights as proto;
use eunoe_proto::rights::hold_service_client::HoldServiceClient;

use crate::calls::calls;

calls! {
    HoldServiceClient {
        /// Places a legal hold on a person or a conversation (role dpo). Generates a random request id if it
        /// is empty.
        place_hold(PlaceHoldRequest.request_id) -> PlaceHoldResponse;
        /// Releases a legal hold (role dpo). A deferred erasure starts when its last hold is released.
        release_hold(ReleaseHoldRequest) -> ReleaseHoldResponse;
        /// Returns all the tenant's holds, ordered by review date (role dpo).
        list_holds(ListHoldsRequest) -> ListHoldsResponse;
        /// Returns a page of the deferred erasures (role dpo).
        list_deferred_erasures(ListDeferredErasuresRequest) -> ListDeferredErasuresResponse;
    }
}
