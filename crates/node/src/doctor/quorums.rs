//! The doctor's checks of what the groups and the root key tolerate.

use std::collections::BTreeMap;

use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{GetStatusResponse as Status, Node, Root};
use eunoe_rights::accountability::reports::finding::Check;
use eunoe_types::GroupId;

use super::{members, tolerance_of};

const SPREAD: &str = "Run nodes in at least three failure domains. With `eunoe cluster set-replicas` and without \
                      `--manual`, votes and replicas then spread by themselves. Otherwise promote a node in another \
                      domain, and remove one in this.";

pub(super) fn groups(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("quorum", "");
    if status.outdated {
        let message = format!(
            "Node {} has no contact with a majority, so its findings may be outdated.",
            status.node_id
        );
        check.fail(message, "Ask another node.");
    }
    let mut without_spare = Vec::new();
    for group in &status.groups {
        if group.recovering {
            check.fail(
                format!("Group {} is being recovered, and is not loaded yet.", group.id),
                &format!(
                    "`eunoe cluster recover-group {}` names the node that loads it. See its log.",
                    group.id
                ),
            );
            continue;
        } else if group.phase() == eunoe_proto::cluster::GroupPhase::Unloaded {
            check.fail(
                format!("Group {} is not loaded from the restored backup yet.", group.id),
                "Add the nodes, and run `eunoe cluster set-replicas`. If you have, see the log of the group's node.",
            );
            continue;
        }
        let tolerance = tolerance_of(status, Some(group.id));
        if tolerance.losses_left.is_none() || group.leader.is_none() {
            let up = tolerance.available.len();
            let message = format!(
                "Group {} has no leader or no quorum: {up} of {} voters respond and replicate.",
                group.id,
                group.voters.len()
            );
            let last_resort = match status.replication.is_some() && group.id != GroupId::CONTROL.0 {
                true => format!("run `eunoe cluster recover-group {}`.", group.id),
                false => {
                    "restore from a backup. Do not stop a node for that while the check `key-shares` fails."
                        .to_owned()
                }
            };
            let fix = format!(
                "Bring back or readmit a majority of the voters, and repair their links. Only if they are lost, {last_resort}"
            );
            check.fail(message, &fix);
        } else if tolerance.losses_left == Some(0) {
            without_spare.push(group.id);
        }
        if !group.joint.is_empty() {
            let fix = "It ends by itself once majorities of the old and of the new voters respond.";
            check.warn(
                format!("Group {} is in the middle of a membership change.", group.id),
                fix,
            );
        }
    }
    if without_spare.contains(&GroupId::CONTROL.0) {
        let fix = "Run at least three voters that reach each other and have caught up: `eunoe cluster add`, then `eunoe cluster promote`.";
        check.warn("The loss of one more voter would stop the cluster.", fix);
    } else if !without_spare.is_empty() {
        let ids = Vec::from_iter(without_spare.iter().map(u32::to_string)).join(", ");
        check.warn(
            format!("Each of these data groups would stop if it lost one more replica: {ids}."),
            "Bring back or replace the nodes that do not respond, and keep at least three replicas.",
        );
    }
    fatal_domains(&mut check, status);
    check.or_passed("Every group has a leader and can lose a voter.")
}

/// Names the domains whose loss stops groups that could lose any one node.
fn fatal_domains(check: &mut Check, status: &Status) {
    let mut stopped = BTreeMap::<String, Vec<u32>>::new();
    for group in &status.groups {
        let tolerance = tolerance_of(status, Some(group.id));
        for domain in tolerance
            .fatal_domains
            .into_iter()
            .filter(|_| tolerance.losses_left > Some(0))
        {
            stopped.entry(domain).or_default().push(group.id);
        }
    }
    for (domain, ids) in stopped {
        let what = match ids.contains(&GroupId::CONTROL.0) {
            true => "the cluster".to_owned(),
            false => format!(
                "these data groups: {}",
                Vec::from_iter(ids.iter().map(u32::to_string)).join(", ")
            ),
        };
        check.warn(format!("Losing {domain} would stop {what}."), SPREAD);
    }
}

