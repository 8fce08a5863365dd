//! Which losses are final: that of the nodes' disks, and that of their Kubernetes namespace.

use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::BackupStatus;
use eunoe_rights::accountability::reports::finding::Check;

const NAME: &str = "disaster";
/// The variable in which the Helm chart states what becomes of the volumes when their claims are deleted.
pub(super) const VOLUME_RETENTION: &str = "EUNOE_VOLUME_RETENTION";

fn disks(backups: &BackupStatus) -> Vec<Finding> {
    let mut check = Check::new(NAME, "");
    let nodes = Vec::from_iter(backups.without_vault_copy.iter().map(ToString::to_string)).join(", ");
    if !backups.vault_copies_exported && backups.uses_vault_copies {
        check.warn(
            format!("The current key trees are not exported with enough copies of vaults yet; missing: nodes {nodes}."),
            "If this lasts more than a minute, start or remove those nodes, and check the backup destination.",
        );
    } else if !backups.without_vault_copy.is_empty() {
        let outcome = match backups.vault_copies_exported {
            true => "a restore without disks needs the keys of the others",
            false => "losing the disks of most nodes is final",
        };
        check.warn(
            format!("The backup has no copy of the vaults of nodes {nodes}, so {outcome}."),
            "Give all share holders a `transit` or `pkcs11` vault and `backup.vault_copies = true`.",
        );
    }
    check.or_passed(match backups.vault_copies_exported {
        true => "A backup survives the loss of all nodes, but losing the keys in the key server or token is final.",
        false => "Losing the disks of most nodes is final, even with backups, because only they have the root key's shares.",
    })
}

fn namespace(retention: &str, has_copies: bool) -> Vec<Finding> {
    let mut check = Check::new(NAME, "");
    let fix = "Use a storage class with `reclaimPolicy: Retain` and remove `storage.retained: false`, or use \
               `backup.vault_copies`.";
    match retention {
        "retained" => {
            return check.or_passed("The volumes are retained, so a deleted namespace can be recovered from them.");
        }
        _ if has_copies => {}
        "deleted" => check.warn("The volumes are not retained, so deleting the namespace is final.", fix),
        _ => check.warn(
            "It is unknown whether the volumes are retained; if they are not, deleting the namespace is final.",
            fix,
        ),
    }
    check.or_passed(
        "The volumes may not be retained, so a deleted namespace needs a backup and a key server outside of it.",
    )
}

/// `retention` is the value of [`VOLUME_RETENTION`], which only a node of the chart has.
pub(super) fn check(backups: Option<&BackupStatus>, retention: Option<&str>) -> Vec<Finding> {
    let backups = backups.cloned().unwrap_or_default();
    let mut findings = disks(&backups);
    findings.extend(
        retention
            .into_iter()
            .flat_map(|it| namespace(it, backups.uses_vault_copies)),
    );
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each message, and whether it has a fix, as only a warning does.
    fn sentences(backups: Option<&BackupStatus>, retention: Option<&str>) -> Vec<(String, bool)> {
        let findings = check(backups, retention).into_iter();
        findings.map(|it| (it.message, !it.fix.is_empty())).collect()
    }

    #[test]
    fn a_namespace_is_final_unless_volumes_are_retained_or_vaults_copied() {
        let copied = BackupStatus {
            uses_vault_copies: true,
            vault_copies_exported: true,
            ..BackupStatus::default()
        };
        assert_eq!(sentences(None, None).len(), 1);
        for (backups, retention, words, warns) in [
            (None, "retained", "can be recovered", false),
            (
                None,
                "deleted",
                "not retained, so deleting the namespace is final",
                true,
            ),
            (None, "unchecked", "It is unknown", true),
            (Some(&copied), "deleted", "needs a backup and a key server", false),
        ] {
            let (message, has_fix) = sentences(backups, Some(retention)).remove(1);
            assert!(message.contains(words) && has_fix == warns, "{message}");
        }
    }

    #[test]
    fn disks_are_final_until_enough_copies_are_exported() {
        for (uses_vault_copies, vault_copies_exported, without_vault_copy, words, warns) in [
            (
                false,
                false,
                vec![],
                "Losing the disks of most nodes is final",
                false,
            ),
            (false, false, vec![2, 3], "nodes 2, 3, so losing the disks", true),
            (true, false, vec![1, 2], "not exported with enough", true),
            (true, true, vec![3], "needs the keys of the others", true),
            (true, true, vec![], "survives the loss of all nodes", false),
        ] {
            let backups = BackupStatus {
                uses_vault_copies,
                vault_copies_exported,
                without_vault_copy,
                ..BackupStatus::default()
            };
            let (message, has_fix) = sentences(Some(&backups), None).remove(0);
            assert!(message.contains(words) && has_fix == warns, "{message}");
        }
    }
}
