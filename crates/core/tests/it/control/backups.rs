//! Backup records in the control group, and the initial state of a new incarnation.

use eunoe_core::control::{
    self, BeginIncarnation, Command, ErasureState, RecordBackup, Rejection, Reply, SetKind, Standing,
};
use eunoe_core::{VERSION_4, VERSION_5};
use eunoe_types::{Incarnation, NodeId, TimeMs};

use super::group::{BEGUN, Group, erasure_id, kid, node, request};

fn backup(kind: SetKind, epoch: u64, index: u64) -> RecordBackup {
    RecordBackup {
        kind,
        manifest: [index as u8; 32],
        site: "fr/par/par1".to_owned(),
        epoch,
        index,
        time: BEGUN,
    }
}

/// Builds the command that starts a new incarnation. With `is_behind`, old-cluster nodes may have shares of
/// roots that the restored state does not know.
fn begin(id: u64, is_behind: bool) -> Command<'static> {
    Command::BeginIncarnation(BeginIncarnation {
        node: node(id),
        keys: [0x4e; 32],
        data: [0xda; 32],
        time: TimeMs(BEGUN.0 + 1),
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
fn the_newest_export_counts_whoever_records_it_last_and_data_is_none() {
    let mut group = Group::with_subjects(1);
    let record = |group: &mut Group, backup| group.propose(&Command::RecordBackup(backup));
    assert_eq!(record(&mut group, backup(SetKind::Data, 0, 50)), Reply::Done);
    assert_eq!(exported(&group), None);
    for index in [7, 9, 8] {
        assert_eq!(record(&mut group, backup(SetKind::Keys, 0, index)), Reply::Done);
    }
    assert_eq!(exported(&group), Some((0, 9)));
    let early = record(&mut group, backup(SetKind::Keys, 1, 9));
    assert_eq!(early, Reply::Rejected(Rejection::WrongEpoch));
    for (site, why) in [
        ("us/iad/iad1", Rejection::SiteOutside),
        ("anywhere", Rejection::SiteMalformed),
    ] {
        let outside = RecordBackup {
            site: site.to_owned(),
            ..backup(SetKind::Keys, 0, 10)
        };
        assert_eq!(record(&mut group, outside), Reply::Rejected(why));
    }
    assert_eq!(exported(&group), Some((0, 9)));
}

#[test]
fn key_trees_that_are_saved_after_their_epoch_do_not_count() {
    for version in [VERSION_4, VERSION_5] {
        let mut group = Group::with_subjects(1);
        assert_eq!(group.propose(&Command::RaiseVersion(version)), Reply::Done);
        group.propose(&Command::RecordBackup(backup(SetKind::Keys, 0, 9)));
        for _ in 0..2 {
            assert_eq!(group.begin_for(1..=3, Vec::new(), Vec::new()), Reply::Done);
            group.switch();
        }
        let late = Command::RecordBackup(backup(SetKind::Keys, 1, 19));
        assert_eq!(group.propose(&late), Reply::Done);
        let counts = if version < VERSION_5 { (1, 19) } else { (0, 9) };
        assert_eq!(exported(&group), Some(counts));
        group.propose(&Command::RecordBackup(backup(SetKind::Keys, 2, 29)));
        assert_eq!(exported(&group), Some((2, 29)));
    }
}

#[test]
fn a_new_life_has_one_node_and_what_former_ones_hold_counts_on() {
    let mut group = Group::with_subjects(2);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(group.begin(vec![kid(0)], Vec::new()), Reply::Done);
    group.propose(&Command::RecordBackup(backup(SetKind::Keys, 0, 9)));
    group.propose(&Command::Seal(true));

    let used = group.propose(&begin(2, false));
    assert_eq!(used, Reply::Rejected(Rejection::NodeIdUsed));
    assert_eq!(admitted(&group), [1, 2, 3]);
    assert_eq!(group.propose(&begin(4, false)), Reply::Done);
    assert_eq!(admitted(&group), [4]);
    let genesis = control::genesis(&group.rows).expect("decodes").expect("exists");
    assert_eq!(genesis.incarnation, Incarnation(2));
    // The new incarnation does not include what the previous one did after the key trees were exported.
    let last = genesis.former[0].last;
    assert!(genesis.knows(Incarnation(1), last) && !genesis.knows(Incarnation(1), last + 1));
    assert!(genesis.knows(Incarnation(2), u64::MAX) && !genesis.knows(Incarnation(3), 0));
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
    assert_eq!(group.begin_for(4..=4, vec![kid(0)], Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(group.attest(4, 1), Reply::Done);
    assert_eq!(group.missing(erasure_id(0)), [1, 2, 3].map(NodeId));
    for node in 1..=3 {
        assert_eq!(group.attest(node, control::HOLDS_NONE), Reply::Done);
    }
    assert_eq!(group.missing(erasure_id(0)), []);
}

#[test]
fn who_knows_no_destination_waits_for_exports_once_there_was_one() {
    let mut group = Group::with_subjects(1);
    let awaits =
        |group: &Group| [true, false].map(|told| control::awaits_export(&group.rows, told).expect("decodes"));
    assert_eq!(awaits(&group), [true, false]);
    let saved = Command::RecordBackup(backup(SetKind::Keys, 0, 9));
    assert_eq!(group.propose(&saved), Reply::Done);
    assert_eq!(awaits(&group), [false, false]);
    assert_eq!(group.begin_for(1..=3, Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(awaits(&group), [true, true]);
}

/// Attestations from two of three nodes make every root in the restored log unrecoverable. That log does not
/// record who holds shares of later roots.
#[test]
fn a_former_node_is_waited_for_if_it_may_have_a_share_of_a_root_that_came_after_the_restored_key_trees() {
    for is_behind in [false, true] {
        let mut group = Group::with_subjects(1);
        assert_eq!(group.propose(&begin(4, is_behind)), Reply::Done);
        group.register(4);
        assert_eq!(group.begin_for(4..=4, Vec::new(), Vec::new()), Reply::Done);
        group.switch();
        group.propose(&request(erasure_id(0), kid(0), 1, false));
        assert_eq!(group.begin_for(4..=4, vec![kid(0)], Vec::new()), Reply::Done);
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
        let keepers = Standing::read(&group.rows).expect("decodes").keepers(1);
        assert_eq!(keepers, Vec::from_iter(is_behind.then_some(NodeId(3))));
        assert_eq!(group.missing(erasure_id(0)), [NodeId(3)]);
        // An attestation about an epoch of the previous incarnation does not count for the current epoch with
        // the same number.
        assert_eq!(group.attest(3, 2), Reply::Rejected(Rejection::WrongEpoch));
        assert_eq!(group.attest(3, control::HOLDS_NONE), Reply::Done);
        assert!(is_destroyed(&group) && group.missing(erasure_id(0)).is_empty());
    }
}