pub(super) fn root(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("key-shares", "");
    let Some(root) = &status.root else {
        check.fail(
            "The cluster is not bootstrapped.",
            "Start all nodes that the configuration lists for the bootstrap.",
        );
        return check.or_passed("");
    };
    if root.sealed {
        check.fail(
            "An operator has sealed the cluster.",
            "Run `eunoe cluster unseal`.",
        );
    }
    let shares = format!(
        "Shares of the root key: {} present, {} needed.",
        root.present.len(),
        root.threshold
    );
    if root.losses_left.is_none() {
        check.fail(
            format!("{shares} The present ones cannot rebuild it."),
            &share_advice(status, root),
        );
    } else if root.losses_left == Some(0) {
        let message = format!("{shares} One more loss could make all data unreadable.");
        check.warn(message, &share_advice(status, root));
    } else {
        for domain in tolerance_of(status, None).fatal_domains {
            let fix = "Move a voter, or add a recovery holder in another failure domain.";
            check.warn(
                format!("Losing {domain} would lose the root key, and with it all data."),
                fix,
            );
        }
    }
    let mut all = status.survival.iter().flat_map(|it| &it.tolerances);
    if all.any(|it| it.exported_root && it.losses_left < root.losses_left.min(Some(1))) {
        check.warn(
            "The last backup needs an earlier root key, which has no spare share.",
            "Keep all vaults, and run `eunoe cluster backup`.",
        );
    }
    check.or_passed(format!(
        "Shares of the root key: {} present, {} needed.",
        root.present.len(),
        root.threshold
    ))
}

/// Names only the nodes whose memory or vault counts.
fn share_advice(status: &Status, root: &Root) -> String {
    let ids = |is_named: &dyn Fn(&Node) -> bool| {
        let ids = members(status)
            .filter(|node| is_named(node))
            .map(|node| node.id.to_string());
        Some(Vec::from_iter(ids).join(", ")).filter(|ids| !ids.is_empty())
    };
    let mut advice = Vec::new();
    if let Some(ids) = ids(&|node| root.losses_left.is_none() && node.unsealed == Some(true)) {
        advice.push(format!(
            "Do not stop or restart these nodes, which have the root key in memory until their lease ends: {ids}."
        ));
    }
    advice.push(
        "Bring back, readmit or add share holders; the root key is then reshared automatically.".to_owned(),
    );
    let is_away = |node: &Node| {
        root.absent.contains(&node.id) || (root.holders.contains(&node.id) && node.share_kept.is_none())
    };
    if let Some(ids) = ids(&is_away) {
        advice.push(format!(
            "Keep the disks and vaults of these nodes, whose shares count if they are intact: {ids}."
        ));
    }
    advice.join(" ")
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;
    use eunoe_proto::cluster::{Group, Survival, Tolerance};

    use super::*;

    /// Node 1 is unsealed, node 2 is lost, and node 3 is suspended.
    fn with_one_share(absent: Vec<u64>) -> Finding {
        let node = |id| Node {
            id,
            unsealed: (id != 2).then_some(id == 1),
            share_kept: (id != 2).then_some(id == 1),
            ..Default::default()
        };
        let status = Status {
            nodes: [1, 2, 3].map(node).to_vec(),
            root: Some(Root {
                holders: vec![1, 2],
                present: vec![1],
                threshold: 2,
                absent,
                ..Default::default()
            }),
            ..Default::default()
        };
        root(&status).remove(0)
    }

    #[test]
    fn too_few_shares_are_a_failure_and_the_advice_names_the_nodes_that_count() {
        let found = with_one_share(Vec::new());
        assert!(found.severity() == Severity::Failure);
        assert!(
            found.fix.starts_with("Do not stop") && found.fix.contains("lease ends: 1."),
            "{}",
            found.fix
        );
        assert!(found.fix.ends_with("intact: 2."), "{}", found.fix);
        assert!(with_one_share(vec![3]).fix.ends_with("intact: 2, 3."));
    }

    #[test]
    fn only_the_control_group_stops_the_whole_cluster() {
        for (weak, left, end) in [
            (0, 0, "one more voter would stop the cluster."),
            (1, 0, "one more replica: 1."),
            (0, 1, "Losing de/fra would stop the cluster."),
            (1, 1, "Losing de/fra would stop these data groups: 1."),
        ] {
            let group = |id| Group {
                id,
                leader: Some(2),
                ..Default::default()
            };
            let tolerance = |id| Tolerance {
                group: Some(id),
                losses_left: Some(if id == weak { left } else { 1 }),
                fatal_domains: Vec::from_iter((id == weak).then(|| "de/fra".to_owned())),
                ..Default::default()
            };
            let found = groups(&Status {
                groups: [0, 1].map(group).to_vec(),
                survival: Some(Survival {
                    tolerances: [0, 1].map(tolerance).to_vec(),
                    ..Default::default()
                }),
                ..Default::default()
            });
            assert!(
                found.len() == 1 && found[0].message.ends_with(end),
                "{}",
                found[0].message
            );
        }
    }
}
