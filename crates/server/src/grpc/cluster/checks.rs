//! Checks the cluster's status, and states how to fix each problem.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::env;
use eunoe_core::control;
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{
    CheckClusterResponse, GetStatusResponse as Status, Node, NodeState, Root, Survival,
};
use eunoe_rights::accountability::reports::finding::Check;
use eunoe_types::GroupId;

use super::{Cluster, authorities, replicas};

/// Clock offset from which a node gets a warning.
const OFFSET_MS: u64 = 5_000;
/// Age from which an erasure that is not re-keyed gets a warning.
const FENCE_MS: u64 = 3_600_000;
/// Age from which ciphertext that is not purged gets a warning.
const UNPURGED_S: u64 = 86_400;
/// Age from which the newest data backup gets a warning.
const BACKUP_MS: u64 = 2 * 86_400_000;
const ROLLED_BACK: &str = "Erased people may be readable again. Keep all disks, and follow \"A rolled-back cluster\" in the manual.";

fn members(status: &Status) -> impl Iterator<Item = &Node> {
    status
        .nodes
        .iter()
        .filter(|node| node.state() != NodeState::Removed)
}

fn nodes(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("nodes", "");
    for node in members(status) {
        let id = node.id;
        if node.quarantined {
            let cause = "its disk lost acknowledged entries, as after a return to a snapshot";
            let fix = "It can never run again. Keep its disk until the check `key-shares` passes.";
            check.fail(
                format!("Node {id} is quarantined: {cause}."),
                &format!("{fix} Add a new node, and run `eunoe cluster remove {id} --lost`."),
            );
        } else if node.behind_destination {
            let cause = "its backup destination has a later epoch, so the cluster was rolled back";
            check.fail(format!("Node {id} stays sealed: {cause}."), ROLLED_BACK);
        } else if node.contradicts_witness {
            let cause = "a longer or a different transparency log, so the cluster was rolled back or copied";
            check.fail(
                format!("Node {id} found that a witness has cosigned {cause}."),
                ROLLED_BACK,
            );
        } else if node.suspension.is_some() {
            let fix = "Resolve the cause, and run `eunoe cluster admit`, or remove the node.";
            check.fail(format!("Node {id} is suspended."), fix);
        } else if node.key_revoked {
            let fix = "Give it a new key with `eunoe cluster change-key` and restart it, or run `eunoe cluster remove --lost`.";
            check.fail(format!("The key of node {id} is revoked."), fix);
        } else if !node.reachable {
            let fix = "Start it, and check its log and the network. If it is lost, run `eunoe cluster remove --lost`.";
            check.fail(format!("Node {id} does not respond."), fix);
        } else if node.unsealed == Some(false) && !node.recovery {
            let fix = "Make sure that it reaches enough share holders. If the cluster is sealed, run `eunoe cluster unseal`.";
            check.fail(format!("Node {id} has no root key and serves no data."), fix);
        }
    }
    check.or_passed(format!(
        "All nodes ({}) respond and serve.",
        members(status).count()
    ))
}

fn disks(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("disks", "");
    let fix = "Enlarge the disk, or erase data. `eunoe tenant usage` shows whose data it is.";
    for node in members(status) {
        let (id, size) = (node.id, node.load.map_or(0, |load| load.disk_bytes));
        match node.disk_headroom_bytes {
            Some(0) => check.fail(
                format!("The disk of node {id} is full apart from its reserve, so new data is refused."),
                fix,
            ),
            Some(bytes) if bytes < size / 20 => {
                let left = bytes >> 20;
                check.warn(
                    format!(
                        "The disk of node {id} is nearly full: after {left} MiB more, new data is refused."
                    ),
                    fix,
                );
            }
            Some(_) | None => {}
        }
    }
    check.or_passed("No responding node is near its disk reserve.")
}

