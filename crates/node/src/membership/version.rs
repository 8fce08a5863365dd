//! Raises the cluster version once all nodes run a release that supports it. The new version's commands are
//! used from then on, and a node on an older release could not apply them. The upgrade therefore waits for
//! every node, and a version is never rolled back.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::wait_changed;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, Command};
use eunoe_core::{CLUSTER_VERSION, Capability};
use eunoe_raft::RaftNode;
use eunoe_types::{Fault, NodeId};
use futures::future::join_all;

/// Polling interval while the cluster version is below this release's version.
const INTERVAL: Duration = Duration::from_secs(5);

/// Returns once the cluster is at the newest version that this release supports. Fails if the cluster is at a
/// later version.
pub(crate) async fn raise_version(shared: Arc<NodeContext>, raft: RaftNode) -> Result<(), NodeError> {
    let mut changed = shared.control_changes.watch();
    loop {
        changed.mark_unchanged();
        let control = shared.groups()?.control().clone();
        let (current, nodes) = control.with_view(|view| {
            Ok::<_, Fault>((control::cluster_version(view)?, control::admitted(view)?))
        })??;
        if Capability::Links.is_in(current) {
            raft.use_links();
        }
        match current {
            Some(CLUSTER_VERSION) => return Ok(()),
            Some(later) if later > CLUSTER_VERSION => return Err(NodeError::OldRelease(later)),
            Some(current) if control.leadership().is_leader => {
                if let Some(next) = newest_common_version(&shared, &nodes).await
                    && next > current
                {
                    let command = Command::RaiseVersion(next).encode();
                    // The next iteration observes the outcome.
                    let raised = shared.groups()?.propose_control(command.into()).await;
                    tracing::info!(
                        version = next,
                        proposed = raised.is_ok(),
                        "all nodes support a new cluster version"
                    );
                }
            }
            // The realm is not bootstrapped yet, or another node is the leader and raises the version.
            None | Some(_) => {}
        }
        // A realm starts at the first version, which is raised as soon as all nodes respond.
        wait_changed(&mut changed, INTERVAL).await;
    }
}

/// The newest version that all nodes can run, or `None` if any node does not respond.
async fn newest_common_version(shared: &NodeContext, nodes: &[NodeId]) -> Option<u32> {
    let others = nodes.iter().filter(|node| **node != shared.config.node_id);
    let states = join_all(others.map(|node| shared.peers.ping(*node))).await;
    let versions = states
        .into_iter()
        .map(|state| state.ok().map(|state| state.version));
    versions
        .chain([Some(CLUSTER_VERSION)])
        .collect::<Option<Vec<_>>>()?
        .into_iter()
        .min()
}
