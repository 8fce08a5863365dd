//! Backup records in the control group, and the initial state of a new incarnation.

use eunoe_core::control::{
    self, BackupSetKind, Command, DestructionStatus, ErasureState, RecordBackup, Rejection, Reply,
    StartIncarnation,
};
use eunoe_types::{Incarnation, NodeId, TimeMs};

use super::group::{GENESIS_TIME, Group, erasure_id, kid, node, request};

pub(super) fn backup(kind: BackupSetKind, epoch: u64, index: u64) -> RecordBackup {
    RecordBackup {
        kind,
        manifest: [index as u8; 32],
        site: "fr/par/par1".to_owned(),
        epoch,
        index,
        time: GENESIS_TIME,
    }
}

/// Builds the command that starts a new incarnation. With `is_behind`, old-cluster nodes may have shares of
/// roots that the restored state does not know.
pub(super) fn start_incarnation(id: u64, is_behind: bool) -> Command<'static> {
    Command::StartIncarnation(StartIncarnation {
        node: node(id),
        keys: [0x4e; 32],
        data: [0xda; 32],
        time: TimeMs(GENESIS_TIME.0 + 1),
        is_behind,
    })
}

fn exported(group: &Group) -> Option<(u64, u64)> {
    let row = control::last_export(&group.rows).expect("decodes");
    row.map(|row| (row.epoch, row.index))
}

fn admitted(group: &Group) -> Vec<u64> {
    let nodes = control::nodes(&group.rows).expect("decodes").into_iter();
    nodes
        .filter(|node| node.state.is_admitted())
        .map(|node| node.id.0)
        .collect()
}

#[test]
fn newest_key_export_counts_in_any_order_and_data_backups_do_not() {
    let mut group = Group::with_subjects(1);
    let record = |group: &mut Group, backup| group.propose(&Command::RecordBackup(backup));
    assert_eq!(
        record(&mut group, backup(BackupSetKind::Data, 0, 50)),
        Reply::Done
    );
    assert_eq!(exported(&group), None);
    for index in [7, 9, 8] {
        assert_eq!(
            record(&mut group, backup(BackupSetKind::Keys, 0, index)),
            Reply::Done
        );
    }
    assert_eq!(exported(&group), Some((0, 9)));
    let early = record(&mut group, backup(BackupSetKind::Keys, 1, 9));
    assert_eq!(early, Reply::Rejected(Rejection::WrongEpoch));
    for (site, why) in [
        ("us/iad/iad1", Rejection::SiteNotAllowed),
        ("anywhere", Rejection::SiteMalformed),
    ] {
        let outside = RecordBackup {
            site: site.to_owned(),
            ..backup(BackupSetKind::Keys, 0, 10)
        };
        assert_eq!(record(&mut group, outside), Reply::Rejected(why));
    }
    assert_eq!(exported(&group), Some((0, 9)));
}

#[test]
fn key_export_recorded_after_its_epoch_does_not_count() {
    for version in [4, 5] {
        let mut group = Group::with_subjects(1);
        assert_eq!(group.propose(&Command::RaiseVersion(version)), Reply::Done);
        group.propose(&Command::RecordBackup(backup(BackupSetKind::Keys, 0, 9)));
        for _ in 0..2 {
            assert_eq!(group.start_rekey_for(1..=3, Vec::new(), Vec::new()), Reply::Done);
            group.switch();
        }
        let late = Command::RecordBackup(backup(BackupSetKind::Keys, 1, 19));
        assert_eq!(group.propose(&late), Reply::Done);
        let counts = if version < 5 { (1, 19) } else { (0, 9) };
        assert_eq!(exported(&group), Some(counts));
        group.propose(&Command::RecordBackup(backup(BackupSetKind::Keys, 2, 29)));
        assert_eq!(exported(&group), Some((2, 29)));
    }
}

