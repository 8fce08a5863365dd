//! Completes additions, promotions and removals that were interrupted, for example because the node that
//! served the operator's call failed. What remains follows from the control group's state and the groups'
//! members.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::outcome::GroupChange;
use eunoe_core::control::{self, NodeRow, RemovalRequest};
use eunoe_raft::{Members, Removal};
use eunoe_types::{Fault, NodeId};
use tokio::time::{Instant, sleep};

use super::changes::{add_to_groups, change_all};
use super::removal;

/// How often the members are checked.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long a change is left to the call that started it, and the delay between two attempts.
const DELAY: Duration = Duration::from_secs(10);

/// What remains to be done for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// It is admitted, but not in all of its groups.
    Add { is_recovery_holder: bool },
    /// It votes in only some groups.
    Promote,
    /// Its removal has started.
    Remove(RemovalRequest),
    /// It is removed, but still in a group.
    LeaveGroups,
}

/// A step that this node has seen, and its attempts.
struct Unfinished {
    row: NodeRow,
    step: Step,
    due: Instant,
    /// Why the last attempt failed. Only a change is logged.
    obstacle: Option<&'static str>,
}

/// Completes interrupted changes for as long as the node runs.
pub(crate) async fn resume_changes(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut unfinished: Vec<Unfinished> = Vec::new();
    loop {
        sleep(INTERVAL).await;
        // The groups are gone when the node is shutting down.
        let Ok(groups) = shared.groups() else {
            return Ok(());
        };
        update(&mut unfinished, steps(&groups)?);
        let now = Instant::now();
        let next = unfinished
            .iter()
            .position(|entry| entry.due <= now && is_responsible(&groups, entry.row.id));
        drop(groups);
        if let Some(next) = next
            && !shared.is_suspended()
        {
            attempt(&shared, &mut unfinished[next]).await?;
        }
    }
}

/// Makes `unfinished` list exactly the `found` steps. Those that it lists already keep their schedule.
fn update(unfinished: &mut Vec<Unfinished>, found: Vec<(NodeRow, Step)>) {
    unfinished.retain(|entry| {
        found
            .iter()
            .any(|(row, step)| *row == entry.row && *step == entry.step)
    });
    for (row, step) in found {
        if !unfinished.iter().any(|entry| entry.row.id == row.id) {
            unfinished.push(Unfinished {
                row,
                step,
                due: Instant::now() + DELAY,
                obstacle: None,
            });
        }
    }
}

fn steps(groups: &Groups) -> Result<Vec<(NodeRow, Step)>, Fault> {
    let members: Vec<Members> = groups
        .common()
        .iter()
        .map(|group| group.leadership().members)
        .collect();
    groups.control().with_view(|view| {
        let recovery = control::recovery_holders(view)?;
        let mut steps = Vec::new();
        for row in control::nodes(view)? {
            let step = match control::pending_removal(view, row.id)? {
                Some(request) => Some(Step::Remove(request)),
                None => step_in_groups(
                    row.id,
                    row.state.is_admitted(),
                    recovery.contains(&row.id),
                    &members,
                ),
            };
            steps.extend(step.map(|step| (row, step)));
        }
        Ok::<_, Fault>(steps)
    })?
}

/// Returns the step for a node without a pending removal. `members` starts with those of the control group.
fn step_in_groups(
    id: NodeId,
    is_admitted: bool,
    is_recovery_holder: bool,
    members: &[Members],
) -> Option<Step> {
    let is_in = |group: &Members| group.nodes.contains_key(&id);
    if !is_admitted {
        return members.iter().any(is_in).then_some(Step::LeaveGroups);
    }
    let own_groups = if is_recovery_holder { 1 } else { members.len() };
    if !members.iter().take(own_groups).all(is_in) {
        return Some(Step::Add { is_recovery_holder });
    }
    // Without a replica table, nothing but a removal takes a vote away.
    let votes = members.iter().filter(|group| group.is_voter(id)).count();
    (0 < votes && votes < own_groups).then_some(Step::Promote)
}

/// Returns whether this node works on the changes of node `id`. The control group's leader does, except for
/// its own: it cannot remove itself, so the other voters act.
fn is_responsible(groups: &Groups, id: NodeId) -> bool {
    let own = groups.control().node_id();
    let now = groups.control().leadership();
    own != id && (now.is_leader || (now.leader == Some(id) && now.members.is_voter(own)))
}

async fn attempt(shared: &NodeContext, entry: &mut Unfinished) -> Result<(), Fault> {
    let node = entry.row.id;
    let step = entry.step;
    let result = run(shared, &entry.row, step).await;
    entry.due = Instant::now() + DELAY;
    let Err(error) = result else {
        tracing::info!(%node, ?step, "resumed an interrupted membership change");
        return Ok(());
    };
    if entry.obstacle.replace(error.reason) != Some(error.reason) {
        let reason = error.reason;
        tracing::warn!(%node, ?step, reason, "a membership change cannot be completed yet: {}", error.message);
    }
    error.fault.map_or(Ok(()), Err)
}

async fn run(shared: &NodeContext, row: &NodeRow, step: Step) -> ApiResult<()> {
    match step {
        Step::Add { is_recovery_holder } => {
            // A removal as lost that an earlier release did not record leaves the same state.
            if !removal::responds(shared, row.id).await {
                return Err(ApiError::precondition(
                    "NODE_SILENT",
                    "the node is unreachable; start it, or remove it as lost",
                ));
            }
            add_to_groups(shared, row, is_recovery_holder).await
        }
        Step::Promote => change_all(shared, &GroupChange::Promote(row.id)).await,
        Step::Remove(request) => removal::resume(shared, request).await,
        Step::LeaveGroups => change_all(shared, &GroupChange::Remove(Removal::of(row.id))).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(4);

    /// Each letter is the node's role in one group: `v`oter, `l`earner, or `-` for none.
    fn step(roles: &str, is_admitted: bool, is_recovery_holder: bool) -> Option<Step> {
        let members = |role: char| Members {
            voters: (role == 'v').then_some(NODE).into_iter().collect(),
            nodes: (role != '-')
                .then(|| (NODE, eunoe_raft::Node::default()))
                .into_iter()
                .collect(),
            ..Members::default()
        };
        let members: Vec<Members> = roles.chars().map(members).collect();
        step_in_groups(NODE, is_admitted, is_recovery_holder, &members)
    }

    #[test]
    fn a_node_gets_the_same_role_in_all_groups() {
        let add = Some(Step::Add {
            is_recovery_holder: false,
        });
        for (roles, expected) in [
            ("vvv", None),
            ("lll", None),
            ("---", add),
            ("v-l", add),
            ("llv", Some(Step::Promote)),
        ] {
            assert_eq!(step(roles, true, false), expected, "{roles}");
        }
    }

    #[test]
    fn a_recovery_holder_joins_only_the_control_group() {
        assert_eq!(step("l--", true, true), None);
        assert_eq!(
            step("---", true, true),
            Some(Step::Add {
                is_recovery_holder: true
            })
        );
    }

    #[test]
    fn a_removed_node_leaves_every_group() {
        assert_eq!(step("---", false, false), None);
        assert_eq!(step("--l", false, false), Some(Step::LeaveGroups));
    }
}
