//! Whether backups are made, and what a restore could use.

use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::{BackupStatus, GetStatusResponse as Status, Node, Survival};
use eunoe_rights::accountability::reports::finding::Check;

use super::members;

/// Age from which the newest data backup gets a warning.
const BACKUP_MS: u64 = 2 * 86_400_000;

/// Age from which an unsaved decision is a failure. The alert has the same limit.
const UNSAVED_MS: u64 = 30_000;

/// Checks that a restore would undo no decision but those of the last seconds.
fn decisions(check: &mut Check, backups: &BackupStatus, now_ms: u64) {
    let age_ms = backups.unsaved_since_ms.map(|since| now_ms.saturating_sub(since));
    if let Some(age_ms) = age_ms.filter(|age_ms| *age_ms > UNSAVED_MS) {
        check.fail(
            format!(
                "A restore would undo the erasures, withdrawals and other decisions of the last {} seconds: {} in all.",
                age_ms / 1_000,
                backups.unsaved_decisions
            ),
            "Check that the control group's leader reaches the backup destination.",
        );
    }
}

/// Checks that the destination has something to restore.
fn restorable(check: &mut Check, survival: &Survival, now_ms: u64) {
    let interval_ms = survival.backup_interval_seconds.saturating_mul(1_000);
    let fix = match interval_ms {
        0 => "Remove `interval_s = 0` from `[backup]`, or run `eunoe cluster backup` from a timer.",
        _ => {
            "The log of the control group's leader names the group that it cannot save, or the destination's error. \
             If the destination was emptied, run `eunoe cluster backup`."
        }
    };
    if !survival.damaged_set.is_empty() {
        check.fail(
            format!("The newest backup set, {}, is damaged.", survival.damaged_set),
            "The next scheduled backup uploads its files again. Otherwise run `eunoe cluster backup`. Then run \
             another drill.",
        );
    }
    match survival.data_saved_ms.map(|saved| now_ms.saturating_sub(saved)) {
        _ if !survival.destination_checked => check.warn(
            "This node could not read the backup destination, so it is unknown what can be restored.",
            "Check this node's `[backup]` section and its log.",
        ),
        None => check.warn(
            "The backup destination has no data backup that can be restored.",
            fix,
        ),
        // The same limit as that of the alert.
        Some(age) if interval_ms > 0 && age > 3 * interval_ms + 300_000 => check.fail(
            format!(
                "The scheduled backups are behind: a restore would lose up to {} minutes.",
                age.div_ceil(60_000)
            ),
            fix,
        ),
        Some(age) if interval_ms == 0 && age > BACKUP_MS => {
            check.warn(
                format!("The newest data backup is {} hours old.", age / 3_600_000),
                fix,
            );
        }
        Some(_) => {}
    }
}

/// Backups stop if the control group's leader cannot use the destination, or no node can. It hands over to one that can.
fn destinations(check: &mut Check, status: &Status) {
    let leader = status.groups.first().and_then(|control| control.leader);
    let has_destination = |node: &Node| {
        status
            .backups
            .iter()
            .any(|it| it.with_destination.contains(&node.id))
    };
    let can_any =
        members(status).any(|node| node.reachable && has_destination(node) && node.backup_failure.is_empty());
    let fix = "Mount the destination, give it room, or correct the node's access to it. Backups then resume by themselves.";
    for node in members(status).filter(|node| !node.backup_failure.is_empty()) {
        let message = format!("Node {} cannot back up: {}.", node.id, node.backup_failure);
        match leader == Some(node.id) || !can_any {
            true => check.fail(message, fix),
            false => check.warn(message, fix),
        }
    }
}

pub(super) fn backups(status: &Status, survival: &Survival, now_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("backups", "");
    match &status.backups {
        None => check.warn(
            "No backup destination is configured.",
            "Add a `[backup]` section to each node's configuration.",
        ),
        Some(backups) if backups.awaits_export => check.warn(
            "The current key trees are not exported, so erasures stay REKEYED.",
            "If this lasts more than a minute, check that the leader reaches the backup destination.",
        ),
        Some(_) => {}
    }
    if let Some(backups) = &status.backups {
        decisions(&mut check, backups, now_ms);
        restorable(&mut check, survival, now_ms);
    }
    for id in status
        .backups
        .iter()
        .flat_map(|backups| &backups.without_destination)
    {
        check.warn(
            format!("Node {id} has no backup destination."),
            "Give it the `[backup]` section of the others.",
        );
    }
    destinations(&mut check, status);
    for node in members(status).filter(|node| node.lacks_last_export) {
        check.fail(
            format!(
                "The backup destination of node {} lacks the last export of the key trees.",
                node.id
            ),
            "Give all nodes the same destination, and run `eunoe cluster backup`.",
        );
    }
    check.or_passed(
        "The backup destination has the current key trees and a data backup from the last two days.",
    )
}

#[cfg(test)]
mod tests {
    use eunoe_proto::accountability::Severity;
    use eunoe_proto::cluster::Group;

    use super::*;

    #[test]
    fn a_failing_destination_is_a_warning_only_while_backups_continue() {
        for (leader, failing, expected) in [
            (1, &[2][..], Severity::Warning),
            (1, &[1], Severity::Failure),
            (3, &[1], Severity::Warning),
            (3, &[1, 2], Severity::Failure),
        ] {
            let node = |id| Node {
                id,
                reachable: true,
                backup_failure: if failing.contains(&id) { "it is full" } else { "" }.into(),
                ..Default::default()
            };
            let status = Status {
                nodes: [1, 2, 3].map(node).into(),
                groups: vec![Group {
                    leader: Some(leader),
                    ..Default::default()
                }],
                backups: Some(BackupStatus {
                    with_destination: vec![1, 2],
                    ..Default::default()
                }),
                ..Default::default()
            };
            let mut check = Check::new("backups", "");
            destinations(&mut check, &status);
            let found = check.or_passed("").remove(0);
            assert!(found.severity() == expected && found.message.ends_with("cannot back up: it is full."));
        }
    }

    #[test]
    fn backups_pass_only_with_recent_data_in_a_destination_that_was_read() {
        let status = Status {
            backups: Some(BackupStatus::default()),
            ..Default::default()
        };
        for (destination_checked, data_saved_ms, damaged_set, expected) in [
            (true, Some(BACKUP_MS), "", Severity::Ok),
            (true, Some(0), "", Severity::Warning),
            (true, None, "", Severity::Warning),
            (false, None, "", Severity::Warning),
            (true, Some(BACKUP_MS), "1-1", Severity::Failure),
        ] {
            let damaged_set = damaged_set.to_owned();
            let survival = Survival {
                destination_checked,
                data_saved_ms,
                damaged_set,
                ..Default::default()
            };
            let found = backups(&status, &survival, BACKUP_MS + 1).remove(0);
            assert!(found.severity() == expected, "{}", found.message);
        }
        for (now_ms, expected) in [(480_000, Severity::Ok), (480_001, Severity::Failure)] {
            let survival = Survival {
                destination_checked: true,
                data_saved_ms: Some(0),
                backup_interval_seconds: 60,
                ..Default::default()
            };
            assert!(backups(&status, &survival, now_ms)[0].severity() == expected);
        }
    }
}
