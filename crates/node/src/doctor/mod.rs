//! Checks the cluster's status, and states how to fix each problem.

mod authorities;
mod backups;
mod disaster;
mod erasures;
mod grants;
mod links;
mod quorums;
mod receipts;
mod replicas;

use std::collections::BTreeSet;

use eunoe_cluster::config::Config;
use eunoe_cluster::env;
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{GetStatusResponse as Status, Node, NodeState, Tolerance};
use eunoe_rights::accountability::reports::finding::Check;

pub use erasures::Erasures;

/// Clock offset from which a node gets a warning.
const OFFSET_MS: u64 = 5_000;
const ROLLED_BACK: &str = "Erased people may be readable again. Keep all disks, and follow \"A rolled-back cluster\" in the manual.";

/// Returns the nodes that are members of the cluster.
pub fn members(status: &Status) -> impl Iterator<Item = &Node> {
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
            let cause = "its backup destination has an epoch that the cluster lacks, so that was rolled back";
            check.fail(format!("Node {id} serves no data: {cause}."), ROLLED_BACK);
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
        let id = node.id;
        let size = node.load.map_or(0, |load| load.disk_bytes);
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

/// Runs every check on a status.
pub fn findings(status: &Status, config: &Config, erasures: &Erasures) -> Vec<Finding> {
    let survival = status.survival.clone().unwrap_or_default();
    let retention = std::env::var(disaster::VOLUME_RETENTION).ok();
    let findings = [
        nodes(status),
        links::check(status),
        quorums::groups(status),
        replicas::check(status),
        disks(status),
        quorums::root(status),
        vaults(status, config.development),
        receipts::check(members(status), &config.audit, config.development),
        authorities::check(members(status)),
        authorities::certificates(members(status)),
        grants::check(members(status)),
        backups::backups(status, &survival, env::now().0),
        disaster::check(status.backups.as_ref(), retention.as_deref()),
        clocks(status),
        erasures::progress(status, erasures),
        erasures::brake(erasures),
        version(status),
    ];
    findings.concat()
}

/// Returns the tolerance of a group, or with `None` of the current root key. An unknown one tolerates nothing.
pub fn tolerance_of(status: &Status, group: Option<u32>) -> Tolerance {
    let mut all = status.survival.iter().flat_map(|it| &it.tolerances);
    all.find(|it| it.group == group && !it.exported_root)
        .cloned()
        .unwrap_or_default()
}
