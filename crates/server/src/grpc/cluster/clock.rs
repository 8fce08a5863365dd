//! The cluster's time: its status, and an operator's confirmation.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::time_sync::confirm::{Direction, confirm_time};
use eunoe_proto::cluster as proto;
use eunoe_types::{NodeId, TimeMs};

use super::super::convert::timestamp;
use super::Cluster;

impl Cluster {
    pub(super) fn clock(&self) -> Option<proto::Clock> {
        let status = self.groups().clock().status()?;
        let node_clock = |(node, offset_ms): (NodeId, i64)| proto::NodeClock {
            node_id: node.0,
            offset_ms,
        };
        Some(proto::Clock {
            message_time: status.date.map(timestamp),
            confirmed_time: Some(timestamp(status.confirmed)),
            unconfirmed_ms: status.unconfirmed_ms,
            grace_left_ms: status.grace_left_ms,
            nodes: status.offsets_ms.into_iter().map(node_clock).collect(),
        })
    }

    pub(super) async fn confirm(
        &self,
        request: proto::ConfirmTimeRequest,
    ) -> ApiResult<proto::ConfirmTimeResponse> {
        if request.time_ms == 0 {
            return Err(ApiError::invalid("time_ms", "must be the current time"));
        }
        let direction = match request.rewind {
            true => Direction::Back,
            false => Direction::Forward,
        };
        let expected = Some(TimeMs(request.time_ms));
        confirm_time(self.groups(), &self.context.peers, expected, direction).await?;
        Ok(proto::ConfirmTimeResponse { clock: self.clock() })
    }
}
