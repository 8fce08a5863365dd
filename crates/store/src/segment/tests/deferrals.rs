//! Deferred syncs.

use super::*;

#[test]
fn deferred_appends_share_one_sync() {
    let storage = TestStorage::new(1 << 20);
    let log = storage.open();
    let (sender, completed) = sync_channel(16);
    let deferral = log.defer_syncs();
    let _overlapping = log.defer_syncs();
    for group in 1..=16 {
        let sender = sender.clone();
        log.append(
            GroupId(group),
            vec![record(0, 8)],
            Box::new(move |result| sender.send(result).unwrap()),
        );
        assert_eq!(read_all(&log, GroupId(group)), [record(0, 8)]);
        thread::yield_now();
    }
    assert_eq!(log.stats().syncs, 0);
    drop(deferral);
    completed.iter().take(16).for_each(Result::unwrap);
    assert_eq!(log.stats().syncs, 1);
}

/// openraft waits for a vote before it handles the request that would end the deferral.
#[test]
fn a_vote_is_not_deferred() {
    let storage = TestStorage::new(1 << 20);
    let log = storage.open();
    let _deferral = log.defer_syncs();
    log.append(A, vec![record(0, 8)], Box::new(drop));
    call(|done| log.save_vote(B, Bytes::from_static(b"vote"), done)).unwrap();
    assert_eq!((log.stats().syncs, log.stats().records), (1, 1));
}
