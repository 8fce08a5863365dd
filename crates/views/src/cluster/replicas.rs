//! Output about the assignment of data groups to nodes.

use eunoe_cli_common::json::short;
use eunoe_cli_common::output::{counted, list, printable};
use eunoe_client::cluster_types::{Group, GroupPhase, Node, Replication};
use serde_json::{Value, json};

fn domain_name(replication: &Replication) -> &'static str {
    short(replication.failure_domain().as_str_name(), "FAILURE_DOMAIN_")
}

/// Formats the operator's choices as JSON.
pub fn replication_json(replication: &Replication) -> Value {
    json!({
        "replicas": replication.replicas,
        "manual": replication.manual,
        "failure_domain": domain_name(replication),
        "replace_after_s": replication.replace_after_seconds,
        "moving_groups": replication.moving_groups,
    })
}

/// Describes the operator's choices and the moves in one line.
pub fn replication_text(replication: &Replication) -> String {
    format!(
        "replicas: {} of each data group, spread by {}, rebuilt after {} s; balancer {}; {} moving",
        replication.replicas,
        domain_name(replication).to_lowercase(),
        replication.replace_after_seconds,
        if replication.manual { "off" } else { "on" },
        counted(replication.moving_groups.into(), "group")
    )
}

/// Returns the name of a group's phase, if it has one.
pub fn phase_name(group: &Group) -> Option<&'static str> {
    let name = group.phase().as_str_name().strip_prefix("GROUP_PHASE_");
    name.filter(|_| group.phase != 0)
}

/// Describes a group's phase and its move. Returns an empty string if there is neither.
pub fn move_text(group: &Group) -> String {
    let loading = match group.phase() {
        GroupPhase::Unloaded => &group.replicas[..],
        GroupPhase::Unspecified | GroupPhase::Splitting | GroupPhase::Trimming => &[],
    };
    let steps = [
        ("loading", loading),
        ("joining", &group.joining),
        ("leaving", &group.leaving),
        ("deleting", &group.deleting),
    ];
    let steps = Vec::from_iter(
        steps
            .iter()
            .filter(|(_, nodes)| !nodes.is_empty())
            .map(|(step, nodes)| format!("{step} {}", list(nodes))),
    );
    let phase = phase_name(group)
        .map(|name| format!(", {name}"))
        .unwrap_or_default();
    match steps.is_empty() {
        true => phase,
        false => format!("{phase}, MOVING ({})", steps.join("; ")),
    }
}

/// Marks a node that an operator keeps free of replicas. It is DRAINED once it has none.
pub(super) fn drain_text(node: &Node) -> String {
    match (
        node.drained,
        node.replica_of.is_empty(),
        node.drain_obstacle.as_str(),
    ) {
        (false, ..) => String::new(),
        (true, true, _) => ", DRAINED".to_owned(),
        (true, false, "") => ", DRAINING".to_owned(),
        (true, false, obstacle) => format!(", DRAINING (blocked: {})", printable(obstacle)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_names_only_the_steps_that_have_nodes() {
        assert_eq!(move_text(&Group::default()), "");
        let group = Group {
            joining: vec![4],
            deleting: vec![1],
            ..Group::default()
        };
        assert_eq!(move_text(&group), ", MOVING (joining 4; deleting 1)");
        let trimming = Group {
            phase: 2,
            ..Group::default()
        };
        assert_eq!(move_text(&trimming), ", TRIMMING");
    }

    #[test]
    fn an_unloaded_group_names_the_node_that_loads_it() {
        let group = Group {
            phase: GroupPhase::Unloaded.into(),
            replicas: vec![4],
            joining: vec![1, 2],
            ..Group::default()
        };
        assert_eq!(move_text(&group), ", UNLOADED, MOVING (loading 4; joining 1 2)");
    }
}
