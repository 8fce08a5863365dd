//! Tests of what the options promise: a fixed rate of compactions, and scans that skip other conversations' files.

use std::fs;

use eunoe_core::{Changes, ScanRange, StateView as _, after_prefix};
use eunoe_types::GroupId;
use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::{RocksOptions, RocksState, RocksStates};
use crate::{StateEngine as _, StateFactory as _, disk};

const FILES: u8 = 7;
const CONVERSATIONS: u8 = 210;
const MESSAGES: u64 = 5;

fn prefix(conversation: u8) -> Vec<u8> {
    [&[0x14][..], &[conversation; 16]].concat()
}

fn message_key(conversation: u8, seq: u64) -> Vec<u8> {
    [prefix(conversation), seq.to_be_bytes().to_vec()].concat()
}

/// Returns a state whose files all overlap, although each conversation is in only one of them.
fn overlapping_files(states: &RocksStates) -> RocksState {
    let engine = states.open(GroupId(1)).unwrap();
    for file in 0..FILES {
        let conversations = (file..CONVERSATIONS).step_by(FILES.into());
        let keys = conversations.flat_map(|id| (1..=MESSAGES).map(move |seq| message_key(id, seq)));
        let changes = Changes::from_iter(keys.map(|key| (key, Some(vec![file; 200]))));
        engine.commit(changes, b"1").unwrap();
        engine.flush().unwrap();
    }
    engine
}

fn keys(engine: &RocksState, from: &[u8], to: &[u8], backward: bool) -> Vec<Vec<u8>> {
    let range = ScanRange {
        from,
        to,
        backward,
        rows_max: usize::MAX,
        bytes_max: usize::MAX,
    };
    let rows = engine.view().scan(&range).unwrap();
    rows.into_iter().map(|(key, _)| key).collect()
}

#[test]
fn a_scan_of_one_conversation_skips_the_files_of_others() {
    let dir = tempfile::tempdir().unwrap();
    let states = RocksStates::new(dir.path(), &RocksOptions::default()).unwrap();
    let engine = overlapping_files(&states);
    set_perf_stats(PerfStatsLevel::EnableCount);
    let some_rows = (message_key(100, 1), message_key(100, 50));
    let all_rows = (prefix(100), after_prefix(&prefix(100)));
    for (from, to) in [some_rows, all_rows] {
        let mut counters = PerfContext::default();
        counters.reset();
        let found = keys(&engine, &from, &to, false);
        let blocks =
            counters.metric(PerfMetric::BlockReadCount) + counters.metric(PerfMetric::BlockCacheHitCount);
        assert_eq!(found.len() as u64, MESSAGES);
        assert!((1..=5).contains(&blocks), "{blocks} blocks");
    }
}

#[test]
fn the_prefix_filters_hide_no_row_from_any_scan() {
    let dir = tempfile::tempdir().unwrap();
    let states = RocksStates::new(dir.path(), &RocksOptions::default()).unwrap();
    let engine = overlapping_files(&states);
    let unflushed = Changes::from([(message_key(101, MESSAGES + 1), Some(vec![1]))]);
    engine.commit(unflushed, b"2").unwrap();
    let all = keys(&engine, &[0x14], &[0x15], false);
    assert_eq!(all.len() as u64, u64::from(CONVERSATIONS) * MESSAGES + 1);
    let unused_prefix = [&[0x14][..], &[100; 15], &[0]].concat();
    let bounds = [
        vec![0x14, 100],
        unused_prefix,
        prefix(100),
        message_key(100, 2),
        message_key(100, 4),
        after_prefix(&prefix(100)),
        message_key(101, 0),
        message_key(101, 50),
        after_prefix(&prefix(101)),
        message_key(250, 1),
    ];
    for (number, from) in bounds.iter().enumerate() {
        for to in &bounds[number + 1..] {
            let mut expected = Vec::from_iter(all.iter().filter(|key| (from..to).contains(key)).cloned());
            assert_eq!(keys(&engine, from, to, false), expected);
            expected.reverse();
            assert_eq!(keys(&engine, from, to, true), expected);
        }
    }
}

/// RocksDB sets a database's `delayed_write_rate` to the rate that the shared limiter has when it is opened.
#[test]
fn the_rate_of_compactions_is_the_setting_also_after_a_pause() {
    let dir = tempfile::tempdir().unwrap();
    let options = RocksOptions {
        background_bytes_per_second: 40_000_000,
        ..RocksOptions::default()
    };
    let states = RocksStates::new(dir.path(), &options).unwrap();
    let first = overlapping_files(&states);
    // A limiter that tunes itself does so after 100 refills, at the next write.
    std::thread::sleep(std::time::Duration::from_millis(600));
    first.rewrite(&[0x14], &[0x15]).unwrap();
    let _second = states.open(GroupId(2)).unwrap();
    for group in ["group-1", "group-2"] {
        let files = disk::list(&dir.path().join(group).join("state")).unwrap();
        let written = files.iter().find(|it| disk::name(it).starts_with("OPTIONS"));
        let written = fs::read_to_string(written.unwrap()).unwrap();
        assert!(written.contains("delayed_write_rate=40000000\n"), "{group}");
    }
}
