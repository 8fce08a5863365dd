//! Reads the clocks of all nodes, so that no single node decides what time it is.

use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, NodeId, TimeMs};
use futures::future::join_all;

use crate::env;
use crate::peer::calls::Peers;
use crate::peer::outcome::ClockReport;

/// A running clock: the milliseconds by which it is ahead of this node's monotonic clock. It changes only if
/// the clock jumps or drifts.
pub(super) type Offset = i64;

/// Later times are read as this one, in the year 10889, so that no sum or difference of offsets overflows.
const TIME_MS_MAX: u64 = 1 << 48;

/// Returns the clock that showed `time` when the monotonic clock showed `at_ms`.
pub(super) fn offset(time: TimeMs, at_ms: u64) -> Offset {
    time.0.min(TIME_MS_MAX).cast_signed() - at_ms.min(TIME_MS_MAX).cast_signed()
}

/// Returns what a clock shows when the monotonic clock shows `at_ms`.
pub(super) fn time_at(clock: Offset, at_ms: u64) -> TimeMs {
    TimeMs(at_ms.saturating_add_signed(clock))
}

/// One node's clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub(super) node: NodeId,
    pub(super) wall: Offset,
    /// The cluster's time as a peer keeps it.
    pub(super) report: Option<ClockReport>,
    /// When the reading arrived, on this node's monotonic clock.
    pub(super) at_ms: u64,
}

/// Clock readings of the admitted nodes.
pub struct Clocks {
    /// The readings of this node and of the peers that responded.
    pub(super) readings: Vec<Reading>,
    /// Number of admitted nodes.
    pub(crate) nodes: usize,
    /// When the last reading arrived, on this node's monotonic clock.
    pub(crate) at_ms: u64,
}

impl Clocks {
    /// Queries every admitted node.
    pub async fn query(peers: &Peers, control: &GroupHandle) -> Result<Self, Fault> {
        let own = control.node_id();
        let nodes = control.with_view(control::admitted)??;
        let others = nodes.iter().copied().filter(|node| *node != own);
        let others: Vec<_> = others.map(|node| read_peer(peers, node)).collect();
        let mut readings: Vec<Reading> = join_all(others).await.into_iter().flatten().collect();
        let time = env::now();
        let at_ms = env::monotonic_ms();
        readings.push(Reading {
            node: own,
            wall: offset(time, at_ms),
            report: None,
            at_ms,
        });
        Ok(Self {
            readings,
            nodes: nodes.len(),
            at_ms,
        })
    }

    /// Returns the latest time that the wall clocks of a majority of the nodes have reached.
    pub fn majority_time(&self) -> Option<TimeMs> {
        let times = self.readings.iter().map(|one| time_at(one.wall, self.at_ms));
        control::time_passed(times.collect(), self.nodes)
    }

    /// Returns the wall-clock readings for a command, each adjusted by `adjust`.
    pub fn for_command(&self, adjust: impl Fn(TimeMs) -> TimeMs) -> Vec<(NodeId, TimeMs)> {
        let adjusted = |one: &Reading| (one.node, adjust(time_at(one.wall, self.at_ms)));
        self.readings.iter().map(adjusted).collect()
    }
}

async fn read_peer(peers: &Peers, node: NodeId) -> Option<Reading> {
    let state = peers.ping(node).await.ok()?;
    let at_ms = env::monotonic_ms();
    Some(Reading {
        node,
        wall: offset(state.time, at_ms),
        report: state.clock,
        at_ms,
    })
}
