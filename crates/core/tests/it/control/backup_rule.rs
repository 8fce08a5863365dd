//! Whether the cluster uses backups is replicated, and does not depend on the configuration of who asks.

use eunoe_core::control::{self, BackupSetKind, Command, Rejection, Reply};
use eunoe_types::NodeId;

use super::backups::{backup, start_incarnation};
use super::group::{GENESIS_TIME, Group, node};

fn accept(group: &mut Group, command: &Command<'_>) {
    assert_eq!(group.propose(command), Reply::Done, "{command:?}");
}

fn report(group: &mut Group, node: u64, has_destination: bool) {
    accept(group, &Command::ReportDestination(NodeId(node), has_destination));
}

/// Whether a node without a destination retains its share of a former root.
fn retains(group: &Group) -> bool {
    control::awaits_export(&group.rows, false).expect("decodes")
}

/// Returns a group that exported epoch 0 under an earlier release, and is now at epoch 1 and version 7.
fn upgraded() -> Group {
    let mut group = Group::with_subjects(1);
    accept(
        &mut group,
        &Command::RecordBackup(backup(BackupSetKind::Keys, 0, 9)),
    );
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    let recovery_holder = Command::AdmitRecovery {
        time: GENESIS_TIME,
        node: node(9),
    };
    accept(&mut group, &recovery_holder);
    accept(&mut group, &Command::RaiseVersion(7));
    group
}

#[test]
fn one_destination_binds_all_nodes_before_the_first_export() {
    let mut group = Group::with_subjects(1);
    accept(&mut group, &Command::RaiseVersion(7));
    assert!(!retains(&group));
    report(&mut group, 2, true);
    assert!(retains(&group));
    accept(
        &mut group,
        &Command::RecordBackup(backup(BackupSetKind::Keys, 0, 9)),
    );
    assert!(!retains(&group));
}

#[test]
fn only_an_operator_disables_backups_and_only_without_destinations() {
    let mut group = upgraded();
    report(&mut group, 1, true);
    report(&mut group, 2, true);
    report(&mut group, 3, false);
    report(&mut group, 1, false);
    let refused = group.propose(&Command::DisableBackups);
    assert_eq!(refused, Reply::Rejected(Rejection::DestinationConfigured));
    accept(&mut group, &Command::RemoveNode(NodeId(2)));
    report(&mut group, 1, false);
    assert!(retains(&group), "losing the last destination may be a mistake");
    for _ in 0..2 {
        accept(&mut group, &Command::DisableBackups);
        assert!(!retains(&group));
        assert!(!control::uses_backups(&group.rows).expect("decodes"));
    }
    report(&mut group, 3, true);
    assert!(retains(&group), "a new destination enables backups again");
}

#[test]
fn upgraded_cluster_keeps_backups_if_any_node_has_a_destination() {
    for has_destination in [true, false] {
        let mut group = upgraded();
        for node in [1, 2] {
            report(&mut group, node, false);
            assert!(retains(&group));
        }
        report(&mut group, 3, has_destination);
        assert_eq!(retains(&group), has_destination);
    }
}

#[test]
fn restore_keeps_the_rule_but_not_the_old_nodes_destinations() {
    let mut group = upgraded();
    report(&mut group, 1, true);
    accept(&mut group, &start_incarnation(4, false));
    assert!(retains(&group));
    let exporters = control::nodes_by_destination(&group.rows, true).expect("decodes");
    assert_eq!(exporters, []);
}

#[test]
fn commands_require_version_7_and_a_node_that_can_export() {
    let mut group = Group::with_subjects(1);
    for command in [
        Command::ReportDestination(NodeId(1), true),
        Command::DisableBackups,
    ] {
        assert_eq!(group.propose(&command), Reply::Rejected(Rejection::WrongVersion));
    }
    let mut group = upgraded();
    for node in [8, 9] {
        let reply = group.propose(&Command::ReportDestination(NodeId(node), true));
        assert_eq!(reply, Reply::Rejected(Rejection::NoSuchNode));
    }
}

/// The node has the shares of epochs 0 and 1, and missed the moment between an export and the next epoch.
#[test]
fn slow_node_retains_the_share_of_the_last_export_not_an_older_one() {
    let mut group = upgraded();
    let retained =
        |group: &Group| control::oldest_retained_epoch(&group.rows, NodeId(3), false).expect("decodes");
    assert_eq!(retained(&group), Some(0));
    accept(
        &mut group,
        &Command::RecordBackup(backup(BackupSetKind::Keys, 1, 19)),
    );
    assert_eq!(retained(&group), None);
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(retained(&group), Some(1));
}
