//! A full disk, and a disk on which a sync fails: the node stops immediately, logs the cause, and can restart
//! once there is space.

use eunoe_tests::wait::until_true;

use super::{FailingDiskFixture, NODE, exit_code, exit_log_line};

/// Triggers snapshots early, because they need space, and lets writes fill the disk.
const LIMITS: &str = "snapshot_log_bytes = 1048576\ndisk_reserve_bytes = 0";
/// Initial free space: enough for some tables, but not for a log segment.
const FREE_BYTES: u64 = 1 << 20;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_whose_disk_is_full_stops_and_catches_up_when_there_is_space() {
    let mut fixture = FailingDiskFixture::start(LIMITS).await;
    fixture.advance().await;
    fixture.disk.leave_free(FREE_BYTES);
    assert_eq!(exit_code(&mut fixture.child).await, Some(1));
    let logged = exit_log_line(&fixture.cluster, NODE);
    // The message must name the cause even if RocksDB does not pass on the OS error.
    let disk_name = format!("the disk of {}", fixture.cluster.data_dir(NODE).display());
    assert!(
        logged.contains(&disk_name) && logged.contains("is full") && logged.contains("free up space"),
        "{logged}"
    );
    fixture.advance().await;

    fixture.disk.make_space();
    fixture.recover().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn node_stops_at_the_first_failed_sync_and_acks_nothing_after_it() {
    let mut fixture = FailingDiskFixture::start("").await;
    fail_a_sync(&mut fixture).await;

    // The power failure loses the data of the failed sync. If it had been acknowledged, it would be reported
    // as missing.
    fixture.disk.lose_unsynced();
    fixture.recover().await;
}

/// After a failed sync, the OS treats the unwritten data as written and still returns it to readers.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn data_of_a_failed_sync_is_made_durable_before_it_is_relied_on() {
    let mut fixture = FailingDiskFixture::start("").await;
    fail_a_sync(&mut fixture).await;
    fixture.cluster.restart(&[NODE]).await;
    fixture.advance().await;
    fixture.cluster.kill(NODE).await;
    fixture.disk.lose_unsynced();
    fixture.recover().await;
}

async fn fail_a_sync(fixture: &mut FailingDiskFixture) {
    fixture.advance().await;
    // Fail one sync at a time, so that the next one reports success. The first failure may hit a file that is
    // not in use yet.
    until_true("a node stops when a sync fails", async || {
        fixture.disk.fail_syncs(1);
        !fixture.process.is_alive()
    })
    .await;
    fixture.disk.fail_syncs(0);
    assert_eq!(exit_code(&mut fixture.child).await, Some(1));
    let logged = exit_log_line(&fixture.cluster, NODE);
    assert!(gives_cause(&logged, "Input/output error"), "{logged}");
    fixture.advance().await;
}

/// Whether the log line gives the cause. A failed Raft log write reports the OS error, but RocksDB's
/// background work reports it only in RocksDB's own log.
fn gives_cause(logged: &str, reason: &str) -> bool {
    logged.contains(reason) || logged.contains("a flush or compaction of the state of group")
}
