//! Asks the members for the facts from which [`tolerance`](crate::tolerance) computes what may still fail.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::peer::outcome::PeerState;
use eunoe_core::StateView;
use eunoe_core::control::{self, GroupPhase, NodeRow, NodeSet, RootRow};
use eunoe_proto::cluster as proto;
use eunoe_types::{Fault, GroupId, NodeId};
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use crate::peer_handler;
use crate::quarantine::Rollbacks;
use crate::replicas::{operator, status};
use crate::tolerance::{Facts, Part, Quorum};

const PROBE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a voter may take to receive what its group had applied when the survey started.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A node, with its state if it responds.
pub type Probed = (NodeRow, Option<PeerState>);

/// Catches up with the control group, and returns whether that failed.
#[boxed]
pub async fn is_outdated(shared: &NodeContext, groups: &Groups) -> bool {
    shared.leader_of(groups.control()).is_none()
        || groups.control().read_barrier(PROBE_TIMEOUT).await.is_err()
}

/// Returns the state of a member that responds.
#[boxed]
pub async fn probe(shared: &NodeContext, rollbacks: &Rollbacks, row: &NodeRow) -> Option<PeerState> {
    // A quarantined node counts for no quorum and no share, even while it still responds.
    if !row.state.is_admitted() || rollbacks.is_quarantined(row.id) {
        return None;
    }
    if row.id == shared.config.node_id {
        return Some(peer_handler::state(shared, row.id));
    }
    timeout(PROBE_TIMEOUT, shared.peers.ping(row.id)).await.ok()?.ok()
}

/// Probes all nodes.
#[boxed]
pub async fn probe_all(
    shared: &NodeContext,
    groups: &Groups,
    rollbacks: &Rollbacks,
) -> Result<Vec<Probed>, Fault> {
    let rows = groups.control().with_view(control::nodes)??;
    let states = join_all(rows.iter().map(|row| probe(shared, rollbacks, row))).await;
    Ok(rows.into_iter().zip(states).collect())
}

/// Returns the facts that decide whether a node may stop, unless no majority confirms this node's state or the cluster
/// is not bootstrapped.
#[boxed]
pub async fn current_facts(shared: &NodeContext, rollbacks: &Rollbacks) -> Result<Option<Facts>, Fault> {
    let Ok(groups) = shared.groups() else {
        return Ok(None);
    };
    if is_outdated(shared, &groups).await || !shared.has_genesis() {
        return Ok(None);
    }
    let mut nodes = probe_all(shared, &groups, rollbacks).await?;
    for (_, state) in &mut nodes {
        // A node with an expired certificate lives on its open connections. A restarted peer would refuse it.
        state.take_if(|state| {
            let left = state
                .trust
                .as_ref()
                .and_then(|it| it.chain_seconds_left(env::now()));
            left.is_some_and(|seconds| seconds <= 0)
        });
    }
    facts(shared, &groups, &nodes).await.map(Some)
}

/// Asks the responding nodes for their replicas, and combines that with the control group's state.
#[boxed]
pub async fn facts(shared: &NodeContext, groups: &Groups, nodes: &[Probed]) -> Result<Facts, Fault> {
    let states = Vec::from_iter(nodes.iter().filter_map(|(_, state)| state.as_ref()));
    let roots = groups.control().with_view(|view| roots(view, &states))??;
    let settings = groups.table().map(|table| table.settings).unwrap_or_default();
    let members = nodes.iter().filter(|(row, _)| row.state.is_admitted());
    let domains = members
        .map(|(row, _)| (row.id, operator::domain(&row.site, settings).to_owned()))
        .collect();
    let mut quorums = group_quorums(shared, groups, &states).await?;
    quorums.extend(roots);
    Ok(Facts { quorums, domains })
}

fn roots(view: &dyn StateView, states: &[&PeerState]) -> Result<Vec<Quorum>, Fault> {
    let quorum = |part, root: RootRow, has_share: fn(&PeerState) -> bool| {
        let holders = root.commitments.into_iter().flat_map(|made| made.stored_by);
        Quorum {
            part,
            sets: vec![(holders.collect(), root.sharing.threshold.into())],
            available: states
                .iter()
                .filter(|it| has_share(it))
                .map(|it| it.node)
                .collect(),
            // A broken link loses no share.
            broken_links: Vec::new(),
        }
    };
    let mut quorums = Vec::new();
    quorums
        .extend(control::root(view)?.map(|root| quorum(Part::Root, root, |it| it.holds_share == Some(true))));
    if let Some(export) = control::last_export(view)?
        && control::uses_backups(view)?
        && control::epoch(view)?.is_some_and(|now| now.epoch != export.epoch)
        && let Some((.., root)) = control::roots(view)?
            .into_iter()
            .rfind(|(epoch, ..)| *epoch == export.epoch)
    {
        // A holder retains that share until the next export.
        quorums.push(quorum(Part::ExportedRoot, root, |it| {
            it.holds_share.is_some() && !it.vault_unresponsive
        }));
    }
    Ok(quorums)
}

