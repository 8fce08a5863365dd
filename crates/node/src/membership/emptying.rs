//! The part of a removal that concerns the replica table. The balancer moves the replicas of a node whose removal has
//! started.

use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::NodeContext;
use eunoe_core::control::{self, GroupPhase, RemovalRequest};
use eunoe_types::{ErrorCode, NodeId, Retry};
use futures::future::join_all;

use super::changes::running;

/// How long a group may take to confirm its quorum. It allows for one election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(8);
/// How long one call waits without any replica leaving the node.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Fewer replicas cannot tolerate a failure.
const SPARE_REPLICAS: usize = 3;

/// Checks that the node's data groups could continue without it.
pub(super) async fn check(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    let groups = running(shared)?;
    let Some(table) = groups.table() else {
        return Ok(());
    };
    if shared.config.recovery {
        let message = "a recovery holder cannot check the data groups; use another node";
        return Err(ApiError {
            retry: Retry::OtherNode,
            ..ApiError::unavailable("ASK_ANOTHER_NODE", message)
        });
    }
    let held = Vec::from_iter(table.by_id().filter(|(_, nodes)| nodes.is_holder(request.node)));
    // Another node can load an unloaded group from the backup set.
    let loaded = held
        .iter()
        .filter(|(_, nodes)| nodes.phase != GroupPhase::Unloaded);
    let loaded = Vec::from_iter(loaded.map(|(id, _)| *id));
    let barriers = join_all(
        loaded
            .iter()
            .map(|id| groups.with_id(*id).barrier(QUORUM_TIMEOUT)),
    )
    .await;
    if let Some((id, _)) = loaded.iter().zip(barriers).find(|(_, passed)| passed.is_err()) {
        let message = format!(
            "group {id}: too few of its replicas respond, and without this node it could stop permanently: start them; \
             if they will never run again, run `eunoe cluster recover-group {id}`"
        );
        return Err(ApiError::new(
            ErrorCode::FailedPrecondition,
            "NO_MAJORITY",
            message,
        ));
    }
    let storing = groups.control().with_view(control::storing_nodes)??;
    if !held.is_empty() && storing.len() == SPARE_REPLICAS && !request.lost && !request.allow_no_spare {
        return Err(ApiError::precondition(
            "NO_SPARE",
            "the data groups would have two replicas: add another node first, or accept that one more failure will stop them",
        ));
    }
    Ok(())
}

/// Waits until a node has no files of any data group, for as long as there is progress.
pub(super) async fn await_empty(shared: &NodeContext, node: NodeId) -> ApiResult<()> {
    let mut changed = running(shared)?.watch_table();
    loop {
        changed.mark_unchanged();
        let table = running(shared)?.table();
        let left = table
            .iter()
            .flat_map(|table| &table.groups)
            .filter(|nodes| nodes.has_files_on(node))
            .count();
        if left == 0 {
            return Ok(());
        }
        if !matches!(
            tokio::time::timeout(STALL_TIMEOUT, changed.changed()).await,
            Ok(Ok(()))
        ) {
            let message = format!(
                "the node still has {left} replicas, which are being moved; `eunoe cluster status` shows them"
            );
            return Err(ApiError::new(ErrorCode::Unavailable, "REPLICAS_MOVING", message));
        }
    }
}
