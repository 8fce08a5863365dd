//! Tests of the spool's file.

use super::*;

fn event(action: &str) -> AuditEvent {
    AuditEvent {
        action: action.to_owned(),
        ..Default::default()
    }
}

fn actions(spool: &Spool) -> Vec<String> {
    spool.state().waiting.iter().map(|it| it.action.clone()).collect()
}

#[test]
fn a_crash_keeps_started_calls_and_the_batch_that_may_be_anchored() {
    let dir = tempfile::tempdir().unwrap();
    let (spool, has_lost) = Spool::open(dir.path().join("spool"));
    assert!(!has_lost);
    spool.sync().unwrap();
    for call in 1..=3 {
        spool.record(call, Change::Started(event("started")));
    }
    spool.record(1, Change::Ended(event("first")));
    spool.record(2, Change::Counted(true));
    let batch = spool.batch([1; 16]);
    spool.record(4, Change::Ended(event("later")));
    spool.sync().unwrap();

    let (spool, has_lost) = Spool::open(spool.path);
    assert!(has_lost && spool.batch([2; 16]) == batch);
    assert_eq!(actions(&spool), ["first", "later", "started"]);
    spool.finish_batch();
    spool.record(0, Change::Stopped(true));
    spool.sync().unwrap();

    let (spool, has_lost) = Spool::open(spool.path);
    assert!(!has_lost && spool.batch([2; 16]).0[..] == [2; 16]);
    assert_eq!(actions(&spool), ["later", "started"]);
    spool.sync().unwrap();
    assert!(Spool::open(spool.path).1);
}

#[test]
fn any_damage_or_truncation_is_reported_and_changes_no_event() {
    let dir = tempfile::tempdir().unwrap();
    let (spool, _) = Spool::open(dir.path().join("spool"));
    spool.record(1, Change::Ended(event("first")));
    spool.record(0, Change::Stopped(true));
    spool.sync().unwrap();
    let whole = fs::read(&spool.path).unwrap();
    for at in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[at] ^= 1;
        for bytes in [&flipped, &whole[..at]] {
            fs::write(&spool.path, bytes).unwrap();
            let (read, has_lost) = Spool::open(spool.path.clone());
            assert!(has_lost && actions(&read).iter().all(|it| it == "first"), "{at}");
        }
    }
}

#[test]
fn a_failed_write_loses_nothing_and_counted_calls_do_not_grow_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let (spool, _) = Spool::open(dir.path().join("missing/spool"));
    spool.record(1, Change::Ended(event("first")));
    assert!(spool.sync().is_err());
    fs::create_dir(dir.path().join("missing")).unwrap();
    for call in 0..20 {
        spool.record(call, Change::Started(event(&"x".repeat(APPENDED_MAX / 8))));
        spool.record(call, Change::Counted(true));
        spool.sync().unwrap();
        assert!(fs::read(&spool.path).unwrap().len() < APPENDED_MAX + 100);
    }
    assert_eq!(actions(&Spool::open(spool.path).0), ["first"]);
}

#[test]
fn large_events_are_split_into_batches_that_the_control_group_takes() {
    let dir = tempfile::tempdir().unwrap();
    let (spool, _) = Spool::open(dir.path().join("spool"));
    for _ in 0..10 {
        spool.record(0, Change::Ended(event(&"x".repeat(30_000))));
    }
    for (size, has_more) in [(4, true), (4, true), (2, false)] {
        assert_eq!(spool.batch([1; 16]).1.len(), size);
        assert_eq!(spool.finish_batch(), has_more);
    }
}

#[test]
fn the_recorded_trust_outlasts_a_rewrite_and_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (spool, _) = Spool::open(dir.path().join("spool"));
    let recorded = RecordedTrust {
        sha256: vec![1].into(),
        time_ms: 2,
    };
    spool.record(0, Change::Trust(recorded));
    spool.record(0, Change::Stopped(true));
    spool.sync().unwrap();
    let (spool, has_lost) = Spool::open(dir.path().join("spool"));
    assert!(!has_lost && spool.recorded_trust().is_some_and(|it| it.time_ms == 2));
}
