//! Chooses the replica for a call.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_types::NodeId;
use tokio::time::Instant;

/// How long a replica that failed or was slow is asked last.
const AVOID: Duration = Duration::from_secs(5);

/// Lists the nodes that store a group now, the best first.
type Nodes = Box<dyn Fn() -> Vec<NodeId> + Send + Sync>;

/// What this node has learnt about a group's replicas.
pub(super) struct Replicas {
    own: NodeId,
    nodes: Nodes,
    /// For tests: whether calls take turns. Otherwise they go to the leader, which never waits for an entry.
    takes_turns: bool,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    leader: Option<NodeId>,
    failed: BTreeMap<NodeId, Instant>,
    /// Spreads the calls over the replicas.
    turn: usize,
}

impl Replicas {
    pub(super) fn new(own: NodeId, nodes: Nodes, takes_turns: bool) -> Self {
        let known = Mutex::default();
        Self {
            own,
            nodes,
            takes_turns,
            known,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The leader that the last answer named.
    pub(super) fn leader(&self) -> Option<NodeId> {
        self.lock().leader
    }

    /// Returns the best replica that is not `busy`. This node comes after the others, and those that failed come
    /// last, in the order of their failures.
    pub(super) fn choose(&self, prefers_leader: bool, busy: &[NodeId]) -> Option<NodeId> {
        let mut nodes = (self.nodes)();
        let mut known = self.lock();
        known.failed.retain(|_, since| since.elapsed() < AVOID);
        known.turn = known.turn.wrapping_add(self.takes_turns.into());
        let first = known.turn.checked_rem(nodes.len())?;
        nodes.rotate_left(first);
        nodes
            .into_iter()
            .filter(|node| !busy.contains(node))
            .min_by_key(|node| {
                let is_preferred = (prefers_leader || !self.takes_turns) && known.leader == Some(*node);
                (known.failed.get(node).copied(), *node == self.own, !is_preferred)
            })
    }

    pub(super) fn note_answer(&self, from: NodeId, leader: Option<NodeId>) {
        let mut known = self.lock();
        known.failed.remove(&from);
        known.leader = leader;
    }

    pub(super) fn note_failure(&self, node: NodeId) {
        let mut known = self.lock();
        known.failed.insert(node, Instant::now());
        known.leader = known.leader.filter(|leader| *leader != node);
    }
}
