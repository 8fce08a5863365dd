//! Tests of the ledger's buffer.

use super::*;

fn key(owner: u32, hour: u64) -> Key {
    let mut kid = Kid([0; 16]);
    kid.0[..4].copy_from_slice(&owner.to_be_bytes());
    let visit = Visit {
        tenant_id: TenantId::new("acme").unwrap(),
        reader: ReaderId {
            tenant: Kid([1; 16]),
            role: Role::Platform,
            person: None,
        },
        country: None,
        object: Object::Attributes,
        purpose: "support".into(),
    };
    Key {
        visit: Arc::new(visit),
        owner: kid,
        hour,
    }
}

fn flush(ledger: &Ledger, succeeds: bool, hour: u64) -> Vec<Tally> {
    let taken = ledger.take();
    let tallies = taken.iter().map(|(_, tally)| tally.clone()).collect();
    ledger.finish(
        taken.into_iter().map(|it| (it, succeeds)).collect(),
        succeeds,
        hour,
    );
    tallies
}

#[test]
fn reads_survive_a_failed_flush_and_one_that_they_overlap() {
    let ledger = Ledger::new(BootId::default(), 2);
    ledger.note(key(1, 0), TimeMs(5), &[]);
    flush(&ledger, false, 0);
    assert!(!ledger.is_stored(&key(1, 0)));
    let taken = ledger.take();
    ledger.note(key(1, 0), TimeMs(9), &[]);
    ledger.finish(taken.into_iter().map(|it| (it, true)).collect(), true, 1);
    let [tally] = &flush(&ledger, true, 1)[..] else {
        panic!("one entry is left");
    };
    assert_eq!((tally.reads, tally.first, tally.last), (2, TimeMs(5), TimeMs(9)));
    assert_eq!(ledger.pending(), 0);
}

#[test]
fn nothing_counts_as_stored_from_the_oldest_entry_without_a_record() {
    let ledger = Ledger::new(BootId::default(), 2);
    let now = TimeMs(100);
    ledger.note(key(1, 0), TimeMs(5), &[]);
    let taken = ledger.take();
    ledger.note(key(2, 0), TimeMs(9), &[]);
    assert_eq!(ledger.stored_until(now), TimeMs(5));
    ledger.finish(taken.into_iter().map(|it| (it, true)).collect(), true, 0);
    assert_eq!(ledger.stored_until(now), TimeMs(9));
    flush(&ledger, false, 0);
    assert_eq!(ledger.stored_until(now), TimeMs(9));
    flush(&ledger, true, 0);
    assert_eq!(ledger.stored_until(now), now);
}

#[test]
fn a_forgotten_entry_starts_a_record_of_its_own() {
    let ledger = Ledger::new(BootId::default(), 2);
    ledger.note(key(1, 0), TimeMs(5), &[]);
    let first = flush(&ledger, true, 1).remove(0);
    ledger.note(key(1, 0), TimeMs(6), &[]);
    let second = flush(&ledger, true, 1).remove(0);
    assert_eq!(second.reads, 1);
    assert_ne!(first.suffix, second.suffix);
}

/// Returns the reads of each entry that a flush writes, and whether it is open.
fn written(ledger: &Ledger, hour: u64) -> Vec<(u64, bool)> {
    ledger.close_ended(hour);
    flush(ledger, true, hour)
        .iter()
        .map(|it| (it.reads, it.is_open))
        .collect()
}

#[test]
fn a_subscription_is_written_at_its_first_read_and_after_the_hour() {
    let ledger = Ledger::new(BootId::default(), 2);
    ledger.note_delivery(key(1, 0), TimeMs(5), &[]);
    flush(&ledger, false, 0);
    assert_eq!(written(&ledger, 0), [(1, true)]);
    ledger.note_delivery(key(1, 0), TimeMs(6), &[]);
    ledger.note(key(1, 0), TimeMs(7), &[]);
    assert_eq!(written(&ledger, 0), []);
    // The clock went back, so the record does not cover this read.
    ledger.note_delivery(key(1, 0), TimeMs(4), &[]);
    assert_eq!(written(&ledger, 0), [(4, true)]);
    assert_eq!(flush(&ledger, true, 1).len(), 0, "the sweep keeps an open entry");
    assert_eq!(written(&ledger, 1), [(4, false)]);
}

#[test]
fn a_read_after_the_close_opens_the_entry_again() {
    let ledger = Ledger::new(BootId::default(), 2);
    ledger.note_delivery(key(1, 0), TimeMs(5), &[]);
    assert!(!ledger.close_some());
    assert_eq!(written(&ledger, 0), [(1, false)]);
    ledger.note_delivery(key(1, 0), TimeMs(6), &[]);
    assert_eq!(written(&ledger, 0), [(2, true)]);
}

#[test]
fn beyond_the_limit_of_open_entries_every_read_is_written() {
    let ledger = Ledger::new(BootId::default(), 2);
    for expected in [&[(1, true), (1, true), (1, false)][..], &[(2, false)]] {
        (0..3).for_each(|owner| ledger.note_delivery(key(owner, 0), TimeMs(5), &[]));
        assert_eq!(written(&ledger, 0), expected);
    }
}

#[test]
fn the_buffer_is_full_until_its_entries_are_stored() {
    let ledger = Ledger::new(BootId::default(), 2);
    (0..65_536).for_each(|owner| ledger.note(key(owner, 0), TimeMs(1), &[]));
    flush(&ledger, false, 0);
    assert!(ledger.is_full());
    assert_eq!(flush(&ledger, true, 0).len(), 65_536);
    assert!(!ledger.is_full());
}
