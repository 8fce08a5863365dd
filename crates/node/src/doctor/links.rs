//! The doctor's check of the links between the nodes.

use std::collections::BTreeMap;

use eunoe_core::control::LeaderChoice;
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{GetStatusResponse as Status, Link, NodeState};
use eunoe_rights::accountability::reports::finding::Check;

use super::members;

pub(super) fn check(status: &Status) -> Vec<Finding> {
    let mut check = Check::new("links", "");
    // The check `nodes` names the nodes that are down, starting or suspended.
    let is_up = |id| {
        members(status).any(|node| node.id == id && node.share_kept.is_some() && node.suspension.is_none())
    };
    let mut round_trips = BTreeMap::<[u64; 2], u32>::new();
    for link in &status.links {
        let from = link.from_node_id;
        let to = link.to_node_id;
        match link.round_trip_us {
            Some(us) => {
                let slowest = round_trips.entry([from.min(to), from.max(to)]).or_default();
                *slowest = us.max(*slowest);
            }
            None if is_up(from) && is_up(to) => check.fail(
                format!("The link from node {from} to node {to} is broken: a call or a new connection fails."),
                "Check the route and the firewall between them, the peer address, and both certificates. Stop no node \
                 unless `eunoe cluster ok-to-stop` approves.",
            ),
            None => {}
        }
    }
    for ([one, other], us) in round_trips.iter().filter(|(_, us)| **us >= Link::SLOW_US) {
        check.warn(
            format!(
                "The link between nodes {one} and {other} is slow: a round trip takes {} ms.",
                us / 1_000
            ),
            "Check the route between them for delay and lost packets, and both nodes for overload.",
        );
    }
    let choice = LeaderChoice {
        site: status.leader_site.clone(),
        pins: Vec::new(),
    };
    let has_voter =
        members(status).any(|node| node.state() == NodeState::Voter && choice.includes(&node.site));
    if !choice.site.is_empty() && !has_voter {
        check.warn(
            format!("No voter is at {}, which should lead.", choice.site),
            "Promote a node there, or name another site with `eunoe cluster set-leader-site`.",
        );
    }
    check.or_passed(match round_trips.values().max() {
        Some(us) => format!(
            "The measured links between running nodes work. The slowest round trip takes {} ms.",
            us.div_ceil(1_000)
        ),
        None => "No node reports a link to another.".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;
    use eunoe_proto::cluster::Node;

    use super::*;

    /// The findings for one link from node 1. Node 3 is down.
    fn findings(to_node_id: u64, round_trip_us: Option<u32>, leader_site: &str) -> Vec<(Severity, String)> {
        let node = |id| Node {
            id,
            site: format!("de/fra/fra{id}"),
            state: NodeState::Voter.into(),
            share_kept: (id != 3).then_some(true),
            ..Default::default()
        };
        let status = Status {
            nodes: [1, 2, 3].map(node).to_vec(),
            links: vec![Link {
                from_node_id: 1,
                to_node_id,
                round_trip_us,
            }],
            leader_site: leader_site.to_owned(),
            ..Default::default()
        };
        check(&status)
            .into_iter()
            .map(|it| (it.severity(), it.message))
            .collect()
    }

    #[test]
    fn a_broken_link_fails_and_a_slow_one_or_an_empty_leader_site_warns() {
        for (found, severity, words) in [
            (findings(2, Some(24_000), "de/fra"), Severity::Ok, "takes 24 ms"),
            (findings(3, None, ""), Severity::Ok, "No node reports"),
            (findings(2, None, ""), Severity::Failure, "from node 1 to node 2"),
            (
                findings(2, Some(Link::SLOW_US), ""),
                Severity::Warning,
                "nodes 1 and 2 is slow",
            ),
            (findings(2, Some(1), "nl"), Severity::Warning, "No voter is at nl"),
        ] {
            assert!(found.len() == 1 && found[0].0 == severity, "{words}");
            assert!(found[0].1.contains(words), "{}", found[0].1);
        }
    }
}
