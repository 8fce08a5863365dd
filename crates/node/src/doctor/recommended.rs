//! Which of the recommended protections a cluster lacks. That is a warning only with `recommended = true`, because
//! scripts run `eunoe doctor --strict` on clusters that have chosen otherwise.

use eunoe_proto::accountability::Finding;
use eunoe_rights::accountability::reports::finding::Check;

/// The protections that are in effect.
#[derive(Clone, Copy)]
pub(super) struct Protections {
    pub(super) requires_policy: bool,
    pub(super) schedules_backups: bool,
    /// True outside Kubernetes.
    pub(super) retains_volumes: bool,
    pub(super) has_brake: bool,
    pub(super) has_replica_table: bool,
}

pub(super) fn check(protections: Protections, is_switched_on: bool) -> Vec<Finding> {
    let all = [
        (
            protections.requires_policy,
            "a required policy (`limits.require_policy`)",
        ),
        (
            protections.schedules_backups,
            "scheduled backups (`backup.interval_s`)",
        ),
        (
            protections.retains_volumes,
            "volumes that are known to be retained (`storage.checkRetention`)",
        ),
        (
            protections.has_brake,
            "a brake on mass erasure (`eunoe cluster set-erasure-brake`)",
        ),
        (
            protections.has_replica_table,
            "a replica table (`eunoe cluster set-replicas 3`)",
        ),
    ];
    let missing = all.into_iter().filter(|(is_on, _)| !is_on);
    let missing = Vec::from_iter(missing.map(|(_, name)| name)).join(", ");
    let mut check = Check::new("recommended", "");
    if missing.is_empty() {
        return check.or_passed("The cluster has all recommended protections.");
    }
    let message = format!("Of the recommended protections, the cluster lacks {missing}.");
    if is_switched_on {
        check.warn(
            message.clone(),
            "Set what is missing. If you chose to do without it, turn `recommended` off.",
        );
    }
    check.or_passed(message)
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;

    use super::*;

    #[test]
    fn a_missing_protection_is_named_and_warns_only_with_the_switch() {
        let all = Protections {
            requires_policy: true,
            schedules_backups: true,
            retains_volumes: true,
            has_brake: true,
            has_replica_table: true,
        };
        let unbraked = Protections {
            has_brake: false,
            ..all
        };
        for (protections, is_switched_on, severity, words) in [
            (all, true, Severity::Ok, "has all"),
            (unbraked, false, Severity::Ok, "lacks a brake on mass erasure"),
            (unbraked, true, Severity::Warning, "lacks a brake on mass erasure"),
        ] {
            let finding = check(protections, is_switched_on).remove(0);
            assert!(
                finding.severity() == severity && finding.message.contains(words),
                "{}",
                finding.message
            );
        }
    }
}
