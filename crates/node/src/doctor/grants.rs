//! The check that all nodes accept the same clients.

use std::collections::BTreeMap;

use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::Node;
use eunoe_rights::accountability::reports::finding::Check;

/// One node with a further issuer is enough to read all data, and one without it refuses some calls at random.
pub(super) fn check<'a>(members: impl Iterator<Item = &'a Node>) -> Vec<Finding> {
    let mut check = Check::new("grants", "");
    let mut alike: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    // A recovery holder serves no clients.
    for node in members.filter(|node| !node.recovery) {
        alike
            .entry(&node.grants_sha256)
            .or_default()
            .push(node.id.to_string());
    }
    let unknown = alike.remove("").map_or_else(String::new, |ids| {
        format!(
            " Not compared, because they are down or older: {}.",
            ids.join(", ")
        )
    });
    if alike.len() > 1 {
        let mut sets = Vec::from_iter(alike.into_values().map(|ids| ids.join(", ")));
        sets.sort();
        check.warn(
            format!(
                "The issuers, authorities of clients, grants or [audit] settings differ between the nodes {}.{unknown}",
                sets.join(" and the nodes ")
            ),
            "Run `eunoe audit trust` to see what each node trusts, and give all nodes the same settings and key files.",
        );
    }
    check.or_passed(format!("No nodes differ in their issuers or grants.{unknown}"))
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;

    use super::*;

    fn finding(hashes: [&str; 3], recovery_holder: u64) -> Finding {
        let nodes = Vec::from_iter((1..).zip(hashes).map(|(id, hash)| Node {
            id,
            grants_sha256: hash.to_owned(),
            recovery: id == recovery_holder,
            ..Node::default()
        }));
        check(nodes.iter()).remove(0)
    }

    #[test]
    fn only_nodes_that_serve_clients_and_report_their_grants_are_compared() {
        let differing = finding(["b", "a", "b"], 0);
        assert!(differing.severity() == Severity::Warning);
        assert!(
            differing
                .message
                .ends_with("between the nodes 1, 3 and the nodes 2.")
        );
        assert!(finding(["b", "a", "b"], 2).severity() == Severity::Ok);
        let unknown = finding(["b", "", "b"], 0);
        assert!(unknown.severity() == Severity::Ok && unknown.message.ends_with("down or older: 2."));
    }
}
