//! Detects that this node was removed from its cluster. Peers reject all its calls with that reason, so it
//! asks them whenever it has no lease. Otherwise it would run for election indefinitely.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_raft::TransportError;
use eunoe_types::NodeId;
use futures::future::join_all;

use crate::data_files;

/// How often a node without a lease asks its peers.
const INTERVAL: Duration = Duration::from_secs(2);

/// Shuts the node down once a peer reports that it was removed. One admitted peer suffices, because a removal
/// is never undone.
pub(super) async fn watch(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    loop {
        if shared.keyring.lease().left_ms() == 0 && is_removed(&shared).await {
            let data_dir = shared.config.data_dir.clone();
            // Persist this, so that the next start needs no peer to detect it.
            shared
                .blocking(move || data_files::mark_removed(&data_dir))
                .await??;
            return Err(NodeError::Removed(shared.config.node_id));
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn is_removed(shared: &NodeContext) -> bool {
    let others = shared.directory.nodes().into_iter();
    let others: Vec<NodeId> = others.filter(|id| *id != shared.config.node_id).collect();
    let responses = join_all(others.iter().map(|id| shared.peers.ping(*id)));
    let reports_removal = |response| matches!(response, Err(TransportError::Removed));
    responses.await.into_iter().any(reports_removal)
}
