//! Checks that the data groups have their replicas, in enough failure domains.

use std::collections::BTreeSet;

use eunoe_core::control::ReplicaSettings;
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{self as proto, FailureDomain, GetStatusResponse, Node, NodeState};
use eunoe_rights::accountability::reports::finding::Check;

use crate::replicas::disk::DISK_PERCENT_MAX;
use crate::replicas::operator;

/// Checks that every data group has its replicas, and that every node can take its part.
pub(super) fn check(status: &GetStatusResponse) -> Vec<Finding> {
    let mut check = Check::new("replicas", "");
    let stores = |node: &&Node| {
        matches!(node.state(), NodeState::Voter | NodeState::Learner) && !node.recovery && !node.drained
    };
    let nodes = Vec::from_iter(status.nodes.iter().filter(stores));
    let Some(replication) = &status.replication else {
        return check.or_passed(match nodes.len() {
            0..=3 => "Every node stores every group.",
            _ => {
                "Every node stores every group. `eunoe cluster set-replicas 3` makes more nodes add capacity."
            }
        });
    };
    let settings = ReplicaSettings {
        spreads_over_places: replication.failure_domain() == FailureDomain::Place,
        ..ReplicaSettings::default()
    };
    let domains = |nodes: &[&Node]| {
        BTreeSet::from_iter(nodes.iter().map(|node| operator::domain(&node.site, settings))).len()
    };
    let wanted = replication.replicas as usize;
    let is_quiet = replication.moving_groups == 0;
    let is_unloaded = |group: &&proto::Group| group.phase() == proto::GroupPhase::Unloaded;
    let (unloaded, loaded): (Vec<_>, Vec<_>) = status
        .groups
        .iter()
        .filter(|group| group.id != 0 && !group.recovering)
        .partition(is_unloaded);
    if !unloaded.is_empty() {
        check.warn(
            format!("Data groups that are only in the backup set: {}.", unloaded.len()),
            "Keep the set until a new `eunoe cluster backup` has succeeded.",
        );
    }
    for group in loaded {
        // The table lists a new voter as joining until its move ends.
        let has_copy = |id| group.replicas.contains(&id) || group.voters.contains(&id);
        let serves = |node: &&Node| has_copy(node.id) && node.reachable && node.suspension.is_none();
        let id = group.id;
        let serving = Vec::from_iter(status.nodes.iter().filter(serves));
        if serving.len() < wanted {
            let fix = format!(
                "Start its nodes. After {} s, or after `eunoe cluster remove --lost`, the replicas are rebuilt if another node can take them.",
                replication.replace_after_seconds
            );
            check.warn(
                format!(
                    "Group {id} has {} of {wanted} replicas on nodes that respond.",
                    serving.len()
                ),
                &fix,
            );
        } else if is_quiet && domains(&serving) < domains(&nodes).min(wanted) {
            let fix = "Free disk space in the other failure domains. With `--manual`, run `eunoe cluster move-replica`.";
            check.warn(
                format!(
                    "Group {id} is in only {} failure domains, although the nodes are in more.",
                    domains(&serving)
                ),
                fix,
            );
        }
    }
    check_nodes(&mut check, &nodes, is_quiet && !replication.manual);
    check_drains(&mut check, &status.nodes);
    check.or_passed(format!(
        "Every data group has {wanted} replicas. Groups that are moving: {}.",
        replication.moving_groups
    ))
}

fn check_drains(check: &mut Check, nodes: &[Node]) {
    for Node {
        id, drain_obstacle, ..
    } in nodes.iter().filter(|node| !node.drain_obstacle.is_empty())
    {
        check.warn(
            format!("The drain of node {id} cannot finish: {drain_obstacle}."),
            &format!("Start or add nodes, or run `eunoe cluster drain {id} --replicas --cancel`."),
        );
    }
}

fn check_nodes(check: &mut Check, nodes: &[&Node], is_balanced: bool) {
    for node in nodes {
        if node.disk_full {
            let message = format!(
                "The disk of node {} is at least {DISK_PERCENT_MAX} % full, so it gets no more replicas.",
                node.id
            );
            check.warn(message, "Enlarge it, or add nodes.");
        } else if is_balanced && node.reachable && node.replica_of.is_empty() {
            let fix = "It still serves calls. `eunoe cluster split-groups` makes more groups.";
            check.warn(format!("Node {} stores no data group.", node.id), fix);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the messages for one group on nodes 1 to 3, of four nodes at these facilities.
    fn messages(facilities: &str, change: impl FnOnce(&mut GetStatusResponse)) -> Vec<String> {
        let node = |(id, facility)| Node {
            id,
            site: format!("de/fra/{facility}"),
            state: NodeState::Voter.into(),
            reachable: true,
            replica_of: vec![1],
            ..Node::default()
        };
        let mut status = GetStatusResponse {
            nodes: (1..).zip(facilities.chars()).map(node).collect(),
            groups: vec![proto::Group {
                id: 1,
                replicas: vec![1, 2, 3],
                ..proto::Group::default()
            }],
            replication: Some(proto::Replication {
                replicas: 3,
                ..proto::Replication::default()
            }),
            ..GetStatusResponse::default()
        };
        change(&mut status);
        check(&status)
            .into_iter()
            .map(|finding| finding.message)
            .collect()
    }

    #[test]
    fn missing_replicas_shared_domains_and_unusable_nodes_get_warnings() {
        assert_eq!(
            messages("abca", |_| ()),
            ["Every data group has 3 replicas. Groups that are moving: 0."]
        );
        assert_eq!(
            messages("abca", |status| status.nodes[1].reachable = false),
            ["Group 1 has 2 of 3 replicas on nodes that respond."]
        );
        assert_eq!(
            messages("abac", |_| ()),
            ["Group 1 is in only 2 failure domains, although the nodes are in more."]
        );
        assert_eq!(
            messages("abca", |status| status.nodes[3].replica_of.clear()),
            ["Node 4 stores no data group."]
        );
        assert!(
            messages("abca", |status| status.nodes[3].disk_full = true)[0].starts_with("The disk of node 4")
        );
    }

    #[test]
    fn a_restored_group_has_only_the_replicas_that_are_loaded_or_copied() {
        assert_eq!(
            messages("abca", |status| status.groups[0]
                .set_phase(proto::GroupPhase::Unloaded)),
            ["Data groups that are only in the backup set: 1."]
        );
        let half_copied = |status: &mut GetStatusResponse| {
            let group = &mut status.groups[0];
            group.replicas = vec![1];
            group.joining = vec![2, 3];
            group.voters = vec![1, 2];
        };
        assert_eq!(
            messages("abca", half_copied),
            ["Group 1 has 2 of 3 replicas on nodes that respond."]
        );
    }
}
