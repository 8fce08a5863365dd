//! Reads the clocks of all nodes, so that no single node decides that a deadline has passed.

use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, NodeId, TimeMs};
use futures::future::join_all;

use super::calls::Peers;
use crate::env;

/// Clock readings of the admitted nodes.
pub(crate) struct Clocks {
    /// The readings of this node and of the peers that responded.
    pub readings: Vec<(NodeId, TimeMs)>,
    /// Number of admitted nodes.
    pub nodes: usize,
}

impl Clocks {
    /// Queries every admitted node.
    pub(crate) async fn query(peers: &Peers, control: &GroupHandle) -> Result<Self, Fault> {
        let own = control.node_id();
        let nodes = control.with_view(control::admitted)??;
        let others = nodes.iter().filter(|node| **node != own);
        let states = join_all(others.map(|node| peers.ping(*node))).await;
        let others = states.into_iter().flatten().map(|state| (state.node, state.time));
        Ok(Self {
            readings: [(own, env::now())].into_iter().chain(others).collect(),
            nodes: nodes.len(),
        })
    }
}
