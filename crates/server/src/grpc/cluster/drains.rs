//! Finds why the drain of a node's replicas cannot finish.

use eunoe_node::doctor::{members, tolerance_of};
use eunoe_proto::cluster::{GetStatusResponse as Status, Group, GroupPhase, Node, NodeState};

/// Sets the obstacle of each node that is being drained.
pub(super) fn with_obstacles(mut status: Status) -> Status {
    for at in 0..status.nodes.len() {
        let node = &status.nodes[at];
        let mut held = status
            .groups
            .iter()
            .filter(|group| node.drained && node.replica_of.contains(&group.id));
        let found = held.find_map(|group| obstacle(&status, node, group));
        status.nodes[at].drain_obstacle = found.unwrap_or_default();
    }
    status
}

fn obstacle(status: &Status, node: &Node, group: &Group) -> Option<String> {
    let id = group.id;
    if group.deleting.contains(&node.id) {
        return (!node.reachable)
            .then(|| format!("it is unreachable, so it cannot delete its copy of group {id}"));
    }
    if group.phase() != GroupPhase::Unloaded && tolerance_of(status, Some(id)).losses_left.is_none() {
        return Some(format!("group {id} has no quorum"));
    }
    let is_target = |node: u64| {
        group.joining.contains(&node) || (group.replicas.contains(&node) && !group.leaving.contains(&node))
    };
    if !is_target(node.id) {
        let mut receivers = members(status).filter(|other| group.joining.contains(&other.id));
        return receivers.find_map(|other| {
            Some(format!(
                "node {}, which is to receive group {id}, {}",
                other.id,
                absence(other)?
            ))
        });
    }
    let others = members(status).filter(|other| !other.recovery && !is_target(other.id));
    let refusals = others.map(|other| Some(format!("; node {} {}", other.id, refusal(other)?)));
    Some(format!(
        "no other node can take group {id}{}",
        refusals.collect::<Option<String>>()?
    ))
}

fn absence(node: &Node) -> Option<&'static str> {
    match (node.reachable, &node.suspension) {
        (false, _) => Some("is unreachable"),
        (true, Some(_)) => Some("is suspended"),
        (true, None) => None,
    }
}

/// Returns why a node takes no replica.
fn refusal(node: &Node) -> Option<&'static str> {
    absence(node)
        .or(node.drained.then_some("is drained too"))
        .or((node.state() == NodeState::Leaving).then_some("is being removed"))
        .or(node.disk_full.then_some("has a full disk"))
}

#[cfg(test)]
mod tests {
    use eunoe_proto::cluster::{Survival, Tolerance};

    use super::*;

    /// Node 1 is drained and has group 1. Node 4 is the only one without it.
    fn found(change: impl FnOnce(&mut Status)) -> String {
        let node = |id| Node {
            id,
            reachable: true,
            drained: id == 1,
            replica_of: vec![1],
            ..Default::default()
        };
        let tolerances = vec![Tolerance {
            group: Some(1),
            losses_left: Some(1),
            ..Default::default()
        }];
        let mut status = Status {
            nodes: [1, 2, 3, 4].map(node).to_vec(),
            groups: vec![Group {
                id: 1,
                replicas: vec![1, 2, 3],
                ..Default::default()
            }],
            survival: Some(Survival {
                tolerances,
                ..Default::default()
            }),
            ..Default::default()
        };
        change(&mut status);
        with_obstacles(status).nodes.remove(0).drain_obstacle
    }

    #[test]
    fn the_obstacle_names_the_group_and_the_node_that_prevents_the_move() {
        assert_eq!(found(|_| {}), "");
        assert_eq!(found(|it| it.survival = None), "group 1 has no quorum");
        assert_eq!(
            found(|it| it.nodes[3].disk_full = true),
            "no other node can take group 1; node 4 has a full disk"
        );
        let stalled = found(|it| {
            (it.groups[0].leaving, it.groups[0].joining) = (vec![1], vec![4]);
            it.nodes[3].reachable = false;
        });
        assert_eq!(stalled, "node 4, which is to receive group 1, is unreachable");
    }
}
