//! Finds the furthest replica of a group that has no quorum.

use eunoe_core::ShardMap;
use eunoe_core::control::NodeSet;
use eunoe_core::data::SplitRow;
use eunoe_proto::peer as proto;
use eunoe_raft::{GroupHandle, LogEnd};
use eunoe_types::{GroupId, NodeId};
use futures::future::join_all;

use super::Groups;

impl Groups {
    /// Whether a replica's state has taken every step of its group's splits.
    fn has_current_shards(&self, replica: &GroupHandle) -> bool {
        let map = self.shards();
        let id = replica.id();
        let own = match replica.with_view(SplitRow::read) {
            Ok(Ok(Some(own))) => own.frozen_for().is_none().then_some(own.shards),
            Ok(Ok(None)) => ShardMap::initial(map.initial_count()).shards(id),
            Ok(Err(_)) | Err(_) => None,
        };
        own.is_some() && own == map.shards(id)
    }

    /// Describes this node's replicas from which a group could be recovered.
    pub async fn log_ends(&self) -> Vec<proto::LogEnd> {
        let ends = self.replicas().into_iter().map(async |replica| {
            let LogEnd { term, leader, index } = replica.log_end().await?;
            let group = replica.id().0;
            self.has_current_shards(&replica).then_some(proto::LogEnd {
                group,
                term,
                leader,
                index,
            })
        });
        join_all(ends).await.into_iter().flatten().collect()
    }

    /// Returns the one of these nodes whose replica is furthest, and the nodes that have not answered.
    pub async fn furthest_replica(
        &self,
        group: GroupId,
        nodes: &NodeSet,
    ) -> (Option<(LogEnd, NodeId)>, NodeSet) {
        let ask = async |node: NodeId| match node == self.control.node_id() {
            true => Some(self.log_ends().await),
            false => Some(
                self.clients
                    .parts
                    .peers
                    .describe_replicas(node)
                    .await
                    .ok()?
                    .log_ends,
            ),
        };
        let mut furthest = None;
        let mut unanswered = NodeSet::new();
        for (node, ends) in nodes.iter().zip(join_all(nodes.iter().copied().map(ask)).await) {
            unanswered.extend(ends.is_none().then_some(*node));
            let end = ends.into_iter().flatten().find(|end| end.group == group.0);
            furthest = furthest.max(end.map(
                |proto::LogEnd {
                     term, leader, index, ..
                 }| (LogEnd { term, leader, index }, *node),
            ));
        }
        (furthest, unanswered)
    }
}
