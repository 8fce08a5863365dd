//! The call that recovers a data group.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_node::replicas::recovery::{self, Choice, Plan, Request, Stage};
use eunoe_proto::cluster::{RecoverGroupRequest, RecoverGroupResponse, RecoveryStage};
use eunoe_types::{GroupId, NodeId};

use super::Cluster;

const LOST_MAX: usize = 64;

fn response(stage: RecoveryStage, node: Option<NodeId>) -> RecoverGroupResponse {
    RecoverGroupResponse {
        stage: stage.into(),
        node_id: node.map(|node| node.0),
        ..RecoverGroupResponse::default()
    }
}

fn planned(stage: RecoveryStage, plan: Plan) -> RecoverGroupResponse {
    RecoverGroupResponse {
        lost_node_ids: plan.absent.iter().map(|node| node.0).collect(),
        from_backup: plan.uses_backup,
        saved_ms: plan.backup.as_ref().map(|part| part.saved.0),
        backup_set: plan.backup.map(|part| part.name).unwrap_or_default(),
        ..response(stage, plan.survivor)
    }
}

impl Cluster {
    pub(super) async fn recover(&self, request: RecoverGroupRequest) -> ApiResult<RecoverGroupResponse> {
        if request.lost_node_ids.len() > LOST_MAX {
            return Err(ApiError::invalid(
                "lost_node_ids",
                format!("must be at most {LOST_MAX}"),
            ));
        }
        let choice = match (request.from_replica, request.backup_set.is_empty()) {
            (false, true) => Choice::Furthest,
            (true, true) => Choice::Replica,
            (false, false) => Choice::Backup(request.backup_set),
            (true, false) => return Err(ApiError::invalid("backup_set", "must be empty with from_replica")),
        };
        let request = Request {
            group: GroupId(request.group),
            lost: request.lost_node_ids.into_iter().map(NodeId).collect(),
            choice,
            accepts_loss: request.accept_data_loss,
        };
        let shared = &self.context.shared;
        let backups = self.context.backups.as_deref();
        Ok(
            match Box::pin(recovery::recover(shared, backups, &request)).await? {
                Stage::HasQuorum => response(RecoveryStage::HasQuorum, None),
                Stage::Planned(plan) => planned(RecoveryStage::Planned, plan),
                Stage::Started(plan) => planned(RecoveryStage::Started, plan),
                Stage::Loading(node) => response(RecoveryStage::Loading, node),
            },
        )
    }
}
