//! Checks the cluster's status, and states how to fix each problem.

use std::collections::BTreeSet;

use eunoe_core::control;
use eunoe_node::accountability::reports::finding::Check;
use eunoe_node::api_error::ApiResult;
use eunoe_node::env;
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{CheckClusterResponse, GetStatusResponse as Status, Node, NodeState};

use super::{Cluster, authorities};
use crate::grpc::backups;

/// Clock offset from which a node gets a warning.
const OFFSET_MS: u64 = 5_000;
/// Age from which an erasure that is not re-keyed gets a warning.
const FENCE_MS: u64 = 3_600_000;
/// Age from which ciphertext that is not purged gets a warning.
const UNPURGED_S: u64 = 86_400;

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
        if node.suspension.is_some() {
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

fn groups(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("quorum", "");
    let is_up = |id: &&u64| {
        members(status).any(|node| node.id == **id && node.reachable && node.suspension.is_none())
    };
    let mut spare = usize::MAX;
    for group in &status.groups {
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
                "Bring back a majority of the voters. If they are lost, restore from a backup.",
            );
        } else {
            spare = spare.min(up - majority);
        }
        if !group.joint.is_empty() {
            let fix = "It ends by itself once majorities of the old and of the new voters respond.";
            check.warn(
                format!("Group {} is in the middle of a membership change.", group.id),
                fix,
            );
        }
    }
    if spare == 0 {
        let fix = "Run at least three voters: `eunoe cluster add`, then `eunoe cluster promote`.";
        check.warn("The loss of one more voter would stop the cluster.", fix);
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
    if root.losses_left.is_none_or(|left| left == 0) {
        let message = format!(
            "Shares of the root key: {} present, {} needed. One more loss could make all data unreadable.",
            root.present.len(),
            root.threshold
        );
        check.warn(
            message,
            "Bring back or add share holders; the root key is then reshared automatically. Keep the disk and the \
             vault of a node that is away, because they still protect the data.",
        );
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

fn vaults(status: &Status) -> Vec<Finding> {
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
    check.or_passed(format!(
        "The classes of the vaults are: {}.",
        Vec::from_iter(classes).join(", ")
    ))
}

fn backups(status: &Status) -> Vec<Finding> {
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
    check.or_passed("The current key trees are in the backup destination.")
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
        let status = self.status().await?;
        let survival = backups::survival(self.control(), status.root.clone(), &status.nodes)?;
        let fenced = self.control().with_view(control::oldest_fence)??;
        let fence_age_ms = fenced.map_or(0, |time| env::now().0.saturating_sub(time.0));
        let findings = [
            nodes(&status),
            groups(&status),
            root(&status, &survival.fatal_sites),
            vaults(&status),
            authorities::check(members(&status)),
            backups(&status),
            clocks(&status),
            erasures(&status, fence_age_ms),
            version(&status),
        ];
        Ok(CheckClusterResponse {
            findings: findings.concat(),
        })
    }
}
