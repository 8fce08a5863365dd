//! Raises the cluster version once all nodes run a release that knows it. From then on its commands are used, which a node of a
//! release before could not apply: that is why it waits for every node, and why no version is ever taken back.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::CLUSTER_VERSION;
use eunoe_core::control::{self, Command};
use eunoe_types::{Fault, NodeId};
use futures::future::join_all;

use crate::context::Shared;
use crate::error::NodeError;
use crate::groups::news;

/// How often a node looks, as long as the cluster is not at the version of its release.
const INTERVAL: Duration = Duration::from_secs(5);

/// Ends when the cluster has the newest version that this release knows, and with an error if it has a later one.
pub(crate) async fn raise_version(shared: Arc<Shared>) -> Result<(), NodeError> {
    let mut changed = shared.custodian.watch();
    loop {
        changed.mark_unchanged();
        let control = shared.groups()?.control().clone();
        let (present, nodes) = control.with_view(|view| {
            Ok::<_, Fault>((control::cluster_version(view)?, control::admitted(view)?))
        })??;
        match present {
            Some(CLUSTER_VERSION) => return Ok(()),
            Some(later) if later > CLUSTER_VERSION => return Err(NodeError::OldRelease(later)),
            Some(present) if control.leadership().is_leader => {
                if let Some(next) = known_to_all(&shared, &nodes).await
                    && next > present
                {
                    let command = Command::RaiseVersion(next).encode();
                    // Whatever came of it is seen next time.
                    let raised = shared.groups()?.propose_control(command.into()).await;
                    tracing::info!(
                        version = next,
                        proposed = raised.is_ok(),
                        "all nodes know a new cluster version"
                    );
                }
            }
            // The realm has not begun, or another node sees to it.
            None | Some(_) => {}
        }
        // A realm begins with the first version, and is raised as soon as all nodes answer.
        news(&mut changed, INTERVAL).await;
    }
}

/// The newest version that all nodes can run; none if one of them does not answer.
async fn known_to_all(shared: &Shared, nodes: &[NodeId]) -> Option<u32> {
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
