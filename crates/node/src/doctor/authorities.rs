//! The check that shows which certificate authorities the nodes depend on, and warns before one expires.

use std::collections::BTreeMap;

use eunoe_proto::accountability::{Finding, Severity};
use eunoe_proto::cluster::Node;
use eunoe_rights::accountability::reports::finding::Check;

/// An authority with fewer days left gets a warning, as in the alert EunoeAuthorityEnds.
const DAYS_LEFT_MIN: i64 = 28;
/// Likewise for a node's certificate, as in the alert EunoeCertificateEnds.
const CERTIFICATE_SECONDS_MIN: i64 = 7 * 86_400;
const RENEW: &str = "Run `eunoe setup authority renew`, and copy ca.pem to every node and client.";

/// Returns one finding for each set of nodes that report the same. Differences are no problem by themselves,
/// because each site may have its own authority.
pub(super) fn check<'a>(members: impl Iterator<Item = &'a Node>) -> Vec<Finding> {
    let mut check = Check::new("authority", "");
    let mut alike: BTreeMap<_, Vec<String>> = BTreeMap::new();
    let mut count = 0;
    for node in members {
        count += 1;
        let Some(seconds) = node.issuer_left_seconds else {
            check.warn(
                format!("The authorities of node {} are unknown.", node.id),
                "Start the node before the next stage of replacing the authority.",
            );
            continue;
        };
        let report = (
            &node.issuer_sha256,
            seconds.div_euclid(86_400),
            &node.trusted_sha256,
        );
        alike.entry(report).or_default().push(node.id.to_string());
    }
    for ((issuer, days, trusted), ids) in alike {
        let nodes = match ids.len() {
            all if all == count => "All nodes".to_owned(),
            1 => format!("Node {}", ids.concat()),
            _ => format!("Nodes {}", ids.join(", ")),
        };
        let (severity, left, fix) = match days {
            ..0 => (Severity::Failure, "expired".to_owned(), RENEW),
            0..DAYS_LEFT_MIN => (Severity::Warning, format!("days left: {days}"), RENEW),
            _ => (Severity::Ok, format!("days left: {days}"), ""),
        };
        let trusted: Vec<&str> = trusted.iter().map(|hash| short(hash)).collect();
        let issuer = short(issuer);
        let trusted = trusted.join(" and ");
        let message = format!("{nodes}: certified by {issuer} ({left}), trusting {trusted}.");
        check.add(severity, message, fix);
    }
    check.or_passed("The cluster has no members yet.")
}

/// Names the nodes whose own certificate has expired, or will before long.
pub(super) fn certificates<'a>(members: impl Iterator<Item = &'a Node>) -> Vec<Finding> {
    let mut check = Check::new("certificates", "");
    let fix = "Run `eunoe setup renew`, and copy node.pem to the node, which reloads it. Restart no node before that.";
    for node in members {
        match node.certificate_left_seconds {
            Some(..=0) => check.fail(format!("The certificate of node {} has expired.", node.id), fix),
            Some(seconds @ ..CERTIFICATE_SECONDS_MIN) => {
                let hours = seconds / 3_600;
                check.warn(
                    format!("The certificate of node {} expires in {hours} hours.", node.id),
                    fix,
                );
            }
            Some(_) | None => {}
        }
    }
    check.or_passed("No node reports a certificate that expires within a week.")
}

/// The digits by which `eunoe setup authority` names an authority.
fn short(hash: &str) -> &str {
    hash.get(..16).unwrap_or(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: u64, issuer: &str, seconds: i64) -> Node {
        Node {
            id,
            issuer_sha256: issuer.to_owned(),
            issuer_left_seconds: Some(seconds),
            trusted_sha256: vec!["a".to_owned(), "b".to_owned()],
            ..Node::default()
        }
    }

    #[test]
    fn a_certificate_is_named_before_and_after_it_expires() {
        let nodes = [(1, CERTIFICATE_SECONDS_MIN), (2, 7_200), (3, -1)].map(|(id, seconds)| Node {
            id,
            certificate_left_seconds: Some(seconds),
            ..Node::default()
        });
        let findings = certificates(nodes.iter());
        assert_eq!(
            Vec::from_iter(
                findings
                    .iter()
                    .map(|it| (it.severity() == Severity::Failure, &it.message[..]))
            ),
            [
                (false, "The certificate of node 2 expires in 2 hours."),
                (true, "The certificate of node 3 has expired."),
            ]
        );
    }

    fn messages(nodes: &[Node]) -> Vec<String> {
        check(nodes.iter())
            .into_iter()
            .map(|finding| finding.message)
            .collect()
    }

    #[test]
    fn all_nodes_are_named_together_only_if_each_reports_the_same() {
        let mut nodes = [1, 2, 3].map(|id| node(id, "b", 100 * 86_400));
        let on = |issuer: &str| format!("certified by {issuer} (days left: 100), trusting a and b.");
        assert_eq!(messages(&nodes), [format!("All nodes: {}", on("b"))]);
        let others = format!("Nodes 1, 3: {}", on("b"));
        nodes[1].issuer_sha256 = "a".to_owned();
        assert_eq!(messages(&nodes), [format!("Node 2: {}", on("a")), others.clone()]);
        nodes[1].issuer_left_seconds = None;
        assert_eq!(
            messages(&nodes),
            ["The authorities of node 2 are unknown.", others.as_str()]
        );
    }

    #[test]
    fn an_authority_gets_a_warning_in_its_last_four_weeks_and_then_fails() {
        for (seconds, severity) in [
            (28 * 86_400, Severity::Ok),
            (28 * 86_400 - 1, Severity::Warning),
            (0, Severity::Warning),
            (-1, Severity::Failure),
        ] {
            let found = check([node(1, "a", seconds)].iter());
            assert!(found[0].severity() == severity, "{seconds}");
        }
    }
}
