//! A torn last batch is discarded. Any other corruption is reported as damage and never shortens the log.

use super::*;
use crate::fsck::{self, Condition};
use crate::segment::recovery::{DamageAt, RecoveredLog};

const BATCHES: u64 = 4;
const LAST: usize = BATCHES as usize - 1;
const SECTOR_BYTES: usize = 512;

/// Returns the bytes of a segment with several batches of three records, and the end offset of each batch.
fn segment() -> (Vec<u8>, Vec<usize>) {
    let storage = TestStorage::new(6 << 10);
    let log = storage.open();
    let mut ends = Vec::new();
    for batch in 0..BATCHES {
        append(&log, A, batch * 3 + 1..=batch * 3 + 3, 350);
        ends.push(recovery::recover(&storage.dir()).unwrap().end as usize);
    }
    (fs::read(file::path(&storage.dir(), 1)).unwrap(), ends)
}

fn read(bytes: &[u8]) -> Result<RecoveredLog, DamageAt> {
    let mut recovered = RecoveredLog::default();
    recovered.read_segment(1, bytes, true).map(|()| recovered)
}

fn assert_torn(bytes: &[u8], what: &str) {
    let recovered = read(bytes).unwrap_or_else(|DamageAt { damage, .. }| panic!("{what}: {damage}"));
    assert!(recovered.torn, "{what}");
    assert_eq!(recovered.records, (BATCHES - 1) * 3, "{what}");
}

#[test]
fn a_last_batch_cut_at_any_byte_is_dropped_entirely() {
    let (bytes, ends) = segment();
    for cut in ends[LAST - 1] + 1..ends[LAST] {
        let mut torn = bytes.clone();
        torn[cut..].fill(0);
        if torn != bytes {
            assert_torn(&torn, &format!("cut at byte {cut}"));
        }
    }
    assert_eq!(read(&bytes).unwrap().records, BATCHES * 3);
}

#[test]
fn a_last_batch_with_missing_sectors_is_dropped_entirely() {
    let (bytes, ends) = segment();
    let sectors = ends[LAST - 1].div_ceil(SECTOR_BYTES)..ends[LAST] / SECTOR_BYTES + 1;
    assert!(sectors.len() >= 2);
    for lost in 1..1u32 << sectors.len() {
        let mut torn = bytes.clone();
        let is_lost = |(bit, _): &(usize, usize)| lost >> bit & 1 == 1;
        for (_, sector) in sectors.clone().enumerate().filter(is_lost) {
            torn[sector * SECTOR_BYTES..][..SECTOR_BYTES].fill(0);
        }
        assert_torn(&torn, &format!("sectors {lost:b} lost"));
    }
}

#[test]
fn a_flipped_bit_before_the_last_batch_is_damage() {
    let (bytes, ends) = segment();
    for at in 0..ends[LAST - 1] {
        let mut flipped = bytes.clone();
        flipped[at] ^= 0x04;
        assert!(read(&flipped).is_err(), "byte {at} of {:?}", ends);
    }
    for at in ends[LAST - 1]..ends[LAST] {
        let mut flipped = bytes.clone();
        flipped[at] ^= 0x04;
        assert_torn(&flipped, &format!("byte {at} flipped"));
    }
}

#[test]
fn a_torn_log_continues_after_the_last_intact_batch() {
    let mut storage = TestStorage::new(16 << 10);
    let log = storage.open();
    append(&log, A, 1..=3, 400);
    let intact_end = recovery::recover(&storage.dir()).unwrap().end as usize;
    append(&log, A, 4..=6, 400);
    storage.crash();
    let path = file::path(&storage.dir(), 1);
    let mut bytes = fs::read(&path).unwrap();
    bytes[intact_end + 600..].fill(0);
    fs::write(&path, &bytes).unwrap();
    let conditions = |storage: &TestStorage| -> Vec<Condition> {
        let found = fsck::check_log(&storage.dir()).unwrap();
        found.iter().map(|finding| finding.condition).collect()
    };
    assert_eq!(conditions(&storage), [Condition::Repairable]);
    let log = storage.open();
    assert_eq!(log.group(A).last, Some(3));
    append(&log, A, 4..=4, 10);
    drop(log);
    assert_eq!(conditions(&storage), [Condition::Sound]);
    assert_eq!(
        read_all(&storage.open(), A).last(),
        Some(&record(4, 10)),
        "discarded records never reappear"
    );
}

/// Creates and closes a log of several segments.
fn segments() -> TestStorage {
    let storage = TestStorage::new(1024);
    let log = storage.open();
    for index in 1..=30 {
        append(&log, A, index..=index, 100);
    }
    drop(log);
    assert!(segment_files(&storage.dir()) >= 4);
    storage
}

fn assert_damaged(storage: &TestStorage) {
    assert!(SegmentLog::open(&storage.dir(), &storage.options).is_err());
    let found = fsck::check_log(&storage.dir()).unwrap();
    assert!(
        found
            .iter()
            .any(|finding| finding.condition == Condition::Damaged)
    );
}

#[test]
fn a_missing_segment_is_damage() {
    for segment in [1, 2] {
        let storage = segments();
        fs::remove_file(file::path(&storage.dir(), segment)).unwrap();
        assert_damaged(&storage);
    }
}

#[test]
fn a_segment_copied_over_another_is_damage() {
    let storage = segments();
    fs::copy(file::path(&storage.dir(), 1), file::path(&storage.dir(), 2)).unwrap();
    assert_damaged(&storage);
}

#[test]
fn a_torn_batch_before_the_last_segment_is_damage() {
    let storage = segments();
    let path = file::path(&storage.dir(), 2);
    let mut bytes = fs::read(&path).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    bytes[end - 50..].fill(0);
    fs::write(&path, &bytes).unwrap();
    assert_damaged(&storage);
}
