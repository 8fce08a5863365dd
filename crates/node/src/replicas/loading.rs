//! Gives an unloaded group its state on this node, from a backup set or from this node's last replica. The group starts
//! once the table has the report, because until then the table may assign it to another node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::{COMMAND_TIMEOUT, Groups};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, GroupReplicas, ReplicaCommand, ReplicaReport};
use eunoe_raft::Node;
use eunoe_types::{Fault, GroupId, limits};
use tokio::time::sleep;

use super::local::LocalReplicas;
use super::{end_phase, propose};

/// The delay after a group could not be loaded.
const RETRY: Duration = Duration::from_secs(5);

impl LocalReplicas {
    /// Takes the next step for a group that the current table lets this node load.
    pub(super) async fn load(
        &self,
        groups: &Groups,
        id: GroupId,
        nodes: &GroupReplicas,
        awaited: &mut u32,
    ) -> Result<(), NodeError> {
        let loaded = match nodes.is_recovering() {
            true if *awaited < nodes.recovery.number => {
                groups.remove_replica(id);
                self.raft.stop_group(id).await;
                sleep(former_group_limit(groups)?).await;
                *awaited = nodes.recovery.number;
                return Ok(());
            }
            true => Box::pin(self.recover(groups, id, nodes)).await,
            false => Box::pin(self.restore(groups, id)).await,
        };
        match loaded {
            Ok(()) if end_phase(groups, id, nodes).await => tracing::info!(group = %id, "loaded a group"),
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(group = %id, cause = %error.message, "failed to load a group; retrying");
                error.fault.map_or(Ok(()), Err)?;
                sleep(RETRY).await;
            }
        }
        Ok(())
    }

    async fn restore(&self, groups: &Groups, id: GroupId) -> ApiResult<()> {
        let manifest = groups
            .table()
            .and_then(|table| Some(table.source.as_ref()?.manifest));
        let own = self.shared.config.node_id;
        let node = own_node(groups)?;
        let applied = |index| Ok(eunoe_raft::single_member_applied(index, own, node)?);
        self.load_part(id, manifest.unwrap_or_default(), applied).await
    }

    async fn recover(&self, groups: &Groups, id: GroupId, nodes: &GroupReplicas) -> ApiResult<()> {
        let own = self.shared.config.node_id;
        let number = nodes.recovery.number;
        let applied = eunoe_raft::recovered_applied(number, own, own_node(groups)?).map_err(Fault::from)?;
        self.raft.abandon_log(id, number).await?;
        if let Some(manifest) = nodes.recovery.source.backup {
            let node = own;
            let group = id;
            let version = nodes.version;
            reset_purged(groups, ReplicaReport { node, group, version }).await?;
            self.load_part(id, manifest, |_| Ok(applied)).await?;
        } else if !self
            .raft
            .replay_log(id, Arc::clone(&self.machine), applied)
            .await?
        {
            return Err(ApiError::precondition(
                "NO_SOURCE",
                "this node has no replica of it",
            ));
        }
        Ok(self.raft.clear_log(id).await?)
    }

    async fn load_part(
        &self,
        group: GroupId,
        manifest: [u8; 32],
        applied: impl FnOnce(u64) -> Result<Vec<u8>, Fault>,
    ) -> ApiResult<()> {
        let missing = || ApiError::precondition("NO_DESTINATION", "this node has no backup destination");
        self.backups
            .get()
            .ok_or_else(missing)?
            .load_part(group, manifest, applied)
            .await
    }
}

fn own_node(groups: &Groups) -> Result<Node, Fault> {
    let control = groups.control();
    let row = control.with_view(|view| control::node(view, control.node_id()))??;
    let row = row.ok_or_else(|| Fault::broken("the replica table names a node that was never admitted"))?;
    Ok(Node {
        address: row.peer_address,
        spki_sha256: row.spki_sha256,
    })
}

/// Returns how long after a recovery is committed some node may still use the former group. After its lease, a node has
/// either applied the recovery or no keys. Its last commands have then ended after their timeout.
fn former_group_limit(groups: &Groups) -> Result<Duration, Fault> {
    let holders = groups.control().with_view(control::holders)??;
    let lease_ms = holders.iter().map(|(_, holder)| holder.lease_expiry_ms()).max();
    Ok(Duration::from_millis(lease_ms.unwrap_or_default()) + COMMAND_TIMEOUT)
}

/// Takes the state PURGED from all erasures, because a backup set may have their ciphertext.
async fn reset_purged(groups: &Groups, report: ReplicaReport) -> ApiResult<()> {
    let mut after = None;
    loop {
        let page = |view: &dyn eunoe_core::StateView| {
            control::purged_erasures(view, after.as_ref(), limits::EPOCH_ERASURES_MAX)
        };
        let (purged, Some(last)) = groups.control().with_view(page)?? else {
            return Ok(());
        };
        if !purged.is_empty() && !propose(groups, ReplicaCommand::Unpurged(report, purged)).await {
            return Err(ApiError::unavailable(
                "CHANGE_UNDER_WAY",
                "the group's nodes have changed",
            ));
        }
        after = Some(last);
        tokio::task::yield_now().await;
    }
}
