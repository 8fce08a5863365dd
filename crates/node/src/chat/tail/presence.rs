//! Keeps the leaders informed that this node has readers who wait for new messages. A leader sends its commits
//! late to a follower that has not passed a read barrier for a while.

use std::sync::Arc;

use eunoe_raft::READER_SPAN;
use futures::future::join_all;

use crate::chat::ChatService;
use crate::error::NodeError;

/// Returns the task that runs until the node stops. While it waits, it does not keep the service alive.
pub(crate) fn run(chat: &Arc<ChatService>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let (weak, stopping) = (Arc::downgrade(chat), chat.context.stopping.clone());
    let interval = READER_SPAN / 3;
    let repeat = async move {
        while let Some(mut groups) = weak.upgrade().map(|chat| {
            let groups = chat.context.groups.data().iter();
            let followed = chat.hub.groups(chat.context.groups.data_groups());
            Vec::from_iter(groups.filter(|group| followed.contains(&group.id())).cloned())
        }) {
            groups.retain(|group| group.remote_leader().is_some());
            // A failure only delays deliveries.
            let barriers = join_all(
                groups
                    .into_iter()
                    .map(async |group| group.read_barrier(interval).await),
            );
            tokio::join!(barriers, tokio::time::sleep(interval));
        }
    };
    async move {
        stopping.run_until_cancelled(repeat).await;
        Ok(())
    }
}
