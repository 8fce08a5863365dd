//! Collects what this node knows about the voters as leaders.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::peer::outcome::PeerState;
use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::NodeId;

use super::preference::Choice;
use super::ranking::{Backups, Electorate, Ranking, Report};

/// The reports of this node and of the voters that respond to it, and the operators' choice.
pub(crate) struct Candidates {
    groups: Arc<Groups>,
    reports: BTreeMap<NodeId, Report>,
    suspended: Vec<NodeId>,
    choice: Choice,
}

impl Candidates {
    pub(crate) fn collect(shared: &NodeContext, groups: &Arc<Groups>) -> Self {
        let own = shared.config.node_id;
        let states = shared.links.reports();
        let boots = states.iter().map(|state| (state.node, state.boot));
        let boots = boots.chain([(own, shared.boot)]).collect();
        let reports = states.iter().map(|state| (state.node, report_of(state)));
        // If the state cannot be read, this node is about to shut down.
        let choice = groups.control().with_view(|view| Choice::read(view, &boots));
        Self {
            groups: Arc::clone(groups),
            reports: reports.chain([(own, own_report(shared, groups))]).collect(),
            suspended: suspended(groups),
            choice: choice.ok().and_then(Result::ok).unwrap_or_default(),
        }
    }

    pub(crate) fn suspended(&self) -> &[NodeId] {
        &self.suspended
    }

    /// Ranks the voters of a group as its leaders.
    pub(crate) fn rank(&self, group: &GroupHandle) -> Ranking {
        let members = group.leadership().members;
        let placed = self.groups.nodes_of(group.id()).map(|nodes| nodes.leader);
        let default = placed.or(members.by_preference().first().copied());
        let electorate = Electorate {
            group: group.id(),
            voters: &members.voters,
            suspended: &self.suspended,
            preference: self.choice.preference(group.id(), &members.voters, default),
        };
        Ranking::new(group.node_id(), &self.reports, &electorate)
    }
}

/// Returns the nodes that must not lead. Empty if the state cannot be read, in which case this node is about
/// to shut down.
pub(crate) fn suspended(groups: &Groups) -> Vec<NodeId> {
    let suspended = groups.control().with_view(control::suspended);
    suspended.ok().and_then(Result::ok).unwrap_or_default()
}

fn report_of(state: &PeerState) -> Report {
    Report {
        reaches: state.reaches.clone(),
        links: state.links.clone(),
        sync_time: state.sync_time,
        unsealed: state.unsealed,
        draining: state.draining,
        resting: state.resting.clone(),
        // A node without the last export may have another destination, which must not attract the backups.
        backups: Backups::of(
            state.backup_failure.is_some() || state.lacks_last_export,
            state.schedules_backups,
        ),
    }
}

fn own_report(shared: &NodeContext, groups: &Groups) -> Report {
    let links = shared.links.own();
    Report {
        reaches: eunoe_cluster::links::reached(&links),
        links,
        sync_time: eunoe_raft::sync_time(&groups.local()),
        unsealed: shared.keyring.unsealed().is_ok(),
        draining: false,
        resting: Vec::new(),
        backups: Backups::of(
            shared.destination_health.failure().is_some(),
            shared.config.schedules_backups(),
        ),
    }
}
