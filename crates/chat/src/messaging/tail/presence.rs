//! Makes the groups report their changes to this node's subscriptions without delay.

use std::sync::Arc;

use eunoe_cluster::node_error::NodeError;
use eunoe_raft::READER_SPAN;
use eunoe_types::GroupId;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;

use crate::messaging::ChatService;

/// Returns the task that runs until the node stops. While it waits, it does not keep the service alive.
pub(crate) fn run(chat: &Arc<ChatService>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let weak = Arc::downgrade(chat);
    let stopping = chat.context.stopping.clone();
    let interval = READER_SPAN / 3;
    // A leader sends its commits late to a follower that has not passed a read barrier for a while.
    let local = async move {
        while let Some(mut replicas) = weak.upgrade().map(|chat| {
            let groups = &chat.context.groups;
            let followed = chat.hub.groups(&groups.shards());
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
    let groups = Arc::downgrade(&chat.context.groups);
    let hub = Arc::clone(&chat.hub);
    let mut shards = chat.context.groups.watch_shards();
    let remote = async move {
        let mut reports = FuturesUnordered::new();
        while let Some(groups) = groups.upgrade() {
            let count = shards.borrow_and_update().count();
            for id in (1..=count).skip(reports.len()).map(GroupId) {
                let group = Arc::clone(groups.with_id(id).remote());
                let hub = Arc::clone(&hub);
                reports.push(async move { group.report_changes(|ids| hub.changed(ids)).await });
            }
            drop(groups);
            tokio::select! { biased; Ok(()) = shards.changed() => {}, _ = reports.next() => {} }
        }
    };
    async move {
        // The first ends with the service.
        let both = async {
            tokio::select! { biased; () = local => {}, () = async { remote.await; std::future::pending().await } => {} }
        };
        stopping.run_until_cancelled(both).await;
        Ok(())
    }
}
