//! Output of `eunoe cluster`: one JSON object for scripts, or one line of text per item.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::short;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, list, printable};
use eunoe_client::cluster_types::{GetStatusResponse, Group, Node, NodeState, Root, Suspension, Voters};
use serde_json::{Map, Value, json};

use super::backup::{data_text, survival_json};
use super::clock::{clock_json, clock_text};
use super::replicas::{drain_text, move_text, replication_json, replication_text};
use super::{key_export, links, tolerance};

/// Names a node's state.
pub fn state_name(node: &Node) -> &'static str {
    let name = node.state().as_str_name();
    name.trim_prefix("NODE_STATE_")
}

/// Names the reason for a suspension.
pub fn reason_name(suspension: &Suspension) -> &'static str {
    short(suspension.reason().as_str_name(), "SUSPENSION_REASON_")
}

/// Formats a node as JSON.
pub fn node_json(node: &Node) -> Value {
    let mut object = Map::new();
    let mut insert = |name: &str, value: Value| object.insert(name.to_owned(), value);
    insert("id", node.id.into());
    insert("site", node.site.clone().into());
    insert("state", state_name(node).into());
    insert("client", node.client_address.clone().into());
    insert("peer", node.peer_address.clone().into());
    insert("reachable", node.reachable.into());
    insert("spki_sha256", node.spki_sha256.clone().into());
    if let Some(pending) = &node.pending_spki_sha256 {
        insert("pending_spki_sha256", pending.clone().into());
    }
    if node.key_revoked {
        insert("key_revoked", true.into());
    }
    if node.recovery {
        insert("recovery", true.into());
    }
    if let Some(unsealed) = node.unsealed {
        insert("unsealed", unsealed.into());
    }
    if let Some(has_share) = node.share_kept {
        insert("share_kept", has_share.into());
    }
    if !node.vault_class.is_empty() {
        insert("vault_class", node.vault_class.clone().into());
    }
    if let Some(left_ms) = node.lease_left_ms {
        // A node whose lease has expired still responds, but uses no keys.
        let lease = if left_ms > 0 { "HELD" } else { "OVER" };
        insert("lease", lease.into());
        insert("lease_left_ms", left_ms.into());
    }
    if let Some(suspension) = &node.suspension {
        insert("suspended", reason_name(suspension).into());
    }
    if node.drained {
        insert("drained", true.into());
        insert("draining", (!node.replica_of.is_empty()).into());
    }
    if !node.drain_obstacle.is_empty() {
        insert("drain_obstacle", node.drain_obstacle.clone().into());
    }
    if node.quarantined {
        insert("quarantined", true.into());
    }
    if node.behind_destination || node.contradicts_witness {
        insert("found_rollback", true.into());
    }
    if node.disk_full {
        insert("disk_full", true.into());
    }
    if !node.backup_failure.is_empty() {
        insert("backup_failure", node.backup_failure.as_str().into());
    }
    if let Some(bytes) = node.disk_headroom_bytes {
        insert("disk_headroom_bytes", bytes.into());
    }
    if let Some(micros) = node.sync_time_us {
        insert("sync_time_ms", links::millis(micros).into());
    }
    insert("replica_of", node.replica_of.clone().into());
    insert("leader_of", node.leader_of.clone().into());
    object.into()
}

fn group_json(group: &Group) -> Value {
    let mut object = json!({
        "id": group.id,
        "kind": group.kind,
        "leader": group.leader,
        "voters": group.voters,
        "joint": group.joint.iter().map(|side| &side.node_ids).collect::<Vec<_>>(),
        "learners": group.learners,
        "replicas": group.replicas,
        "joining": group.joining,
        "leaving": group.leaving,
        "deleting": group.deleting,
        "phase": super::replicas::phase_name(group),
        "preferred_leader": group.preferred_leader,
        "reported_by": group.reported_by,
        "term": group.term,
        "last_log": group.last_log,
        "applied": group.applied,
        "snapshot": group.snapshot,
        "purged": group.purged,
        "log_bytes": group.log_bytes,
        "state_bytes": group.state_bytes,
    });
    if group.leader_pinned {
        object["leader_pinned"] = true.into();
    }
    object
}

/// The warning for a response that no majority confirmed.
pub const OUTDATED: &str = "THIS MAY BE OUTDATED: the node that answered has no contact with a majority";

pub(crate) fn root_json(root: &Root) -> Value {
    json!({
        "epoch": root.epoch,
        "holders": root.holders,
        "threshold": root.threshold,
        "present": root.present,
        "losses_left": root.losses_left,
        "sealed": root.sealed,
        "absent": root.absent,
        "reserve": root.reserve,
    })
}

