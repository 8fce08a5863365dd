//! Required behaviour of engines when the machine or the disk fails. Acknowledged writes survive, the
//! surviving writes form a prefix, I/O faults are reported, and nothing is acknowledged after a fault.

use bytes::Bytes;

use super::log::{A, B, LogHarness, append, completion, indexes, record, wait};
use super::state::{StateHarness, all_rows, put};
use crate::{LogEngine, StateEngine, StateFactory};

/// A broken disk must cause an error within this many writes.
const WRITES_MAX: u64 = 1000;

/// A log harness that can inject crashes and disk faults.
pub trait LogFaults: LogHarness {
    /// Crashes `log`, keeping an arbitrary part of the writes that were not durable, and reopens it on a
    /// working disk.
    fn crash(&mut self, log: Self::Log) -> Self::Log;

    /// Makes the disk fail, either immediately or after a few more writes.
    fn break_disk(&mut self, log: &Self::Log);
}

/// Checks every guarantee of [`LogEngine`] about crashes and I/O errors.
pub fn log_fault_suite<H: LogFaults>(harness: &mut H) {
    completed_writes_survive_a_crash(harness);
    a_failed_write_is_reported_and_stops_the_log(harness);
}

fn completed_writes_survive_a_crash<H: LogFaults>(harness: &mut H) {
    let mut log = harness.create();
    for round in 0..5 {
        let before = round * 10;
        append(&log, A, before + 1..=before + 10);
        append(&log, B, before + 1..=before + 3);
        wait(|done| log.truncate_after(B, Some(before), done));
        append(&log, B, before + 1..=before + 10);
        wait(|done| log.save_vote(A, Bytes::from(vec![round as u8]), done));
        wait(|done| log.purge(A, before + 5, Bytes::from_static(b"purged"), done));
        log = harness.crash(log);
        assert_eq!(
            indexes(&log, A),
            (before + 6..=before + 10).collect::<Vec<_>>(),
            "round {round}"
        );
        assert_eq!(
            indexes(&log, B),
            (1..=before + 10).collect::<Vec<_>>(),
            "round {round}"
        );
        assert_eq!(log.group(A).vote, Some(Bytes::from(vec![round as u8])));
        assert_eq!(
            log.group(A).purged,
            Some((before + 5, Bytes::from_static(b"purged")))
        );
    }
}

fn a_failed_write_is_reported_and_stops_the_log<H: LogFaults>(harness: &mut H) {
    let log = harness.create();
    append(&log, A, 1..=5);
    harness.break_disk(&log);
    let mut acknowledged = 5;
    let failed = loop {
        let next = acknowledged + 1;
        assert!(
            next < WRITES_MAX,
            "every write succeeds although the disk is broken"
        );
        let (done, receiver) = completion();
        log.append(A, vec![record(next, 100)], done);
        match receiver.recv().expect("the completion is called") {
            Ok(()) => acknowledged = next,
            Err(_) => break next,
        }
    };
    for next in failed + 1..failed + 4 {
        let (done, receiver) = completion();
        log.append(A, vec![record(next, 100)], done);
        receiver
            .recv()
            .expect("the completion is called")
            .expect_err("after a failure every write fails");
        let (done, receiver) = completion();
        log.save_vote(B, Bytes::from_static(b"late"), done);
        receiver
            .recv()
            .expect("the completion is called")
            .expect_err("after a failure the writes of every group fail");
    }
    let log = harness.crash(log);
    let held = indexes(&log, A);
    assert_eq!(
        held,
        (1..=held.len() as u64).collect::<Vec<_>>(),
        "the log is a prefix of the writes"
    );
    assert!(
        held.len() as u64 >= acknowledged,
        "the log contains every completed write"
    );
    append(&log, A, held.len() as u64 + 1..=held.len() as u64 + 1);
}

/// A state harness that can inject crashes and disk faults.
pub trait StateFaults: StateHarness {
    /// Crashes the factory and its engines, and restarts on a working disk.
    fn crash(
        &mut self,
        factory: Self::Factory,
        engines: Vec<<Self::Factory as StateFactory>::Engine>,
    ) -> Self::Factory;

    /// Makes all further flushes fail.
    fn break_disk(&mut self, factory: &Self::Factory);
}

/// Checks every guarantee of [`StateEngine`] about crashes and I/O errors.
pub fn state_fault_suite<H: StateFaults>(harness: &mut H) {
    a_crash_leaves_a_prefix_of_the_commits(harness);
    a_failed_flush_is_reported_and_stops_the_state(harness);
}

fn commit<E: StateEngine>(engine: &E, position: u64) {
    let row = format!("{position:04}");
    let applied = position.to_le_bytes();
    engine
        .commit(put(&[(&row, "x"), ("last", &row)]), &applied)
        .expect("it commits");
}

/// Checks that the rows match the applied position, and returns that position.
fn prefix<E: StateEngine>(engine: &E) -> u64 {
    let applied = engine.applied().expect("it reads").unwrap_or_else(|| vec![0; 8]);
    let applied = u64::from_le_bytes(applied.try_into().expect("the suite writes 8 bytes"));
    let mut expected: Vec<String> = (1..=applied).map(|row| format!("{row:04}=x")).collect();
    if applied > 0 {
        expected.push(format!("last={applied:04}"));
    }
    assert_eq!(
        all_rows(&engine.view()),
        expected,
        "the state does not match its applied position"
    );
    applied
}

fn a_crash_leaves_a_prefix_of_the_commits<H: StateFaults>(harness: &mut H) {
    let mut factory = harness.create();
    let mut at = 0;
    for _ in 0..3 {
        let engine = factory.open(super::state::A).expect("it opens");
        (at + 1..=at + 20).for_each(|position| commit(&engine, position));
        engine.flush().expect("it flushes");
        (at + 21..=at + 30).for_each(|position| commit(&engine, position));
        factory = harness.crash(factory, vec![engine]);
        let engine = factory.open(super::state::A).expect("it opens");
        let recovered = prefix(&engine);
        assert!(
            (at + 20..=at + 30).contains(&recovered),
            "position {recovered} after a flush at {}",
            at + 20
        );
        at = recovered;
    }
}

fn a_failed_flush_is_reported_and_stops_the_state<H: StateFaults>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(super::state::A).expect("it opens");
    commit(&engine, 1);
    engine.flush().expect("it flushes");
    commit(&engine, 2);
    harness.break_disk(&factory);
    assert!(engine.flush().is_err(), "the fault is reported");
    assert!(engine.flush().is_err(), "again");
    let refused = engine.commit(put(&[("later", "x")]), b"later");
    assert!(
        refused.is_err(),
        "a commit that cannot become durable is rejected"
    );
    let factory = harness.crash(factory, vec![engine]);
    let engine = factory.open(super::state::A).expect("it opens");
    assert!(prefix(&engine) >= 1);
}
