//! Makes the groups report their changes to this node's subscriptions without delay.

use std::sync::Arc;

use eunoe_raft::READER_SPAN;
use futures::future::join_all;

use crate::chat::ChatService;
use crate::error::NodeError;

/// Returns the task that runs until the node stops. While it waits, it does not keep the service alive.
pub(crate) fn run(chat: &Arc<ChatService>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let (weak, stopping) = (Arc::downgrade(chat), chat.context.stopping.clone());
    let interval = READER_SPAN / 3;
    // A leader sends its commits late to a follower that has not passed a read barrier for a while.
    let local = async move {
        while let Some(mut replicas) = weak.upgrade().map(|chat| {
            let groups = &chat.context.groups;
            let followed = chat.hub.groups(groups.data_groups());
            Vec::from_iter(
                followed
                    .into_iter()
                    .filter_map(|id| groups.with_id(id).if_local(Clone::clone)),
            )
        }) {
            replicas.retain(|replica| replica.remote_leader().is_some());
            // A failure only delays deliveries.
            let barriers = join_all(
                replicas
                    .into_iter()
                    .map(async |replica| replica.read_barrier(interval).await),
            );
            tokio::join!(barriers, tokio::time::sleep(interval));
        }
    };
    let remote = chat.context.groups.data().iter().map(|group| {
        let (group, hub) = (Arc::clone(group.remote()), Arc::clone(&chat.hub));
        async move { group.report_changes(|ids| hub.changed(ids)).await }
    });
    let remote = join_all(remote);
    async move {
        // The first ends with the service.
        let both = async {
            tokio::select! { biased; () = local => {}, () = async { remote.await; std::future::pending().await } => {} }
        };
        stopping.run_until_cancelled(both).await;
        Ok(())
    }
}
