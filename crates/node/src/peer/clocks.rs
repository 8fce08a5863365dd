//! What time it is by the clocks of all nodes: none decides alone that a time has passed.

use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, NodeId, TimeMs};
use futures::future::join_all;

use super::calls::Peers;
use crate::env;

/// What the clocks of admitted nodes say.
pub(crate) struct Clocks {
    /// Of this node, and of those others that answered.
    pub said: Vec<(NodeId, TimeMs)>,
    /// Nodes that are admitted.
    pub nodes: usize,
}

impl Clocks {
    /// Asks every admitted node.
    pub(crate) async fn ask(peers: &Peers, control: &GroupHandle) -> Result<Self, Fault> {
        let own = control.node_id();
        let nodes = control.with_view(control::admitted)??;
        let others = nodes.iter().filter(|node| **node != own);
        let states = join_all(others.map(|node| peers.ping(*node))).await;
        let others = states.into_iter().flatten().map(|state| (state.node, state.time));
        Ok(Self {
            said: [(own, env::now())].into_iter().chain(others).collect(),
            nodes: nodes.len(),
        })
    }
}