/// Returns the holders that respond but have not yet checked their vault, because they have just started.
fn starting(root: &Root, nodes: &[Node]) -> Vec<u64> {
    let is_unchecked = |id: &u64| {
        let mut reachable_nodes = nodes.iter().filter(|node| node.id == *id && node.reachable);
        reachable_nodes.any(|node| node.share_kept.is_none())
    };
    root.holders.iter().copied().filter(is_unchecked).collect()
}

/// Describes in one line how well the root key is protected against loss.
pub fn root_text(root: &Root, nodes: &[Node]) -> String {
    let starting = starting(root, nodes);
    let may_be_enough = root.present.len() + starting.len() >= root.threshold as usize;
    let safe = match root.losses_left {
        None | Some(0) if !starting.is_empty() && may_be_enough => {
            "it is not yet known whether a share can be lost: try again".to_owned()
        }
        None => "TOO FEW SHARES ARE AVAILABLE: if the others are lost, all data is lost once no node has the root \
                 key, after restarts or one lease without a quorum"
            .to_owned(),
        Some(0) if !root.absent.is_empty() => format!(
            "NO SPARE SHARE HERE: if one more is lost, the data depends on the vaults of these absent nodes: {}",
            list(&root.absent)
        ),
        Some(0) => "NO SPARE SHARE: if one more is lost, all data is lost once no node has the root key, after \
                    restarts or one lease without a quorum".to_owned(),
        Some(left) => format!("{} can be lost", output::counted(left.into(), "share")),
    };
    let sealed = if root.sealed {
        ", SEALED by an operator"
    } else {
        ""
    };
    let unknown = match starting.as_slice() {
        [] => String::new(),
        nodes => format!(" (unknown until these nodes have started: {})", list(nodes)),
    };
    let present = root.present.len();
    let holders = root.holders.len();
    format!(
        "root of epoch {}: {present} of {holders} shares available{unknown}, {} needed; {safe}{sealed}",
        root.epoch, root.threshold
    )
}

/// Formats the status as JSON.
pub fn status_json(status: &GetStatusResponse) -> Value {
    let limits = status.limits.iter();
    let limits: Map<String, Value> = limits
        .map(|limit| (limit.name.clone(), limit.value.into()))
        .collect();
    json!({
        "node_id": status.node_id,
        "nodes": status.nodes.iter().map(node_json).collect::<Vec<_>>(),
        "groups": status.groups.iter().map(group_json).collect::<Vec<_>>(),
        "links": status.links.iter().map(links::to_json).collect::<Vec<_>>(),
        "leader_site": Some(&status.leader_site).filter(|site| !site.is_empty()),
        "replication": status.replication.as_ref().map(replication_json),
        "epoch": status.epoch,
        "root": status.root.as_ref().map(root_json),
        "backups": status.backups.as_ref().map(|backups| key_export::to_json(backups, &status.nodes)),
        "survival": status.survival.as_ref().map(survival_json),
        "outdated": status.outdated,
        "clock": status.clock.as_ref().map(clock_json),
        "realm": status.realm,
        "placement_policy": status.placement_policy,
        "cluster_version": status.cluster_version,
        "program_version": status.program_version,
        "log_disk_bytes": status.log_disk_bytes,
        "oldest_dead_byte_s": status.oldest_dead_seconds,
        "limits": limits,
    })
}

/// Formats the status for a terminal.
pub fn status_text(status: &GetStatusResponse) -> String {
    let mut lines = vec![format!(
        "realm {}, epoch {}, placement {}, version {} (cluster version {}), as node {} sees it",
        status.realm,
        status.epoch,
        printable(&status.placement_policy),
        status.program_version,
        status.cluster_version,
        status.node_id
    )];
    lines.extend(status.outdated.then(|| OUTDATED.to_owned()));
    lines.extend(status.root.iter().map(|root| root_text(root, &status.nodes)));
    lines.extend(
        status
            .backups
            .iter()
            .map(|backups| key_export::to_text(backups, &status.nodes)),
    );
    let backed_up = status.survival.iter().filter(|_| status.backups.is_some());
    lines.extend(backed_up.map(|survival| format!("backups: {}", data_text(survival))));
    lines.extend(
        status
            .survival
            .iter()
            .filter_map(|it| tolerance::to_text(&it.tolerances)),
    );
    lines.extend(status.clock.iter().map(clock_text));
    lines.extend(status.replication.iter().map(replication_text));
    if !status.leader_site.is_empty() {
        lines.push(format!("leader site: {}", printable(&status.leader_site)));
    }
    lines.extend(status.nodes.iter().map(node_text));
    lines.extend(links::to_text(status));
    lines.extend(status.groups.iter().map(group_text));
    lines.join("\n")
}

