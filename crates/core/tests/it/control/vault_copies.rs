//! When the key trees wait for the copies of vaults, and when they are exported again.

use eunoe_core::control::{
    self, BackupSetKind, Command, Rejection, Reply, ReportVaultCopy, VaultCopies, VaultCopy,
};
use eunoe_types::NodeId;

use super::backups::backup;
use super::group::Group;

fn copies(group: &Group) -> VaultCopies {
    VaultCopies::read(&group.rows).expect("the rows decode")
}

fn current_root(group: &Group) -> (u64, u32) {
    let now = group.epoch();
    (now.epoch, now.attempt.try_into().expect("few attempts"))
}

fn report(group: &mut Group, node: u64, root: Option<(u64, u32)>) -> Reply {
    group.propose(&Command::ReportVaultCopy(ReportVaultCopy {
        node: NodeId(node),
        copy: root.map(|root| VaultCopy { root, bytes: vec![7] }),
    }))
}

fn offer(group: &mut Group, node: u64) {
    assert_eq!(report(group, node, Some(current_root(group))), Reply::Done);
}

/// Records an export that has every entry so far.
fn export(group: &mut Group) {
    let rows =
        (1..=3).filter_map(|node| control::vault_copy(&group.rows, NodeId(node)).expect("the row decodes"));
    let index = rows
        .map(|row| row.index)
        .max()
        .expect("a node has offered a copy");
    let set = backup(BackupSetKind::Keys, group.epoch().epoch, index);
    assert_eq!(group.propose(&Command::RecordBackup(set)), Reply::Done);
}

fn rekey(group: &mut Group) {
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group.switch();
}

fn group() -> Group {
    let mut group = Group::with_subjects(1);
    assert_eq!(
        report(&mut group, 1, None),
        Reply::Rejected(Rejection::WrongVersion)
    );
    assert_eq!(group.propose(&Command::RaiseVersion(18)), Reply::Done);
    assert_eq!(
        report(&mut group, 9, None),
        Reply::Rejected(Rejection::NoSuchNode)
    );
    group
}

#[test]
fn each_epoch_waits_for_a_threshold_of_copies_and_exports_a_late_one_too() {
    let mut group = group();
    assert!(!copies(&group).are_awaited(), "nobody offers copies");
    for _ in 0..2 {
        offer(&mut group, 1);
        assert!(copies(&group).are_awaited() && !copies(&group).need_export());
        offer(&mut group, 2);
        assert!(!copies(&group).are_awaited() && copies(&group).need_export());
        export(&mut group);
        offer(&mut group, 2);
        assert!(!copies(&group).need_export(), "a repeated report is no new copy");
        offer(&mut group, 3);
        assert_eq!(copies(&group).unexported, [NodeId(3)]);
        export(&mut group);
        assert_eq!(copies(&group).exported, [1, 2, 3].map(NodeId));
        rekey(&mut group);
        assert!(copies(&group).are_awaited());
    }
}

#[test]
fn nothing_waits_for_copies_that_too_many_holders_have_declined() {
    let mut group = group();
    (1..=3).for_each(|node| offer(&mut group, node));
    rekey(&mut group);
    offer(&mut group, 1);
    report(&mut group, 2, None);
    assert!(copies(&group).are_awaited());
    report(&mut group, 3, None);
    assert!(!copies(&group).are_awaited() && !copies(&group).may_suffice());
}

#[test]
fn the_last_copy_outlasts_a_late_report_a_refusal_and_the_removal() {
    let mut group = group();
    let first = current_root(&group);
    rekey(&mut group);
    offer(&mut group, 3);
    report(&mut group, 3, Some(first));
    report(&mut group, 3, None);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    let row = control::vault_copy(&group.rows, NodeId(3)).unwrap().unwrap();
    assert_eq!(row.copy.unwrap().root, current_root(&group));
}
