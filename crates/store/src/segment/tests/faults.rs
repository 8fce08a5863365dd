//! Write errors from the operating system: the log reports them and stops.

use std::collections::BTreeMap;

use super::*;

/// Creates a log whose first segment is a device on which writes or syncs fail.
fn log_on(device: &str) -> (TestStorage, SegmentLog) {
    let storage = TestStorage::new(4096);
    disk::create_dir(&storage.dir()).unwrap();
    let lock = DirLock::take(&storage.dir()).unwrap();
    let file = fs::OpenOptions::new()
        .read(true)
        .write(true)
        .open(device)
        .unwrap();
    let open = OpenSegment {
        file: Arc::new(file),
        bytes: 4096,
    };
    let state = State {
        segments: BTreeMap::from([(1, open.clone())]),
        ..State::default()
    };
    let tail = Tail {
        open,
        segment: 1,
        offset: 69,
        sequence: 2,
    };
    let log = SegmentLog::start(storage.dir(), lock, state, tail, &storage.options).unwrap();
    (storage, log)
}

fn assert_log_stops(device: &str) {
    let (_storage, log) = log_on(device);
    call(|done| log.append(A, vec![record(1, 10)], done)).unwrap_err();
    assert!(log.failure().is_some());
    call(|done| log.append(B, vec![record(1, 10)], done)).unwrap_err();
    call(|done| log.save_vote(B, Bytes::from_static(b"vote"), done)).unwrap_err();
    call(|done| log.purge(A, 1, Bytes::from_static(b"id"), done)).unwrap_err();
    assert_eq!(log.stats().records, 0, "nothing counts as written");
}

#[test]
fn a_write_that_fails_stops_the_log() {
    assert_log_stops("/dev/full");
}

#[test]
fn a_sync_that_fails_stops_the_log() {
    assert_log_stops("/dev/null");
}

/// Returns the draft path of the third segment, which is prepared as soon as the second is activated.
fn third_draft(storage: &TestStorage) -> PathBuf {
    file::path(&storage.dir(), 3).with_extension("next")
}

/// Writes two segments, so that the next record needs the third.
fn write_two_segments(log: &SegmentLog) {
    append(log, A, 1..=1, 3000);
    append(log, A, 2..=2, 3000);
    assert_eq!(log.files(), (1, 2));
}

#[test]
fn a_full_disk_during_preallocation_does_not_stop_the_log() {
    let storage = TestStorage::new(4096);
    let log = storage.open();
    // The disk appears full for as long as this draft exists.
    std::os::unix::fs::symlink("/dev/full", third_draft(&storage)).unwrap();
    write_two_segments(&log);
    append(&log, A, 3..=3, 3000);
    assert_eq!(log.files(), (1, 3));
    assert_eq!(read_all(&log, A), [1, 2, 3].map(|index| record(index, 3000)));
}

#[test]
fn a_segment_that_can_never_be_prepared_stops_the_log() {
    let storage = TestStorage::new(4096);
    let log = storage.open();
    fs::create_dir(third_draft(&storage)).unwrap();
    write_two_segments(&log);
    call(|done| log.append(A, vec![record(3, 3000)], done)).unwrap_err();
    assert!(log.failure().is_some());
}

#[test]
fn a_record_that_changed_on_disk_is_not_returned() {
    let storage = TestStorage::new(64 << 10);
    let log = storage.open();
    append(&log, A, 1..=100, 100);
    let path = file::path(&storage.dir(), 1);
    let mut bytes = fs::read(&path).unwrap();
    bytes[200] ^= 1;
    fs::write(&path, &bytes).unwrap();
    log.read(A, 1, 3, usize::MAX).unwrap_err();
    assert_eq!(
        log.read(A, 100, 101, usize::MAX).unwrap(),
        [record(100, 100)],
        "the record is cached in memory"
    );
}

#[test]
fn a_second_process_is_locked_out() {
    let storage = TestStorage::new(4096);
    let log = storage.open();
    assert!(SegmentLog::open(&storage.dir(), &storage.options).is_err());
    drop(log);
    storage.open();
}