/// Formats a node for a terminal.
pub fn node_text(node: &Node) -> String {
    let reach = if node.quarantined {
        "QUARANTINED (its disk was rolled back: replace it)"
    } else if node.behind_destination || node.contradicts_witness {
        "FOUND THAT THE CLUSTER WAS ROLLED BACK (see `eunoe doctor`)"
    } else if node.reachable {
        "reachable"
    } else {
        "unreachable"
    };
    // A recovery holder never has the root. Showing it as sealed would invite an `unseal` that has no effect.
    let seal = match (node.recovery, node.unsealed, node.share_kept) {
        (true, _, Some(true)) => "holds a share",
        (true, _, Some(false)) => "HOLDS NO SHARE",
        (true, _, None) => "share unknown",
        (false, Some(true), _) => "unsealed",
        (false, Some(false), _) => "sealed",
        (false, None, _) => "seal unknown",
    };
    let leads = match node.leader_of.as_slice() {
        [] if !node.reachable => "leadership unknown".to_owned(),
        [] => "leads no groups".to_owned(),
        groups => format!("leads {}", list(groups)),
    };
    let vault = match node.vault_class.as_str() {
        "" => "vault unknown".to_owned(),
        class => format!("vault {}", printable(class)),
    };
    let site = printable(&node.site);
    let revoked = if node.key_revoked { ", KEY REVOKED" } else { "" };
    let full = if node.disk_headroom_bytes == Some(0) {
        ", DISK RESERVE REACHED"
    } else {
        ""
    };
    let drained = drain_text(node);
    let state = match node.recovery && node.state() != NodeState::Removed {
        true => "RECOVERY HOLDER",
        false => state_name(node),
    };
    let suspended = match &node.suspension {
        Some(suspension) => format!(", SUSPENDED ({})", reason_name(suspension)),
        None => String::new(),
    };
    let pending = match &node.pending_spki_sha256 {
        Some(key) => format!(", pending key {}", printable(key)),
        None => String::new(),
    };
    format!(
        "node {}  {site}  {}  {state}{suspended}{revoked}{drained}{full}  {reach}, {seal}, {vault}, {leads}{pending}",
        node.id, node.client_address
    )
}

fn group_text(group: &Group) -> String {
    let learners = match group.learners.as_slice() {
        [] => String::new(),
        learners => format!(", learners {}", list(learners)),
    };
    let joint = joint_text(&group.joint) + &move_text(group);
    let leader = match group.leader {
        Some(leader) => format!("leader {leader}"),
        None => "NO REACHABLE LEADER".to_owned(),
    };
    let pinned = match group.preferred_leader.filter(|_| group.leader_pinned) {
        Some(node) => format!(" (pinned to {node})"),
        None => String::new(),
    };
    format!(
        "group {} ({})  {leader}{pinned}, voters {}{learners}{joint}, term {}, applied {} of {}, log {} bytes, state {} bytes",
        group.id,
        group.kind,
        list(&group.voters),
        group.term,
        group.applied,
        group.last_log,
        group.log_bytes,
        group.state_bytes
    )
}

/// Describes a voter change that is in progress or was interrupted. Returns an empty string if there is none.
pub fn joint_text(joint: &[Voters]) -> String {
    match joint {
        [] => String::new(),
        sides => {
            let sides: Vec<String> = sides.iter().map(|side| list(&side.node_ids)).collect();
            format!(", CHANGING from voters {}", sides.join(" to "))
        }
    }
}

/// Names a leader, or states that there is none.
pub fn leader_text(leader: Option<u64>) -> String {
    leader.map_or_else(|| "no node".to_owned(), |leader| leader.to_string())
}

/// Prints one node.
pub fn print_node(global: &Global, node: &Node) -> Result<(), Failure> {
    output::result(global.output, &node_json(node), || node_text(node))
}

#[cfg(test)]
mod tests {

    use super::*;

    fn status() -> GetStatusResponse {
        let node = Node {
            id: 1,
            client_address: "127.0.0.1:1".to_owned(),
            peer_address: "127.0.0.1:2".to_owned(),
            spki_sha256: "ab".to_owned(),
            site: "de/dev/dev-1".to_owned(),
            state: NodeState::Voter.into(),
            reachable: true,
            unsealed: Some(true),
            lease_left_ms: Some(4_000),
            vault_class: "hsm".to_owned(),
            leader_of: vec![0, 2],
            ..Default::default()
        };
        let group = Group {
            id: 0,
            kind: "control".to_owned(),
            leader: Some(1),
            voters: vec![1, 2, 3],
            applied: 9,
            last_log: 9,
            term: 2,
            log_bytes: 700,
            ..Default::default()
        };
        GetStatusResponse {
            node_id: 1,
            nodes: vec![node],
            groups: vec![group],
            epoch: 1,
            ..Default::default()
        }
    }