fn groups(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("quorum", "");
    let is_up = |id: &&u64| {
        members(status).any(|node| node.id == **id && node.reachable && node.suspension.is_none())
    };
    if status.outdated {
        let message = format!(
            "Node {} has no contact with a majority, so its findings may be outdated.",
            status.node_id
        );
        check.fail(message, "Ask another node.");
    }
    let mut without_spare = Vec::new();
    for group in &status.groups {
        if group.phase() == eunoe_proto::cluster::GroupPhase::Unloaded {
            check.fail(
                format!("Group {} is not loaded from the restored backup yet.", group.id),
                "Add the nodes, and run `eunoe cluster set-replicas`. If you have, see the log of the group's node.",
            );
            continue;
        }
        let (up, majority) = (
            group.voters.iter().filter(is_up).count(),
            group.voters.len() / 2 + 1,
        );
        if up < majority || group.leader.is_none() {
            let message = format!(
                "Group {} has no leader or no quorum: {up} of {} voters respond.",
                group.id,
                group.voters.len()
            );
            check.fail(
                message,
                "Bring back or readmit a majority of the voters. Only if they are lost, restore from a backup. \
                 Do not stop a node for that while the check `key-shares` fails.",
            );
        } else if up == majority {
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
        let fix = "Run at least three voters: `eunoe cluster add`, then `eunoe cluster promote`.";
        check.warn("The loss of one more voter would stop the cluster.", fix);
    } else if !without_spare.is_empty() {
        let ids = Vec::from_iter(without_spare.iter().map(u32::to_string)).join(", ");
        check.warn(
            format!("Each of these data groups would stop if it lost one more replica: {ids}."),
            "Bring back or replace the nodes that do not respond, and keep at least three replicas.",
        );
    }
    check.or_passed("Every group has a leader and can lose a voter.")
}

fn root(status: &Status, fatal_sites: &[String]) -> Vec<Finding> {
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
        for site in fatal_sites {
            let fix = "Move a voter, or add a recovery holder at another site.";
            check.warn(
                format!("Losing the site {site} would lose the root key, and with it all data."),
                fix,
            );
        }
    }
    check.or_passed(format!(
        "The root key has {} shares and needs {}.",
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

fn vaults(status: &Status, is_development: bool) -> Vec<Finding> {
    let mut check = Check::new("vaults", "");
    for node in members(status).filter(|node| node.vault_class == "test") {
        let message = format!(
            "The vault of node {} is for tests, and does not guarantee that keys are destroyed.",
            node.id
        );
        check.warn(
            message,
            "Configure a file vault on a suitable disk, a key service or an HSM.",
        );
    }
    let classes: BTreeSet<&str> = members(status)
        .map(|node| &node.vault_class[..])
        .filter(|it| !it.is_empty())
        .collect();
    let development = match is_development {
        true => " This is a development cluster, so its receipts state the class test.",
        false => "",
    };
    check.or_passed(format!(
        "The classes of the vaults are: {}.{development}",
        Vec::from_iter(classes).join(", ")
    ))
}

/// Checks that the destination has something to restore.
fn restorable(check: &mut Check, survival: &Survival, now_ms: u64) {
    let fix = "Run `eunoe cluster backup`, and schedule it.";
    if !survival.damaged_set.is_empty() {
        check.fail(
            format!("The newest backup set, {}, is damaged.", survival.damaged_set),
            fix,
        );
    }
    match survival.data_saved_ms.map(|saved| now_ms.saturating_sub(saved)) {
        _ if !survival.destination_checked => check.warn(
            "This node could not read the backup destination, so it is unknown what can be restored.",
            "Check this node's `[backup]` section and its log.",
        ),
        None => check.warn(
            "The backup destination has no data backup that can be restored.",
            fix,
        ),
        Some(age) if age > BACKUP_MS => {
            check.warn(
                format!("The newest data backup is {} hours old.", age / 3_600_000),
                fix,
            );
        }
        Some(_) => {}
    }
}

fn backups(status: &Status, survival: &Survival, now_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("backups", "");
    match &status.backups {
        None => check.warn(
            "No backup destination is configured.",
            "Add a `[backup]` section to each node's configuration, and schedule `eunoe cluster backup`.",
        ),
        Some(backups) if backups.awaits_export => check.warn(
            "The current key trees are not exported, so erasures stay REKEYED.",
            "If this lasts more than a minute, check that the leader reaches the backup destination.",
        ),
        Some(_) => {}
    }
    if status.backups.is_some() {
        restorable(&mut check, survival, now_ms);
    }
    for id in status
        .backups
        .iter()
        .flat_map(|backups| &backups.without_destination)
    {
        check.warn(
            format!("Node {id} has no backup destination."),
            "Give it the `[backup]` section of the others.",
        );
    }
    for node in members(status).filter(|node| node.lacks_last_export) {
        check.fail(
            format!(
                "The backup destination of node {} lacks the last export of the key trees.",
                node.id
            ),
            "Give all nodes the same destination, and run `eunoe cluster backup`.",
        );
    }
    check.or_passed(
        "The backup destination has the current key trees and a data backup from the last two days.",
    )
}

fn clocks(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("clocks", "");
    let Some(clock) = &status.clock else {
        check.warn(
            "The node has not read the other nodes' clocks yet.",
            "Try again in a few seconds.",
        );
        return check.or_passed("");
    };
    if clock.message_time.is_none() || clock.unconfirmed_ms != 0 {
        let fix =
            "Correct the clocks. If they are right, confirm the time with `eunoe cluster clock confirm`.";
        check.fail("The nodes' clocks differ from the confirmed time.", fix);
    }
    for node in clock
        .nodes
        .iter()
        .filter(|node| node.offset_ms.unsigned_abs() > OFFSET_MS)
    {
        let message = format!(
            "The clock of node {} is off by {} s.",
            node.node_id,
            node.offset_ms / 1_000
        );
        check.warn(message, "Synchronise it with NTP.");
    }
    check.or_passed("The clocks agree.")
}

fn erasures(status: &Status, fence_age_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("erasures", "");
    if fence_age_ms > FENCE_MS {
        let message = format!(
            "An erasure has been FENCED for {} minutes.",
            fence_age_ms / 60_000
        );
        check.warn(
            message,
            "Unless `erasure.epoch_period_s` is that long, check the leader's log for a failing re-key.",
        );
    }
    if status.oldest_dead_seconds > UNPURGED_S {
        let message = format!(
            "Erased ciphertext has not been purged for {} hours.",
            status.oldest_dead_seconds / 3_600
        );
        check.warn(
            message,
            "Find the node with `eunoe erasure show ID`, and bring it back or remove it.",
        );
    }
    check.or_passed("No erasure is waiting unusually long for its re-key or purge.")
}

fn version(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("version", "");
    if status.cluster_version < eunoe_core::CLUSTER_VERSION {
        let message = format!(
            "The cluster version is {}, so the features of this release are off.",
            status.cluster_version
        );
        check.warn(
            message,
            "Upgrade the remaining nodes. The version then rises by itself.",
        );
    }
    check.or_passed(format!("The cluster version is {}.", status.cluster_version))
}

impl Cluster {
    pub(super) async fn check(&self) -> ApiResult<CheckClusterResponse> {
        self.refresh_inventory().await;
        let status = self.status().await?;
        let survival = status.survival.clone().unwrap_or_default();
        let fenced = self.control().with_view(control::oldest_fence)??;
        let fence_age_ms = fenced.map_or(0, |time| env::now().0.saturating_sub(time.0));
        let findings = [
            nodes(&status),
            groups(&status),
            replicas::check(&status),
            disks(&status),
            root(&status, &survival.fatal_sites),
            vaults(&status, self.context.shared.config.development),
            authorities::check(members(&status)),
            backups(&status, &survival, env::now().0),
            clocks(&status),
            erasures(&status, fence_age_ms),
            version(&status),
        ];
        Ok(CheckClusterResponse {
            findings: findings.concat(),
            outdated: status.outdated,
        })
    }
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;
    use eunoe_proto::cluster::{BackupStatus, Group};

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
        root(&status, &[]).remove(0)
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
        for (down, end) in [(1, "stop the cluster."), (4, "one more replica: 1.")] {
            let node = |id| Node {
                id,
                reachable: id != down,
                ..Default::default()
            };
            let group = |id, voters| Group {
                id,
                voters,
                leader: Some(2),
                ..Default::default()
            };
            let found = groups(&Status {
                nodes: [1, 2, 3, 4].map(node).to_vec(),
                groups: vec![group(0, vec![1, 2, 3]), group(1, vec![2, 3, 4])],
                ..Default::default()
            });
            assert!(found[0].message.ends_with(end), "{}", found[0].message);
        }
    }

    #[test]
    fn backups_pass_only_with_recent_data_in_a_destination_that_was_read() {
        let status = Status {
            backups: Some(BackupStatus::default()),
            ..Default::default()
        };
        for (destination_checked, data_saved_ms, damaged_set, expected) in [
            (true, Some(BACKUP_MS), "", Severity::Ok),
            (true, Some(0), "", Severity::Warning),
            (true, None, "", Severity::Warning),
            (false, None, "", Severity::Warning),
            (true, Some(BACKUP_MS), "1-1", Severity::Failure),
        ] {
            let damaged_set = damaged_set.to_owned();
            let survival = Survival {
                destination_checked,
                data_saved_ms,
                damaged_set,
                ..Default::default()
            };
            let found = backups(&status, &survival, BACKUP_MS + 1).remove(0);
            assert!(found.severity() == expected, "{}", found.message);
        }
    }
}
