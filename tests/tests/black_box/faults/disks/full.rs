//! A full disk, and a disk on which a sync fails: the node stops immediately, logs the cause, and can restart
//! once there is space.

use eunoe_tests::wait::until_true;

use super::{Failing, NODE, exit_code, last_words};

/// Triggers snapshots early, because they need space.
const LIMITS: &str = "snapshot_log_bytes = 1048576";
/// Initial free space: enough for some tables, but not for a log segment.
const FREE_BYTES: u64 = 1 << 20;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_whose_disk_is_full_stops_and_catches_up_when_there_is_space() {
    let mut on = Failing::begin(LIMITS).await;
    on.advance().await;
    on.disk.leave_free(FREE_BYTES);
    assert_eq!(exit_code(&mut on.child).await, Some(1));
    let said = last_words(&on.cluster, NODE);
    // The message must name the cause even if RocksDB does not pass on the OS error.
    let place = format!("the disk of {}", on.cluster.data_dir(NODE).display());
    assert!(
        said.contains(&place) && said.contains("is full") && said.contains("free up space"),
        "{said}"
    );
    on.advance().await;

    on.disk.make_space();
    on.recover().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_stops_at_the_first_sync_that_fails_and_acknowledges_nothing_after_it() {
    let mut on = Failing::begin("").await;
    a_sync_fails(&mut on).await;

    // The power failure loses the data of the failed sync. If it had been acknowledged, it would be reported
    // as missing.
    on.disk.lose_unsynced();
    on.recover().await;
}

/// After a failed sync, the OS treats the unwritten data as written and still returns it to readers.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn what_a_failed_sync_was_for_is_durable_before_the_node_builds_on_it() {
    let mut on = Failing::begin("").await;
    a_sync_fails(&mut on).await;
    on.cluster.restart(&[NODE]).await;
    on.advance().await;
    on.cluster.kill(NODE).await;
    on.disk.lose_unsynced();
    on.recover().await;
}

async fn a_sync_fails(on: &mut Failing) {
    on.advance().await;
    // Fail one sync at a time, so that the next one reports success. The first failure may hit a file that is
    // not in use yet.
    until_true("a node stops when a sync fails", async || {
        on.disk.fail_syncs(1);
        !on.process.is_alive()
    })
    .await;
    on.disk.fail_syncs(0);
    assert_eq!(exit_code(&mut on.child).await, Some(1));
    let said = last_words(&on.cluster, NODE);
    assert!(says_why(&said, "Input/output error"), "{said}");
    on.advance().await;
}

/// Whether the log line gives the cause. A failed Raft log write reports the OS error, but RocksDB's
/// background work reports it only in RocksDB's own log.
fn says_why(last_words: &str, reason: &str) -> bool {
    last_words.contains(reason) || last_words.contains("a flush or compaction of the state of group")
}
