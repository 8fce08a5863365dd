//! Formats the links between the nodes.

use eunoe_client::cluster_types::{GetStatusResponse, Link, Node};
use serde_json::{Value, json};

pub(super) fn millis(micros: u32) -> f64 {
    f64::from(micros) / 1e3
}

pub(super) fn to_json(link: &Link) -> Value {
    json!({
        "from": link.from_node_id,
        "to": link.to_node_id,
        "round_trip_ms": link.round_trip_us.map(millis),
    })
}

/// Returns a line for each node that reports links.
pub(super) fn to_text(status: &GetStatusResponse) -> Vec<String> {
    let describe = |link: &Link| match link.round_trip_us {
        Some(micros) => format!("{:.1} ms to node {}", millis(micros), link.to_node_id),
        None => format!("BROKEN to node {}", link.to_node_id),
    };
    let line = |node: &Node| {
        let own = status.links.iter().filter(|link| link.from_node_id == node.id);
        let links = Vec::from_iter(own.map(describe)).join(", ");
        let sync_ms = millis(node.sync_time_us?);
        (!links.is_empty()).then(|| {
            format!(
                "round trips of node {}: {links}; disk sync {sync_ms:.1} ms",
                node.id
            )
        })
    };
    status.nodes.iter().filter_map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_with_links_has_a_line() {
        let node = |id| Node {
            id,
            sync_time_us: Some(1_300),
            ..Default::default()
        };
        let link = |to_node_id, round_trip_us| Link {
            from_node_id: 1,
            to_node_id,
            round_trip_us,
        };
        let status = GetStatusResponse {
            nodes: [1, 2].map(node).to_vec(),
            links: vec![link(2, Some(24_100)), link(3, None)],
            ..Default::default()
        };
        assert_eq!(
            to_text(&status),
            ["round trips of node 1: 24.1 ms to node 2, BROKEN to node 3; disk sync 1.3 ms"]
        );
        assert_eq!(
            to_json(&status.links[0]),
            json!({"from": 1, "to": 2, "round_trip_ms": 24.1})
        );
    }
}
