//! The calls that assign data groups to nodes.

use eunoe_chat::wire::unknown_value;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{ReplicaSettings, ReplicaTable};
use eunoe_node::replicas::operator;
use eunoe_proto::cluster::{self as proto, FailureDomain};
use eunoe_types::{GroupId, NodeId};

use super::Cluster;

/// Describes the operator's choices and the moves.
pub(super) fn replication(table: &ReplicaTable) -> proto::Replication {
    let moving = table.groups.iter().filter(|group| group.is_changing());
    let domain = if table.settings.spreads_over_places {
        FailureDomain::Place
    } else {
        FailureDomain::Facility
    };
    proto::Replication {
        replicas: table.settings.replicas.into(),
        manual: table.settings.is_manual,
        failure_domain: domain.into(),
        replace_after_seconds: table.settings.replace_after_s,
        moving_groups: u32::try_from(moving.count()).unwrap_or(u32::MAX),
    }
}

impl Cluster {
    /// Returns the data groups of which the table expects files on a node. `None` without a table.
    pub(super) fn placed_on(&self, node: NodeId) -> Option<Vec<u32>> {
        let table = self.groups().table()?;
        Some(
            table
                .by_id()
                .filter(|(_, group)| group.has_files_on(node))
                .map(|(id, _)| id.0)
                .collect(),
        )
    }

    pub(super) async fn configure_replicas(
        &self,
        request: proto::SetReplicasRequest,
    ) -> ApiResult<proto::SetReplicasResponse> {
        let replicas = u8::try_from(request.replicas)
            .ok()
            .filter(|count| ReplicaSettings::REPLICAS.contains(count));
        let replicas = replicas.ok_or_else(|| ApiError::invalid("replicas", "must be 3 or 5"))?;
        let domain = FailureDomain::try_from(request.failure_domain)
            .map_err(|_| unknown_value("failure_domain", FailureDomain::as_str_name))?;
        if request.replace_after_seconds == Some(0) {
            return Err(ApiError::invalid("replace_after_seconds", "must be at least 1"));
        }
        let change = |now: ReplicaSettings| ReplicaSettings {
            replicas,
            is_manual: request.manual.unwrap_or(now.is_manual),
            spreads_over_places: match domain {
                FailureDomain::Unspecified => now.spreads_over_places,
                FailureDomain::Facility | FailureDomain::Place => domain == FailureDomain::Place,
            },
            replace_after_s: request.replace_after_seconds.unwrap_or(now.replace_after_s),
        };
        operator::set_replicas(&self.context.shared, change).await?;
        Ok(proto::SetReplicasResponse {
            replication: self.groups().table().as_deref().map(replication),
        })
    }

    pub(super) async fn start_move(
        &self,
        request: proto::MoveReplicaRequest,
    ) -> ApiResult<proto::MoveReplicaResponse> {
        let from = NodeId(request.from_node_id);
        let to = NodeId(request.to_node_id);
        operator::move_replica(&self.context.shared, GroupId(request.group), from, to).await?;
        Ok(proto::MoveReplicaResponse {})
    }

    pub(super) async fn start_split(
        &self,
        request: proto::SplitGroupsRequest,
    ) -> ApiResult<proto::SplitGroupsResponse> {
        let groups = operator::split_groups(&self.context.shared, request.groups).await?;
        Ok(proto::SplitGroupsResponse { groups })
    }

    pub(super) async fn empty_node(
        &self,
        request: proto::DrainReplicasRequest,
    ) -> ApiResult<proto::DrainReplicasResponse> {
        let node = NodeId(self.admitted(request.node_id).await?.id);
        operator::drain(&self.context.shared, node, !request.cancel).await?;
        Ok(proto::DrainReplicasResponse {
            replica_of: self.placed_on(node).unwrap_or_default(),
        })
    }
}
