//! The part of `eunoe cluster status` that describes the export of the key trees.

use eunoe_cli_common::output::{list, printable};
use eunoe_client::cluster_types::{BackupStatus, Node};
use serde_json::{Value, json};

/// Formats the state of the export as JSON.
pub fn to_json(backups: &BackupStatus, nodes: &[Node]) -> Value {
    json!({
        "awaits_export": backups.awaits_export,
        "unsaved_decisions": backups.unsaved_decisions,
        "unsaved_since_ms": backups.unsaved_since_ms,
        "with_destination": backups.with_destination,
        "without_destination": backups.without_destination,
        "uses_vault_copies": backups.uses_vault_copies,
        "vault_copies_exported": backups.vault_copies_exported,
        "without_vault_copy": backups.without_vault_copy,
        "without_last_export": without_last_export(nodes),
    })
}

fn without_last_export(nodes: &[Node]) -> Vec<u64> {
    let lacking = nodes.iter().filter(|node| node.lacks_last_export);
    lacking.map(|node| node.id).collect()
}

/// Describes in one line whether erasures wait for an export, and whether a node can make one.
pub fn to_text(backups: &BackupStatus, nodes: &[Node]) -> String {
    let lacking = without_last_export(nodes);
    let is_in_doubt = |node: &Node| node.lacks_last_export || !node.backup_failure.is_empty();
    let mut lookers = nodes
        .iter()
        .filter(|node| node.reachable && backups.with_destination.contains(&node.id));
    let is_confirmed = !nodes.iter().any(is_in_doubt) || lookers.any(|node| !is_in_doubt(node));
    let mut exported = String::from(match (backups.awaits_export, is_confirmed) {
        (true, _) => "backups: the current key trees are NOT EXPORTED yet, so erasures stay REKEYED",
        (false, true) => "backups: the current key trees are exported",
        (false, false) => "backups: NO NODE CONFIRMS that the destination has the current key trees",
    });
    if backups.unsaved_decisions > 0 {
        exported += &format!("; decisions NOT SAVED yet: {}", backups.unsaved_decisions);
    }
    if !lacking.is_empty() {
        exported += &format!(
            "; nodes whose destination LACKS THE LAST EXPORT: {}",
            list(&lacking)
        );
    }
    for node in nodes.iter().filter(|node| !node.backup_failure.is_empty()) {
        exported += &format!(
            "; node {} CANNOT BACK UP ({})",
            node.id,
            printable(&node.backup_failure)
        );
    }
    if backups.without_destination.is_empty() {
        return exported;
    }
    let can_export = |node: &Node| {
        node.reachable && node.suspension.is_none() && backups.with_destination.contains(&node.id)
    };
    let remedy = match nodes.iter().any(can_export) {
        true => "",
        false => "; NO AVAILABLE NODE CAN EXPORT: configure [backup], or run `eunoe cluster backups disable`",
    };
    format!(
        "{exported}; nodes without [backup]: {}{remedy}",
        list(&backups.without_destination)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_names_the_nodes_that_lack_the_last_export() {
        let nodes = [(1, false), (2, true)].map(|(id, lacks_last_export)| Node {
            id,
            lacks_last_export,
            reachable: true,
            ..Default::default()
        });
        let backups = BackupStatus {
            with_destination: vec![1, 2],
            ..BackupStatus::default()
        };
        assert!(to_text(&backups, &nodes[1..]).starts_with("backups: NO NODE CONFIRMS"));
        let text = to_text(&backups, &nodes);
        assert!(text.ends_with("exported; nodes whose destination LACKS THE LAST EXPORT: 2"));
    }

    #[test]
    fn text_warns_if_no_reachable_node_has_a_destination() {
        let backups = BackupStatus {
            awaits_export: true,
            with_destination: vec![2],
            without_destination: vec![1, 3],
            ..BackupStatus::default()
        };
        let text = |reachable| {
            let node = Node {
                id: 2,
                reachable,
                ..Default::default()
            };
            to_text(&backups, &[node])
        };
        assert!(text(true).ends_with("erasures stay REKEYED; nodes without [backup]: 1 3"));
        assert!(text(false).contains("1 3; NO AVAILABLE NODE CAN EXPORT"));
    }
}
