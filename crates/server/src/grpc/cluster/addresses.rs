//! Changing a member's addresses.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{AddressCommand, Addresses, Command, SetAddresses};
use eunoe_node::membership::addresses::is_member_address;
use eunoe_proto::cluster as proto;
use eunoe_types::{ErrorCode, NodeId};

use super::{CHANGE_TIMEOUT, Cluster};

impl Cluster {
    pub(super) async fn set_addresses(
        &self,
        request: proto::SetNodeAddressRequest,
    ) -> ApiResult<proto::SetNodeAddressResponse> {
        let addresses = requested(request.client_address, request.peer_address)?;
        self.check_may_change(self.control())?;
        self.control().read_barrier(CHANGE_TIMEOUT).await?;
        self.admitted(request.node_id).await?;
        let node = NodeId(request.node_id);
        let set = AddressCommand::Set(SetAddresses { node, addresses });
        self.propose(&Command::Addresses(set)).await?;
        Ok(proto::SetNodeAddressResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }
}

/// Validates the addresses in a request. One that is absent becomes empty, which keeps the stored one.
fn requested(client: Option<String>, peer: Option<String>) -> ApiResult<Addresses> {
    if client.is_none() && peer.is_none() {
        return Err(ApiError::invalid(
            "peer_address",
            "is required unless client_address is set",
        ));
    }
    for (field, address) in [("client_address", &client), ("peer_address", &peer)] {
        if address.as_deref().is_some_and(|text| !is_member_address(text)) {
            return Err(ApiError::invalid(
                field,
                "must be a host:port that others can connect to, of at most 256 bytes",
            ));
        }
    }
    Ok(Addresses {
        client: client.unwrap_or_default(),
        peer: peer.unwrap_or_default(),
    })
}

/// The error for an address that two listeners would share.
pub(super) fn in_use() -> ApiError {
    ApiError::precondition(
        "ADDRESS_IN_USE",
        "the address belongs to another member, or to this node's other listener",
    )
}

/// The error for admitting a known id with another key, site, role or address.
pub(super) fn id_used() -> ApiError {
    ApiError {
        field: Some("certificate".into()),
        ..ApiError::new(
            ErrorCode::AlreadyExists,
            "NODE_ID_USED",
            "node ids cannot be reused; to change a member's addresses, run `eunoe cluster set-address`",
        )
    }
}