async fn group_quorums(
    shared: &NodeContext,
    groups: &Groups,
    states: &[&PeerState],
) -> Result<Vec<Quorum>, Fault> {
    let suspended = groups.control().with_view(control::suspended)??;
    let active = Vec::from_iter(
        states
            .iter()
            .filter(|it| it.started && !suspended.contains(&it.node)),
    );
    let asked = NodeSet::from_iter(active.iter().map(|it| it.node));
    let mut views = describe(shared, groups, &asked).await?;
    let mut quorums = Vec::new();
    for (id, assigned) in assignments(groups) {
        let newest = views
            .iter()
            .filter(|view| view.id == id.0)
            .max_by_key(|view| (view.applied, view.last_log));
        let newest = newest.cloned().unwrap_or_default();
        let mut quorum = Quorum::of_group(id, voter_sets(&newest, assigned), NodeSet::new());
        quorum.broken_links = broken_links(&quorum.members(), states);
        quorums.push((id, newest, quorum));
    }
    let deadline = Instant::now() + CATCH_UP_MAX;
    let led = Vec::from_iter(
        views
            .iter()
            .filter(|it| it.leader == Some(it.reported_by))
            .map(|it| it.id),
    );
    loop {
        let mut behind = NodeSet::new();
        for (id, newest, quorum) in &mut quorums {
            let replicating = views
                .iter()
                .filter(|view| view.id == id.0 && replicates(view, newest, led.contains(&id.0)));
            quorum
                .available
                .extend(replicating.map(|view| NodeId(view.reported_by)));
            behind.extend(&(&quorum.members() & &asked) - &quorum.available);
        }
        if behind.is_empty() || Instant::now() >= deadline {
            return Ok(quorums.into_iter().map(|(.., quorum)| quorum).collect());
        }
        sleep(POLL_INTERVAL).await;
        views = describe(shared, groups, &behind).await?;
    }
}

/// Returns the pairs of responding voters of which one cannot call the other, or has not done so yet.
fn broken_links(voters: &NodeSet, states: &[&PeerState]) -> Vec<[NodeId; 2]> {
    let calls = |from: &PeerState, to: &PeerState| from.reaches.contains(&to.node);
    let states = Vec::from_iter(states.iter().filter(|state| voters.contains(&state.node)));
    let mut broken = Vec::new();
    for (at, one) in states.iter().enumerate() {
        let others = states[at + 1..]
            .iter()
            .filter(|other| !calls(one, other) || !calls(other, one));
        broken.extend(others.map(|other| [one.node, other.node]));
    }
    broken
}

/// Whether a replica has what the `newest` had applied, and is in contact with the leader if there is one. It must also
/// have applied the same voters. They take effect before that, but a crash could bring back the former ones.
fn replicates(view: &proto::Group, newest: &proto::Group, has_leader: bool) -> bool {
    let voters = |view| voter_sets(view, NodeSet::new());
    !view.voters.is_empty()
        && view.last_log >= newest.applied
        && view.applied >= newest.membership_index
        && voters(view) == voters(newest)
        && (view.leader.is_some() || !has_leader)
}

/// Returns the groups that are loaded, each with its voters as far as this node knows them without asking.
fn assignments(groups: &Groups) -> BTreeMap<GroupId, NodeSet> {
    let voters = NodeSet::from_iter(groups.control().leadership().members.voters);
    let mut all = BTreeMap::from([(GroupId::CONTROL, voters.clone())]);
    for id in groups.data().into_iter().map(|group| group.id()) {
        match groups.nodes_of(id) {
            Some(nodes) if nodes.phase == GroupPhase::Unloaded => {}
            nodes => drop(all.insert(id, nodes.map_or_else(|| voters.clone(), |it| it.replicas))),
        }
    }
    all
}

fn voter_sets(view: &proto::Group, assigned: NodeSet) -> Vec<NodeSet> {
    let set = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    match (&view.joint[..], &view.voters[..]) {
        ([], []) => vec![assigned],
        ([], voters) => vec![set(voters)],
        (sides, _) => sides.iter().map(|side| set(&side.node_ids)).collect(),
    }
}

/// Returns the groups as each of these nodes sees them.
async fn describe(
    shared: &NodeContext,
    groups: &Groups,
    nodes: &NodeSet,
) -> Result<Vec<proto::Group>, Fault> {
    let own = shared.config.node_id;
    let calls = Vec::from_iter(
        nodes
            .iter()
            .filter(|node| **node != own)
            .map(|node| shared.peers.describe_replicas(*node)),
    );
    let answers = join_all(calls).await.into_iter().flatten();
    let mut views =
        Vec::from_iter(answers.flat_map(|answer| answer.control.into_iter().chain(answer.groups)));
    for group in groups.local().iter().filter(|_| nodes.contains(&own)) {
        views.push(status::describe(shared, group)?);
    }
    Ok(views)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_that_is_behind_or_cut_off_from_the_leader_does_not_replicate() {
        let view = |last_log, leader| proto::Group {
            voters: vec![1],
            last_log,
            leader,
            ..Default::default()
        };
        let newest = &proto::Group {
            applied: 7,
            ..view(8, Some(1))
        };
        assert!(replicates(&view(7, Some(1)), newest, true) && replicates(&view(7, None), newest, false));
        assert!(!replicates(&view(6, Some(1)), newest, true) && !replicates(&view(7, None), newest, true));
        let before_a_change = proto::Group {
            voters: vec![1, 2],
            ..view(7, Some(1))
        };
        assert!(!replicates(&before_a_change, newest, true));
        let uncommitted = proto::Group {
            membership_index: 8,
            ..newest.clone()
        };
        assert!(!replicates(&uncommitted, &uncommitted, true));
    }

    #[test]
    fn a_group_that_no_replica_described_has_the_voters_of_the_table() {
        let mut view = proto::Group::default();
        let assigned = NodeSet::from([NodeId(3)]);
        assert_eq!(voter_sets(&view, assigned.clone())[0], assigned);
        view.voters = vec![1];
        assert_eq!(voter_sets(&view, assigned), [NodeSet::from([NodeId(1)])]);
    }
}