#[test]
fn new_incarnation_has_one_node_and_old_holders_still_count() {
    let mut group = Group::with_subjects(2);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(group.start_rekey(vec![kid(0)], Vec::new()), Reply::Done);
    group.propose(&Command::RecordBackup(backup(BackupSetKind::Keys, 0, 9)));
    group.propose(&Command::Seal(true));

    let used = group.propose(&start_incarnation(2, false));
    assert_eq!(used, Reply::Rejected(Rejection::NodeIdUsed));
    assert_eq!(admitted(&group), [1, 2, 3]);
    assert_eq!(group.propose(&start_incarnation(4, false)), Reply::Done);
    assert_eq!(admitted(&group), [4]);
    let genesis = control::genesis(&group.rows).expect("decodes").expect("exists");
    assert_eq!(genesis.incarnation, Incarnation(2));
    // The new incarnation does not include what the previous one did after the key trees were exported.
    let last = genesis.former[0].last;
    assert!(
        genesis.includes_entry(Incarnation(1), last) && !genesis.includes_entry(Incarnation(1), last + 1)
    );
    assert!(genesis.includes_entry(Incarnation(2), u64::MAX) && !genesis.includes_entry(Incarnation(3), 0));
    assert!(!control::is_sealed(&group.rows).expect("reads"));
    assert!(group.epoch().pending.is_none());
    assert_eq!(exported(&group), None);
    // The old-cluster nodes had the transparency log's key, so the first epoch of this incarnation introduces
    // a new one.
    let log_key = control::log_key_row(&group.rows).expect("decodes");
    assert!(log_key.is_due(group.epoch().last_attempt + 1));

    // The erasure continues, and the old-cluster nodes block it until enough of them have attested.
    group.register(4);
    assert_eq!(group.grant(4), Reply::Done);
    assert_eq!(
        group.start_rekey_for(4..=4, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    group.switch();
    assert_eq!(group.attest(4, 1), Reply::Done);
    assert_eq!(group.missing(erasure_id(0)), [1, 2, 3].map(NodeId));
    for node in 1..=3 {
        assert_eq!(group.attest(node, control::HOLDS_NONE), Reply::Done);
    }
    assert_eq!(group.missing(erasure_id(0)), []);
}

#[test]
fn node_without_destination_awaits_exports_after_the_first_one() {
    let mut group = Group::with_subjects(1);
    let awaits = |group: &Group| {
        [true, false]
            .map(|has_destination| control::awaits_export(&group.rows, has_destination).expect("decodes"))
    };
    assert_eq!(awaits(&group), [true, false]);
    let saved = Command::RecordBackup(backup(BackupSetKind::Keys, 0, 9));
    assert_eq!(group.propose(&saved), Reply::Done);
    assert_eq!(awaits(&group), [false, false]);
    assert_eq!(group.start_rekey_for(1..=3, Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(awaits(&group), [true, true]);
}

/// Attestations from two of three nodes make every root in the restored log unrecoverable. That log does not
/// record who holds shares of later roots.
#[test]
fn old_node_blocks_if_it_may_hold_a_share_newer_than_the_backup() {
    for is_behind in [false, true] {
        let mut group = Group::with_subjects(1);
        assert_eq!(group.propose(&start_incarnation(4, is_behind)), Reply::Done);
        group.register(4);
        assert_eq!(group.start_rekey_for(4..=4, Vec::new(), Vec::new()), Reply::Done);
        group.switch();
        group.propose(&request(erasure_id(0), kid(0), 1, false));
        assert_eq!(
            group.start_rekey_for(4..=4, vec![kid(0)], Vec::new()),
            Reply::Done
        );
        group.switch();
        assert_eq!(group.attest(4, 2), Reply::Done);
        for node in 1..=2 {
            assert_eq!(group.attest(node, control::HOLDS_NONE), Reply::Done);
        }
        let is_destroyed = |group: &Group| {
            let state = group.erasure(erasure_id(0)).state;
            matches!(state, ErasureState::Destroyed { .. })
        };
        assert_eq!(is_destroyed(&group), !is_behind);
        let blocking_holders = DestructionStatus::read(&group.rows)
            .expect("decodes")
            .blocking_holders(1);
        assert_eq!(blocking_holders, Vec::from_iter(is_behind.then_some(NodeId(3))));
        assert_eq!(group.missing(erasure_id(0)), [NodeId(3)]);
        // An attestation about an epoch of the previous incarnation does not count for the current epoch with
        // the same number.
        assert_eq!(group.attest(3, 2), Reply::Rejected(Rejection::WrongEpoch));
        assert_eq!(group.attest(3, control::HOLDS_NONE), Reply::Done);
        assert!(is_destroyed(&group) && group.missing(erasure_id(0)).is_empty());
    }
}
