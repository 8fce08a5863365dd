//! Whether this node was removed from its cluster. The others answer it nothing else, so it asks when it has been without a
//! lease: by itself it would stand for election for ever.

use std::sync::Arc;
use std::time::Duration;

use eunoe_node::context::Shared;
use eunoe_node::error::NodeError;
use eunoe_raft::TransportError;
use eunoe_types::NodeId;
use futures::future::join_all;

use crate::data_files;

/// How often a node without a lease asks.
const INTERVAL: Duration = Duration::from_secs(2);

/// Ends the node once a peer says that it was removed. One admitted peer is enough: a removal is never taken back.
pub(super) async fn watch(shared: Arc<Shared>) -> Result<(), NodeError> {
    loop {
        if shared.keyring.lease().left_ms() == 0 && is_removed(&shared).await {
            let data_dir = shared.config.data_dir.clone();
            // So that it is known without the others the next time.
            shared
                .blocking(move || data_files::note_removed(&data_dir))
                .await??;
            return Err(NodeError::Removed(shared.config.node_id));
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn is_removed(shared: &Shared) -> bool {
    let others = shared.directory.nodes().into_iter();
    let others: Vec<NodeId> = others.filter(|id| *id != shared.config.node_id).collect();
    let answers = join_all(others.iter().map(|id| shared.peers.ping(*id)));
    let is_word = |answer| matches!(answer, Err(TransportError::Removed));
    answers.await.into_iter().any(is_word)
}
