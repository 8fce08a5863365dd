//! The trace of a simulation, whose lines are identical for the same seed.

use std::collections::BTreeMap;
use std::fmt;

use eunoe_types::{GroupId, NodeId};

use super::coverage::{Coverage, Event};
use super::net::Micros;
use super::node::Node;

/// Maximum number of lines kept for display. All lines count towards the digest.
const LINES_MAX: usize = 200_000;

/// The traced state of a group on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct GroupState {
    term: u64,
    leader: Option<NodeId>,
    applied: u64,
}

/// The trace of a simulation.
#[derive(Default)]
pub(super) struct Trace {
    digest: u64,
    lines: Vec<String>,
    states: BTreeMap<(NodeId, GroupId), GroupState>,
    leaders: BTreeMap<GroupId, NodeId>,
    keeps_lines: bool,
}

impl Trace {
    /// Creates an empty trace that keeps either its lines or only their digest.
    pub(super) fn new(keeps_lines: bool) -> Self {
        Self {
            keeps_lines,
            ..Self::default()
        }
    }

    /// Writes a line.
    pub(super) fn note(&mut self, now: Micros, what: fmt::Arguments<'_>) {
        let line = format!("{:>9.3} {what}", now as f64 / 1e3);
        // FNV-1a is enough to distinguish traces.
        for byte in line.bytes().chain(*b"\n") {
            self.digest = (self.digest ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        if self.keeps_lines && self.lines.len() < LINES_MAX {
            self.lines.push(line);
        }
    }

    /// Records what changed on the nodes.
    pub(super) fn record_changes(&mut self, now: Micros, nodes: &[Node], coverage: &Coverage) {
        for node in nodes {
            let Some(core) = node.core() else { continue };
            for group in core.raft().groups() {
                // This runs every millisecond, so borrow the leadership instead of cloning it with all its
                // members.
                let watched = group.watch_leadership();
                let applied = group.applied();
                let lead = watched.borrow();
                let state = GroupState {
                    term: lead.term,
                    leader: lead.leader,
                    applied: applied.map_or(0, |at| at.index),
                };
                let key = (node.id, group.id());
                if self.states.insert(key, state) == Some(state) {
                    continue;
                }
                if lead.is_leader && self.leaders.insert(group.id(), node.id) != Some(node.id) {
                    coverage.count(Event::LeaderChanged);
                }
                self.note(
                    now,
                    format_args!("node {} group {} {state:?}", node.id, group.id()),
                );
            }
        }
    }

    /// The digest of all lines.
    pub(super) fn digest(&self) -> u64 {
        self.digest
    }

    /// The lines that were kept.
    pub(super) fn lines(&self) -> &[String] {
        &self.lines
    }
}
