//! openraft's network layer, implemented on a [`PeerTransport`].
//!
//! openraft creates three clients per peer, for heartbeats, replication and snapshots. Each uses its own
//! channel.

mod append_stream;
mod exclusion;
mod followers;
mod in_flight;
mod link;
mod pacing;
mod reversion;
mod rpc;

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::{GroupId, NodeId};
use openraft::RaftNetworkFactory;

use crate::log_store::LogPins;
use crate::types::TypeConfig;
use crate::{Blocking, Channel, Node, PeerTransport, Target};
pub(crate) use exclusion::Excluding;
pub(crate) use followers::Followers;
pub use followers::READER_SPAN;
pub(crate) use link::{ALL_GROUPS, IN_FLIGHT_MAX, Links, Urgency};
pub use pacing::APPLY_INTERVAL;
pub(crate) use reversion::AckTracker;

/// Creates the clients of one group.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
    pub(crate) transport: Arc<dyn PeerTransport>,
    pub(crate) append_timeout: Duration,
    pub(crate) snapshot_chunk_bytes: usize,
    pub(crate) blocking: Blocking,
    /// The entries that each peer has acknowledged.
    pub(crate) acknowledged: Arc<AckTracker>,
    /// Log pins for peers that catch up after a snapshot.
    pub(crate) pins: LogPins,
    /// Pacing hints for the followers.
    pub(crate) followers: Followers,
    pub(crate) links: Links,
}

/// A client for one peer on one channel.
pub(crate) struct Peer {
    group: GroupId,
    node: NodeId,
    target: Target,
    transport: Arc<dyn PeerTransport>,
    append_timeout: Duration,
    snapshot_chunk_bytes: usize,
    blocking: Blocking,
    acknowledged: Arc<AckTracker>,
    pins: LogPins,
    followers: Followers,
    links: Links,
}

impl Network {
    fn peer(&self, id: u64, node: &Node, channel: Channel) -> Peer {
        Peer {
            group: self.group,
            node: self.node,
            target: Target {
                id: NodeId(id),
                node: node.clone(),
                channel,
            },
            transport: Arc::clone(&self.transport),
            append_timeout: self.append_timeout,
            snapshot_chunk_bytes: self.snapshot_chunk_bytes,
            blocking: self.blocking,
            acknowledged: Arc::clone(&self.acknowledged),
            pins: self.pins.clone(),
            followers: self.followers.clone(),
            links: self.links.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, node: &Node) -> Peer {
        self.peer(target, node, Channel::Append)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Node) -> Peer {
        self.peer(target, node, Channel::Control)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Node) -> Peer {
        self.peer(target, node, Channel::Bulk)
    }
}
