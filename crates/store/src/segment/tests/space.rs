//! A log purge frees disk space, and no group can prevent another from freeing it.

use super::*;

const SEGMENT_BYTES: u64 = 4096;
/// Four segments of slack, the active segment, and a few awaiting removal.
const SEGMENTS_MAX: usize = 10;
const ROUNDS: u64 = 400;

/// Appends and purges about two hundred segments of records.
fn fill(log: &SegmentLog, group: GroupId, mut each: impl FnMut(u64)) {
    for round in 0..ROUNDS {
        append(log, group, round * 20 + 1..=round * 20 + 20, 80);
        purge(log, group, round * 20 + 18);
        each(round);
    }
}

#[test]
fn purged_segments_are_removed() {
    let storage = TestStorage::new(SEGMENT_BYTES);
    let log = storage.open();
    fill(&log, A, |_| ());
    assert!(log.stats().bytes > 100 * SEGMENT_BYTES);
    drop(log);
    assert!(segment_files(&storage.dir()) <= SEGMENTS_MAX);
    let log = storage.open();
    assert!(log.disk_bytes() <= SEGMENTS_MAX as u64 * SEGMENT_BYTES);
    assert_eq!(
        read_all(&log, A),
        [record(ROUNDS * 20 - 1, 80), record(ROUNDS * 20, 80)]
    );
}

#[test]
fn after_rotation_no_file_contains_purged_records() {
    let mut storage = TestStorage::new(64 << 10);
    let log = storage.open();
    append(&log, A, 1..=3, 100);
    append(&log, B, 9..=9, 100);
    purge(&log, A, 2);
    let (_, newest) = log.files();
    for _ in 0..2 {
        call(|done| log.rotate(done)).unwrap();
    }
    let (oldest, rotated) = log.files();
    assert!(
        oldest <= newest && newest < rotated,
        "live records pin the old file"
    );
    // The records that pin the old file are relocated or purged. No purged record is copied with them.
    purge(&log, A, 3);
    purge(&log, B, 9);
    while log.files().0 < rotated {
        thread::yield_now();
    }
    // The housekeeper may still be removing segments, so search a copy.
    storage.crash();
    let purged_data = record(1, 100).data;
    for segment in file::list(&storage.dir()).unwrap() {
        let bytes = fs::read(file::path(&storage.dir(), segment)).unwrap();
        assert!(
            !bytes
                .windows(purged_data.len())
                .any(|window| window == purged_data)
        );
    }
}

#[test]
fn a_group_that_never_purges_does_not_pin_other_segments() {
    let mut storage = TestStorage::new(SEGMENT_BYTES);
    let log = storage.open();
    append(&log, B, 1..=5, 200);
    call(|done| log.save_vote(B, Bytes::from_static(b"vote"), done)).unwrap();
    let lagging: Vec<LogRecord> = (1..=5).map(|index| record(index, 200)).collect();
    fill(&log, A, |_| assert_eq!(read_all(&log, B), lagging));
    assert!(log.disk_bytes() <= (SEGMENTS_MAX as u64 + 4) * SEGMENT_BYTES);
    storage.crash();
    drop(log);
    let log = storage.open();
    assert_eq!(read_all(&log, B), lagging, "the records are relocated, not lost");
    assert_eq!(log.group(B).vote.as_deref(), Some(&b"vote"[..]));
    call(|done| log.truncate_after(B, Some(3), done)).unwrap();
    append(&log, B, 4..=4, 7);
    purge(&log, B, 2);
    fill_after(&log, A);
    drop(log);
    assert!(segment_files(&storage.dir()) <= SEGMENTS_MAX);
    assert_eq!(read_all(&storage.open(), B), [record(3, 200), record(4, 7)]);
}

/// Continues appending and purging after [`fill`].
fn fill_after(log: &SegmentLog, group: GroupId) {
    for index in ROUNDS * 20 + 1..=ROUNDS * 20 + 500 {
        append(log, group, index..=index, 80);
        purge(log, group, index - 1);
    }
}

#[test]
fn compaction_has_bounded_write_amplification() {
    let written = |lags: bool| {
        let storage = TestStorage::new(SEGMENT_BYTES);
        let log = storage.open();
        append(&log, B, 1..=20, 150);
        if !lags {
            purge(&log, B, 20);
        }
        fill(&log, A, |_| ());
        (log.stats().bytes, log.stats().relocated)
    };
    let (lagging, relocated) = written(true);
    let (baseline, none) = written(false);
    assert_eq!(none, 0, "nothing is relocated while all groups purge");
    assert!(relocated > 20, "all records are relocated, more than once");
    assert!(
        lagging < baseline + baseline / 2,
        "{lagging} bytes instead of {baseline}"
    );
}

#[test]
fn the_group_that_pins_the_oldest_segment_is_reported() {
    let storage = TestStorage::new(1 << 16);
    let log = storage.open();
    append(&log, A, 1..=5, 100);
    append(&log, B, 1..=5, 100);
    assert_eq!(log.pinning_group(), None, "there is only one segment");
    append(&log, A, 6..=900, 100);
    assert_eq!(log.pinning_group(), Some(A));
    purge(&log, A, 800);
    assert_eq!(log.pinning_group(), Some(B));
    purge(&log, B, 5);
    assert_eq!(
        log.pinning_group(),
        Some(A),
        "group A pins the segment before the last"
    );
    purge(&log, A, 900);
    assert_eq!(log.pinning_group(), None);
}

/// The pause is an hour, so the test ends only if it is cut short.
#[test]
fn preparation_stops_pausing_once_the_segment_is_needed() {
    let storage = TestStorage::new(1 << 20);
    let log = storage.open();
    let shared = &log.handle.shared;
    assert!(shared.pause_preparation(std::time::Duration::ZERO));
    thread::scope(|scope| {
        let pause = scope.spawn(|| shared.pause_preparation(std::time::Duration::from_hours(1)));
        append(&log, A, 0..=0, 300 << 10);
        assert!(!pause.join().unwrap());
    });
}
