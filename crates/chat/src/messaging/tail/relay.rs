//! Passes a notice to the tails on all nodes that serve content.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::custody::eligible::root_recipients;
use eunoe_types::{ConversationId, NodeId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::notice::{EncodedNotice, Notice, TypingNotice};
use crate::messaging::ChatService;

/// Maximum notices in flight to one node. Each has its own limit, so that one that hangs delays no other.
const IN_FLIGHT_MAX: usize = 256;
/// A notice that takes longer than this is useless.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The permits for notices in flight to other nodes.
#[derive(Default)]
pub(crate) struct Relays(Mutex<BTreeMap<NodeId, Arc<Semaphore>>>);

impl Relays {
    fn permit(&self, node: NodeId) -> Option<OwnedSemaphorePermit> {
        let mut nodes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let permits = nodes
            .entry(node)
            .or_insert_with(|| Arc::new(Semaphore::new(IN_FLIGHT_MAX)));
        Arc::clone(permits).try_acquire_owned().ok()
    }
}

impl ChatService {
    /// Sends a notice without waiting for it. A suspended node and a recovery holder get none, because the placement
    /// policy may not allow content at their sites.
    pub fn relay(&self, id: &ConversationId, notice: Notice) -> ApiResult<()> {
        self.hub.notify(id, &notice);
        let control = self.context.groups.control();
        let encoded = notice.encode(id);
        let nodes = control.with_view(root_recipients)??;
        for node in nodes.into_iter().filter(|node| *node != control.node_id()) {
            let Some(permit) = self.relays.permit(node) else {
                continue;
            };
            let peers = self.context.peers.clone();
            let encoded = encoded.clone();
            let id = *id;
            tokio::spawn(async move {
                let _best_effort = match encoded {
                    EncodedNotice::Typing(TypingNotice { participant, active }) => {
                        peers.relay_typing(node, id, participant, active).await
                    }
                    EncodedNotice::Other(request) => {
                        peers.relay_notice(node, *request, TIMEOUT).await.map(drop)
                    }
                };
                drop(permit);
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_hangs_takes_no_permit_of_another() {
        let relays = Relays::default();
        let hanging = Vec::from_iter(std::iter::from_fn(|| relays.permit(NodeId(2))));
        assert_eq!(hanging.len(), IN_FLIGHT_MAX);
        assert!(relays.permit(NodeId(3)).is_some());
    }
}
