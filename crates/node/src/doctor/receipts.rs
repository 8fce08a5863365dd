//! Checks which options of `eunoe verify receipt` the cluster's new receipts would fail.

use eunoe_cluster::config::AuditConfig;
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::Node;
use eunoe_rights::accountability::reports::finding::Check;
use eunoe_types::VaultClass;

pub(super) fn check<'a>(
    members: impl Iterator<Item = &'a Node>,
    audit: &AuditConfig,
    is_development: bool,
) -> Vec<Finding> {
    let mut check = Check::new("receipts", "");
    if is_development {
        return check.or_passed(
            "This is a development cluster, so its receipts fail every `--min-strength` above test.",
        );
    }
    let classes = Vec::from_iter(members.map(|node| node.vault_class.parse::<VaultClass>().ok()));
    let weakest = classes
        .iter()
        .flatten()
        .min()
        .copied()
        .unwrap_or(VaultClass::Test);
    let mut strength = match weakest == VaultClass::Hsm {
        true => "New receipts pass every `--min-strength`.".to_owned(),
        false => format!(
            "New receipts fail every `--min-strength` above {}.",
            weakest.as_str()
        ),
    };
    if classes.contains(&None) {
        strength += " A node that does not respond may have a weaker vault.";
    }
    if audit.quorum == 0 {
        let verb = if audit.witnesses.is_empty() {
            "fail"
        } else {
            "can fail"
        };
        check.warn(
            format!("{strength} They {verb} `--require-witness`, because no witness must cosign them."),
            "Add a witness that another party runs to `[audit]` on every node, with a quorum of at least 1.",
        );
    }
    check.or_passed(format!("{strength} They pass `--require-witness`."))
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;

    use super::*;

    #[test]
    fn the_finding_names_each_option_that_would_fail() {
        for (classes, quorum, severity, expected) in [
            (
                ["hsm", "delegated"],
                0,
                Severity::Warning,
                "fail every `--min-strength` above delegated. They fail `--require-witness`",
            ),
            (
                ["hsm", "hsm"],
                1,
                Severity::Ok,
                "pass every `--min-strength`. They pass",
            ),
            (["hsm", ""], 1, Severity::Ok, "may have a weaker vault"),
        ] {
            let nodes = classes.map(|class| Node {
                vault_class: class.to_owned(),
                ..Default::default()
            });
            let audit = AuditConfig {
                quorum,
                ..Default::default()
            };
            let found = check(nodes.iter(), &audit, false).remove(0);
            assert!(
                found.severity() == severity && found.message.contains(expected),
                "{}",
                found.message
            );
        }
    }
}
