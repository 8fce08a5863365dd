//! Pruning keeps the backup sets that a restore would use.

use eunoe_types::{Incarnation, NodeId, Realm};

use super::*;
use crate::context::backup_inventory::Inventory;
use crate::context::backup_inventory::Listed;

/// The first entry of the control group's log that was not inherited from the previous incarnation.
const LOST: u64 = 51;
const NOW: u64 = 100;

fn set(
    kind: BackupSetKind,
    created: u64,
    incarnation: u32,
    epoch: u64,
    control_index: u64,
) -> (BackupSetKind, ListedBackupSet) {
    let header = Header {
        kind,
        realm: Realm::default(),
        incarnation: Incarnation(incarnation),
        data_groups: 4,
        epoch,
        epoch_start: None,
        control_index,
        created: TimeMs(created),
        node: NodeId(1),
    };
    let manifest = SetManifest {
        splits: Vec::new(),
        shared: None,
        stale: Vec::new(),
        header,
        parts: Vec::new(),
    };
    let found = ListedBackupSet {
        name: header.name(),
        manifest: Some((manifest, [0; 32])),
        ..ListedBackupSet::default()
    };
    (kind, found)
}

fn unfinished(created: u64, node: u64, is_removed: bool) -> (BackupSetKind, ListedBackupSet) {
    let found = ListedBackupSet {
        name: format!("{created:015}-{node}"),
        is_removed,
        ..ListedBackupSet::default()
    };
    (Data, found)
}

pub(in crate::backup) fn genesis() -> GenesisRow {
    GenesisRow {
        recoveries: 0,
        realm: Realm::default(),
        incarnation: Incarnation(2),
        levels: 3,
        data_groups: 4,
        created: TimeMs(0),
        log_key: [0; 32],
        former: vec![control::PastIncarnation {
            last: LOST - 1,
            leaf: 7,
        }],
    }
}

/// Returns the kind and creation time of each prunable backup set.
fn pruned(
    found: &[(BackupSetKind, ListedBackupSet)],
    exported: u64,
    keep: usize,
) -> Option<Vec<(BackupSetKind, u64)>> {
    let pruned = prunable(found, &genesis(), exported, keep, TimeMs(NOW))?;
    let created = |name: &str| name.split('-').next().and_then(|time| time.parse().ok());
    let created = |name| created(name).expect("a time");
    Some(
        pruned
            .into_iter()
            .map(|(kind, name)| (kind, created(name)))
            .collect(),
    )
}

use BackupSetKind::{Data, Keys};

#[test]
fn the_newest_sets_are_kept_and_destroyed_key_trees_pruned() {
    let found = [
        set(Data, 50, 2, 7, 90),
        set(Data, 40, 2, 7, 80),
        set(Data, 30, 2, 6, 70),
        set(Keys, 51, 2, 7, 91),
        set(Keys, 41, 2, 7, 81),
        set(Keys, 31, 2, 6, 71),
        set(Keys, 11, 1, 9, 40),
    ];
    let old = [(Data, 30), (Keys, 31), (Keys, 11)];
    assert_eq!(pruned(&found, 7, 2).expect("some"), old);
    assert_eq!(pruned(&found, 7, 9).expect("some"), [(Keys, 31), (Keys, 11)]);
    let pruned = pruned(&found, 7, 1).expect("some");
    assert_eq!(
        pruned,
        [(Data, 40), (Data, 30), (Keys, 41), (Keys, 31), (Keys, 11)]
    );
}