    #[test]
    fn json_output_has_nodes_groups_and_epoch() {
        let json = status_json(&status());
        assert_eq!(
            json["nodes"][0].to_string(),
            r#"{"client":"127.0.0.1:1","id":1,"leader_of":[0,2],"lease":"HELD","lease_left_ms":4000,"peer":"127.0.0.1:2","reachable":true,"replica_of":[],"site":"de/dev/dev-1","spki_sha256":"ab","state":"VOTER","unsealed":true,"vault_class":"hsm"}"#
        );
        assert_eq!(
            json["groups"][0].to_string(),
            r#"{"applied":9,"deleting":[],"id":0,"joining":[],"joint":[],"kind":"control","last_log":9,"leader":1,"learners":[],"leaving":[],"log_bytes":700,"phase":null,"preferred_leader":null,"purged":0,"replicas":[],"reported_by":0,"snapshot":0,"state_bytes":0,"term":2,"voters":[1,2,3]}"#
        );
        assert_eq!(json["epoch"], 1);
    }

    #[test]
    fn text_output_has_one_line_per_item() {
        let text = status_text(&status());
        let lines: Vec<_> = text.lines().skip(1).collect();
        assert_eq!(
            lines,
            [
                "node 1  de/dev/dev-1  127.0.0.1:1  VOTER  reachable, unsealed, vault hsm, leads 0 2",
                "group 0 (control)  leader 1, voters 1 2 3, term 2, applied 9 of 9, log 700 bytes, state 0 bytes",
            ]
        );
    }

    #[test]
    fn a_share_is_unknown_until_its_node_has_started() {
        let node = |(id, reachable, share_kept)| Node {
            id,
            reachable,
            share_kept,
            ..Default::default()
        };
        let text = |nodes: [(u64, bool, Option<bool>); 3]| {
            let has_share = nodes.iter().filter(|(_, _, has_share)| *has_share == Some(true));
            let present: Vec<u64> = has_share.map(|(id, ..)| *id).collect();
            let root = Root {
                holders: vec![1, 2, 3],
                threshold: 2,
                losses_left: (present.len() as u32).checked_sub(2),
                present,
                ..Default::default()
            };
            root_text(&root, &nodes.map(node))
        };
        let cold = text([(1, true, Some(true)), (2, true, None), (3, false, None)]);
        assert_eq!(
            cold,
            "root of epoch 0: 1 of 3 shares available (unknown until these nodes have started: 2), 2 \
             needed; it is not yet known whether a share can be lost: try again"
        );
        let nearly = text([(1, true, Some(true)), (2, true, Some(true)), (3, true, None)]);
        assert!(
            nearly.contains("have started: 3)") && !nearly.contains("NO SPARE SHARE"),
            "{nearly}"
        );
        for lost in [
            [(1, true, Some(true)), (2, true, Some(false)), (3, false, None)],
            [(1, true, None), (2, true, Some(false)), (3, true, Some(false))],
        ] {
            assert!(
                text(lost).contains("; TOO FEW SHARES ARE AVAILABLE"),
                "{}",
                text(lost)
            );
        }
    }

    #[test]
    fn an_unreachable_node_is_not_shown_as_leader() {
        let mut status = status();
        status.groups[0].leader = None;
        (status.nodes[0].reachable, status.nodes[0].leader_of) = (false, Vec::new());
        let text = status_text(&status);
        assert!(
            text.contains("unreachable, ") && text.contains(", leadership unknown"),
            "{text}"
        );
        assert!(
            text.contains("group 0 (control)  NO REACHABLE LEADER, voters"),
            "{text}"
        );
    }

    #[test]
    fn a_recovery_holder_has_a_share_or_not_and_is_never_sealed() {
        for (has_share, args) in [
            (Some(true), "reachable, holds a share,"),
            (Some(false), "reachable, HOLDS NO SHARE,"),
            (None, "reachable, share unknown,"),
        ] {
            let node = Node {
                reachable: true,
                recovery: true,
                unsealed: Some(false),
                share_kept: has_share,
                ..Default::default()
            };
            let text = node_text(&node);
            assert!(text.contains(args) && !text.contains("sealed"), "{text}");
        }
    }

    #[test]
    fn a_voter_change_in_progress_is_shown() {
        let mut status = status();
        let side = |voters: &[u64]| Voters {
            node_ids: voters.to_vec(),
        };
        status.groups[0].joint = vec![side(&[1, 2, 3]), side(&[1, 2])];
        assert_eq!(
            status_json(&status)["groups"][0]["joint"].to_string(),
            "[[1,2,3],[1,2]]"
        );
        let text = status_text(&status);
        assert!(
            text.contains("voters 1 2 3, CHANGING from voters 1 2 3 to 1 2, term 2"),
            "{text}"
        );
    }
}
