//! Raises the cluster version once all nodes run a release that supports it. The new version's commands are
//! used from then on, and a node on an older release could not apply them. The upgrade therefore waits for
//! every node, and a version is never rolled back.
//!
//! The [floor](VERSION_FLOOR) does not wait for a missing node. Nothing is served below it, so nobody could remove
//! that node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::wait_changed;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, Command};
use eunoe_core::{CLUSTER_VERSION, VERSION_FLOOR};
use eunoe_types::{Fault, NodeId};
use futures::future::join_all;

/// Polling interval while the cluster version is below the wanted one.
const INTERVAL: Duration = Duration::from_secs(5);

/// Returns once this node has applied the `wanted` version, which it proposes if it leads.
///
/// # Errors
///
/// If the cluster is at a later version than this release supports, or an older release still serves it below the floor.
pub(crate) async fn reach(shared: Arc<NodeContext>, wanted: u32) -> Result<(), NodeError> {
    let mut changed = shared.control_changes.watch();
    loop {
        changed.mark_unchanged();
        let control = shared.groups()?.control().clone();
        let (current, nodes) = control.with_view(|view| {
            Ok::<_, Fault>((control::cluster_version(view)?, control::admitted(view)?))
        })??;
        match current {
            Some(later) if later > CLUSTER_VERSION => return Err(NodeError::OldRelease(later)),
            Some(current) if current >= wanted => return Ok(()),
            Some(current) if current < VERSION_FLOOR || control.leadership().is_leader => {
                let (next, oldest) = oldest_node(&shared, &nodes).await;
                if current.max(next) < VERSION_FLOOR {
                    return Err(NodeError::OldPeer(oldest));
                }
                if next > current && control.leadership().is_leader {
                    let command = Command::RaiseVersion(next).encode();
                    // The next iteration observes the outcome.
                    let raised = shared.groups()?.propose_control(command.into()).await;
                    tracing::info!(
                        version = next,
                        proposed = raised.is_ok(),
                        "raising the cluster version"
                    );
                }
            }
            // The realm is not bootstrapped yet, or another node is the leader and raises the version.
            None | Some(_) => {}
        }
        wait_changed(&mut changed, INTERVAL).await;
    }
}

/// Returns the newest version that all nodes support, and a node that supports no later one. A node that does not
/// respond counts as supporting the floor.
async fn oldest_node(shared: &NodeContext, nodes: &[NodeId]) -> (u32, NodeId) {
    let own = shared.config.node_id;
    let others = nodes.iter().copied().filter(|node| *node != own);
    let versions = join_all(others.map(async |node| {
        let state = shared.peers.ping(node).await;
        (state.map_or(VERSION_FLOOR, |state| state.version), node)
    }));
    versions.await.into_iter().fold((CLUSTER_VERSION, own), Ord::min)
}