#[test]
fn the_only_restorable_sets_are_kept_despite_newer_ones() {
    // The key trees of epoch 8 were written but not recorded, and the newest data needs keys that were never
    // saved.
    let found = [
        set(Data, 60, 2, 8, 95),
        set(Data, 40, 2, 7, 80),
        set(Data, 20, 1, 5, LOST),
        set(Keys, 55, 2, 8, 93),
        set(Keys, 41, 2, 7, 81),
    ];
    assert_eq!(pruned(&found, 7, 1).expect("some"), [(Data, 20)]);
    // Data from an earlier incarnation is restorable only as far as the current one inherited it.
    let earlier = [set(Data, 20, 1, 5, LOST), set(Keys, 41, 2, 7, 81)];
    assert_eq!(pruned(&earlier, 7, 1), None);
    let earlier = [set(Data, 20, 1, 5, LOST - 1), set(Keys, 41, 2, 7, 81)];
    assert_eq!(pruned(&earlier, 7, 1).expect("some"), []);
}

#[test]
fn a_fast_clock_does_not_make_a_set_the_newest() {
    let found = [
        set(Data, 70, 2, 7, 80),
        set(Data, 60, 2, 7, 90),
        set(Keys, 61, 2, 7, 91),
    ];
    assert_eq!(pruned(&found, 7, 1).expect("some"), [(Data, 70)]);
}

#[test]
fn nothing_is_pruned_without_a_restorable_backup() {
    let data = set(Data, 40, 2, 7, 80);
    let keys = set(Keys, 41, 2, 6, 81);
    assert_eq!(pruned(&[data.clone(), keys], 7, 1), None);
    assert_eq!(pruned(&[data], 7, 1), None);
    assert_eq!(pruned(&[set(Keys, 41, 2, 7, 81)], 7, 1), None);
}

#[test]
fn a_set_that_may_still_be_in_progress_is_kept() {
    let mut found = vec![set(Data, 40, 2, 7, 80), set(Keys, 41, 2, 7, 81)];
    found.extend([
        unfinished(30, 1, false),
        unfinished(30, 2, false),
        unfinished(45, 1, false),
        unfinished(46, 3, true),
        // The clock of node 4 was ahead and was then set back.
        unfinished(50, 4, false),
        unfinished(NOW + 1, 4, false),
    ]);
    found.extend(["archive", "old"].map(|name| {
        let directory = ListedBackupSet {
            name: name.to_owned(),
            ..ListedBackupSet::default()
        };
        (Data, directory)
    }));
    assert_eq!(pruned(&found, 7, 1).expect("some"), [(Data, 30), (Data, 46)]);
}

#[test]
fn a_removed_set_that_is_still_listed_is_not_removed_again() {
    let stale = unfinished(30, 1, false);
    let removed = BTreeSet::from([(Data, stale.1.name.clone())]);
    let found = vec![set(Data, 40, 2, 7, 80), set(Keys, 41, 2, 7, 81), stale];
    assert_eq!(pruned(&found, 7, 1).expect("some"), [(Data, 30)]);
    assert_eq!(pruned(&without(found, &removed), 7, 1).expect("some"), []);
}

#[test]
fn the_inventory_has_only_what_a_restore_could_use() {
    let found = |sets: &[(BackupSetKind, ListedBackupSet)]| {
        let of = |kind| Listed {
            sets: Vec::from_iter(sets.iter().filter(|set| set.0 == kind).map(|set| set.1.clone())),
            damage: eunoe_backup::Damage::default(),
        };
        let found = Inventory::of(&of(Data), &of(Keys), &genesis(), &[7]);
        (found.keys_epoch, found.data_saved.map(|time| time.0))
    };
    let data = set(Data, 40, 2, 7, 80);
    let keys = set(Keys, 41, 2, 7, 81);
    assert_eq!(found(std::slice::from_ref(&keys)), (Some(7), None));
    // The newer data needs keys that were never saved.
    assert_eq!(
        found(&[set(Data, 50, 2, 7, 90), data.clone(), keys]),
        (Some(7), Some(40))
    );
    for (incarnation, epoch, control_index) in [(2, 6, 81), (1, 7, 81)] {
        let destroyed = set(Keys, 41, incarnation, epoch, control_index);
        assert_eq!(found(&[data.clone(), destroyed]), (None, None));
    }
}
