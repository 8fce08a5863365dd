//! Makes the members of a data group those that the replica table names. Only the group's leader does this, one
//! change at a time, so that no request from an older table can arrive late.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{Groups, transfer_leadership, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, GroupReplicas, NodeSet, ReplicaCommand, ReplicaReport};
use eunoe_raft::{GroupHandle, Members, MembershipError, Node, Removal};
use eunoe_types::{Fault, GroupId, NodeId};

use super::{BARRIER_TIMEOUT, RETRY, confirmed, propose};

/// How often the members of a group that is not moving are checked.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long one attempt waits for a node to catch up. Attempts repeat for as long as the table names it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// The next change of a group's members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Add(NodeId),
    Promote(NodeId),
    Remove(NodeId),
}

/// Returns the next change towards `target`. The group never has fewer voters than before and than the target has.
/// `urgency` orders the voters that must leave.
fn next_step<U: Ord>(members: &Members, target: &NodeSet, urgency: impl Fn(&NodeId) -> U) -> Option<Step> {
    let is_surplus = |node: &NodeId| !target.contains(node);
    let leaving = members
        .voters
        .iter()
        .copied()
        .filter(is_surplus)
        .max_by_key(urgency);
    let leaving = leaving.filter(|_| members.voters.len() > target.len());
    let missing = target
        .iter()
        .copied()
        .find(|node| !members.nodes.contains_key(node));
    (members.learners().find(is_surplus).or(leaving).map(Step::Remove))
        .or(members.learners().next().map(Step::Promote))
        .or(missing.map(Step::Add))
}

/// Changes the members of a group whenever this node leads it, until the node stops.
pub(super) async fn follow_table(shared: Arc<NodeContext>, id: GroupId) -> Result<(), NodeError> {
    let mut table = shared.groups()?.watch_table();
    if table.wait_for(Option::is_some).await.is_err() {
        return Ok(());
    }
    // The groups are gone when the node is shutting down.
    while let Ok(groups) = shared.groups() {
        table.mark_unchanged();
        let mut delay = INTERVAL;
        if let Some((replica, nodes)) = groups.replica(id).zip(groups.nodes_of(id)) {
            let now = replica.leadership();
            if nodes.is_moving() || next_step(&now.members, &nodes.target(), |_| ()).is_some() {
                if now.is_leader && advance(&groups, &replica).await? {
                    continue;
                }
                delay = RETRY;
            }
        }
        drop(groups);
        wait_changed(&mut table, delay).await;
    }
    Ok(())
}

/// Makes one change, or reports the end of the move. Returns whether it did.
async fn advance(groups: &Arc<Groups>, replica: &GroupHandle) -> Result<bool, Fault> {
    let own = replica.node_id();
    let id = replica.id();
    // After this barrier, no change of an earlier leader can still be committed.
    let (Ok(committed), Some(nodes)) = (
        replica.read_barrier(BARRIER_TIMEOUT).await,
        confirmed(groups, id).await,
    ) else {
        return Ok(false);
    };
    let status = replica.status();
    let members = &status.leadership.members;
    // Raft may elect a node that has left the group and returned as a learner, and lets it lead indefinitely.
    if status.leadership.is_leader && members.learners().any(|node| node == own) {
        return Ok(transfer_leadership(replica, &[]).await.is_some());
    }
    // A leader that has completed its own removal is about to step down.
    let leads = status.leadership.is_leader && members.is_voter(own);
    if !leads || members.is_changing() || members.index > Some(committed.index) {
        return Ok(false);
    }
    // An unreachable voter leaves first, and the leader last.
    let lag = |node: &NodeId| {
        status
            .replication
            .iter()
            .find(|it| it.node == *node)
            .map(|it| it.lag)
    };
    let Some(step) = next_step(members, &nodes.target(), lag) else {
        let report = ReplicaReport {
            node: own,
            group: id,
            version: nodes.version,
        };
        let is_reported = nodes.is_moving() && propose(groups, ReplicaCommand::Moved(report)).await;
        failpoint::reached_if(Failpoint::MoveEnded, || is_reported);
        return Ok(is_reported);
    };
    let (changed, reached) = match step {
        Step::Add(node) => (add(groups, replica, node).await?, Failpoint::LearnerAdded),
        Step::Promote(node) => (
            replica.promote(node, CATCH_UP_TIMEOUT).await,
            Failpoint::LearnerPromoted,
        ),
        Step::Remove(node) if node == own => return Ok(hand_over(replica, &nodes).await),
        Step::Remove(id) => (
            replica
                .remove(Removal {
                    id,
                    allow_no_spare: true,
                })
                .await,
            Failpoint::MemberRemoved,
        ),
    };
    match &changed {
        Ok(()) => tracing::info!(group = %id, ?step, "changed the members of a group"),
        Err(error) => tracing::debug!(group = %id, ?step, %error, "the members are not changed yet"),
    }
    failpoint::reached_if(reached, || changed.is_ok());
    Ok(changed.is_ok())
}

