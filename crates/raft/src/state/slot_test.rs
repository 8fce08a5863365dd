//! Tests of forced compaction on RocksDB: which table files it rewrites, and what remains in them.

use std::collections::BTreeSet;
use std::fs;

use eunoe_store::{RocksOptions, RocksStates};
use tempfile::TempDir;

use super::*;

const GROUP: GroupId = GroupId(1);
/// The table of attachment chunks.
const CHUNKS: u8 = 0x1c;

fn open(dir: &TempDir, group: GroupId) -> Slot<RocksStates> {
    let states = RocksStates::new(dir.path(), &RocksOptions::default()).unwrap();
    Slot::open(group, Arc::new(states)).unwrap()
}

fn write(slot: &Slot<RocksStates>, shard: u8, value: Option<&[u8]>) {
    let changes = Changes::from([(vec![CHUNKS, shard, 0, 0], value.map(<[u8]>::to_vec))]);
    slot.commit(&mut |_| Ok((changes.clone(), vec![1]))).unwrap();
}

/// Rewrites the state as a node does, and returns whether that was a full rewrite.
fn purge(slot: &Slot<RocksStates>) -> bool {
    let obsolete = slot.start_rewrite();
    for (mut from, to) in obsolete.ranges(ShardRange::ALL, 1) {
        // One file at a time.
        while from < to {
            from = slot.rewrite(&from, &to, 1).unwrap();
        }
    }
    slot.finish_rewrite();
    let started = Instant::now();
    while !slot.non_live_files().unwrap().is_empty() {
        assert!(started.elapsed() < POLL_TIMEOUT, "obsolete files are deleted");
        std::thread::sleep(POLL_INTERVAL);
    }
    obsolete.is_all()
}

fn files(dir: &TempDir) -> BTreeSet<PathBuf> {
    let entries = fs::read_dir(dir.path().join("group-1/state")).unwrap();
    entries.map(|entry| entry.unwrap().path()).collect()
}

fn table_files(dir: &TempDir) -> BTreeSet<PathBuf> {
    let mut files = files(dir);
    files.retain(|path| path.extension().is_some_and(|extension| extension == "sst"));
    files
}

fn is_on_disk(dir: &TempDir, value: &[u8]) -> bool {
    files(dir).iter().any(|path| {
        // RocksDB may delete an empty write-ahead log meanwhile.
        let bytes = fs::read(path).unwrap_or_default();
        bytes
            .windows(value.len())
            .any(|window| window[0] == value[0] && window == value)
    })
}

/// Stores `value` in a table file, and deletes its row.
fn leave_obsolete(slot: &Slot<RocksStates>, value: &[u8]) {
    write(slot, 1, Some(value));
    purge(slot);
    write(slot, 1, None);
}

#[test]
fn files_of_untouched_ranges_are_not_rewritten() {
    let dir = TempDir::new().unwrap();
    let slot = open(&dir, GROUP);
    write(&slot, 1, Some(b"deleted value"));
    write(&slot, 2, Some(b"replaced value"));
    // More than fits in one table file.
    let filler = vec![0; 1 << 20];
    (10..54).for_each(|shard| write(&slot, shard, Some(&filler)));
    assert!(purge(&slot));
    let before = table_files(&dir);
    assert!(is_on_disk(&dir, b"deleted value") && is_on_disk(&dir, b"replaced value"));

    write(&slot, 1, None);
    write(&slot, 2, Some(b"current value"));
    assert!(!purge(&slot));
    assert!(!is_on_disk(&dir, b"deleted value") && !is_on_disk(&dir, b"replaced value"));
    assert!(is_on_disk(&dir, b"current value"));
    let after = table_files(&dir);
    assert!(!after.is_disjoint(&before), "the last file is kept");

    assert!(!purge(&slot));
    assert_eq!(table_files(&dir), after, "nothing is obsolete");
}

#[test]
fn an_unfinished_rewrite_is_repeated() {
    let dir = TempDir::new().unwrap();
    let slot = open(&dir, GROUP);
    leave_obsolete(&slot, b"deleted value");
    drop(slot.start_rewrite());
    assert!(!purge(&slot));
    assert!(!is_on_disk(&dir, b"deleted value"));
}

#[test]
fn a_change_during_a_rewrite_is_left_for_the_next() {
    let dir = TempDir::new().unwrap();
    let slot = open(&dir, GROUP);
    write(&slot, 1, Some(b"deleted value"));
    purge(&slot);
    drop(slot.start_rewrite());
    write(&slot, 1, None);
    slot.finish_rewrite();
    assert!(!purge(&slot));
    assert!(!is_on_disk(&dir, b"deleted value"));
}

#[test]
fn the_first_rewrite_after_a_restart_is_full() {
    let dir = TempDir::new().unwrap();
    leave_obsolete(&open(&dir, GROUP), b"deleted value");
    assert!(is_on_disk(&dir, b"deleted value"));
    let slot = open(&dir, GROUP);
    assert!(purge(&slot));
    assert!(!is_on_disk(&dir, b"deleted value"));
    assert!(!purge(&slot));
}

#[test]
fn the_first_rewrite_after_a_snapshot_install_is_full() {
    let sender_dir = TempDir::new().unwrap();
    let dir = TempDir::new().unwrap();
    let sender = open(&sender_dir, GROUP);
    let slot = open(&dir, GROUP);
    leave_obsolete(&sender, b"deleted value");
    let received = dir.path().join("received");
    sender.checkpoint(&received).unwrap();
    purge(&slot);
    // A rewrite that started before the install does not cover the new files.
    drop(slot.start_rewrite());
    slot.replace(&received).unwrap();
    slot.finish_rewrite();
    assert!(is_on_disk(&dir, b"deleted value"));
    assert!(purge(&slot));
    assert!(!is_on_disk(&dir, b"deleted value"));
    assert!(!purge(&slot));
}

#[test]
fn the_control_group_is_always_rewritten_in_full() {
    let dir = TempDir::new().unwrap();
    let slot = open(&dir, GroupId::CONTROL);
    assert!(purge(&slot));
    assert!(purge(&slot));
}

#[test]
fn a_split_halves_the_row_cache() {
    use eunoe_core::data::{self, DataMachine, Operation, SplitStep};
    use eunoe_core::{Machine as _, Txn};

    let dir = TempDir::new().unwrap();
    let slot = open(&dir, GROUP).with_cached_rows(1_000, 4);
    let child = GroupId(5);
    let shards = ShardRange::new(0, 63).unwrap();
    let freeze = data::encode_operation(&Operation::Split(SplitStep::Freeze { child, shards }));
    let mut sizes = Vec::new();
    slot.with_view(&mut |view| {
        let mut txn = Txn::new(view);
        let command = data::encode_command([&freeze[..]].into_iter());
        sizes.push(slot.cache_size(&txn).unwrap());
        DataMachine
            .apply(&mut txn, eunoe_types::LogPosition::default(), &command)
            .unwrap();
        sizes.push(slot.cache_size(&txn).unwrap());
    })
    .unwrap();
    assert_eq!(sizes, [250, 125]);
}