async fn add(
    groups: &Groups,
    replica: &GroupHandle,
    id: NodeId,
) -> Result<Result<(), MembershipError>, Fault> {
    let Some(row) = groups.control().with_view(|view| control::node(view, id))?? else {
        return Err(Fault::broken(
            "the replica table names a node that was never admitted",
        ));
    };
    let node = Node {
        address: row.peer_address,
        spki_sha256: row.spki_sha256,
    };
    Ok(replica.add_learner(id, node).await)
}

/// Transfers leadership to a node that stays. It then removes this one.
async fn hand_over(replica: &GroupHandle, nodes: &GroupReplicas) -> bool {
    replica
        .transfer_leader(nodes.leader, CATCH_UP_TIMEOUT)
        .await
        .is_ok()
        || transfer_leadership(
            replica,
            &Vec::from_iter(nodes.leaving.iter().copied().chain([nodes.leader])),
        )
        .await
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all steps from these members to `target`, with node 1 as the last to leave.
    fn steps(voters: &[u64], learners: &[u64], target: &[u64]) -> String {
        let mut members = Members {
            voters: voters.iter().copied().map(NodeId).collect(),
            nodes: voters
                .iter()
                .chain(learners)
                .map(|id| (NodeId(*id), Node::default()))
                .collect(),
            ..Members::default()
        };
        let target = target.iter().copied().map(NodeId).collect();
        let mut steps = Vec::new();
        while let Some(step) = next_step(&members, &target, |node| node.0) {
            steps.push(match step {
                Step::Add(node) => {
                    members.nodes.insert(node, Node::default());
                    format!("+{node}")
                }
                Step::Promote(node) => {
                    members.voters.push(node);
                    format!("^{node}")
                }
                Step::Remove(node) => {
                    members.nodes.remove(&node);
                    members.voters.retain(|voter| *voter != node);
                    format!("-{node}")
                }
            });
        }
        steps.join(" ")
    }

    #[test]
    fn a_voter_leaves_only_after_its_replacement_votes() {
        assert_eq!(steps(&[1, 2, 3], &[], &[1, 2, 3]), "");
        assert_eq!(steps(&[1, 2, 3], &[], &[4, 5, 6]), "+4 ^4 -3 +5 ^5 -2 +6 ^6 -1");
        assert_eq!(steps(&[1], &[2, 3, 4], &[2, 3, 4]), "^2 ^3 ^4 -1");
    }

    #[test]
    fn members_that_are_not_needed_leave_first() {
        assert_eq!(steps(&[1, 2, 3], &[4], &[1, 2, 5]), "-4 +5 ^5 -3");
        assert_eq!(steps(&[1, 2, 3, 4, 5], &[6], &[1, 2, 6]), "-5 -4 ^6 -3");
    }
}
