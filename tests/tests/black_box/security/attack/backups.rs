//! Checks what an attacker reads who has kept every file that the backup destination ever had.

use std::fs;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::{Copies, assert_tally, attack, is_read};
use crate::erasure::{SHORT_LEASE, TENANT, create_chat, erase, subject, until_destroyed};
use crate::restore::archive::segments;
use crate::restore::scheduled_to;

/// Links each finished file, so that it outlasts its pruning. A file may vanish at any time.
fn keep_files(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).into_iter().flatten().flatten() {
        let kept = to.join(entry.file_name());
        if entry.path().is_dir() {
            fs::create_dir_all(&kept).unwrap();
            keep_files(&entry.path(), &kept);
        } else if !entry.file_name().to_string_lossy().contains('#') {
            let _kept_before_or_gone = fs::hard_link(entry.path(), kept);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_file_that_was_ever_uploaded_opens_a_destroyed_person() {
    let temp_dir = tempfile::tempdir().unwrap();
    let destination = temp_dir.path().to_owned();
    // It takes the place of a node's directory.
    let uploads = Copies {
        temp_dir: tempfile::tempdir().unwrap(),
        nodes: vec![0],
    };
    let mut cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        tables: scheduled_to(&destination.join("sets"), 2),
        ..Setup::default()
    })
    .await;
    let (stop, stopped) = mpsc::channel::<()>();
    let kept = uploads.file("0");
    let keeper = std::thread::spawn(move || {
        while stopped.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout) {
            keep_files(&destination, &kept);
        }
        keep_files(&destination, &kept);
    });

    let client = cluster.client(TENANT).await;
    create_chat(&client, "anna").await;
    create_chat(&client, "bert").await;
    let now = jiff::Timestamp::now().as_millisecond();
    until_true("a scheduled set has both, and a segment is kept", async || {
        let operate = async |words: &[&str]| {
            cluster
                .cli(&[&["cluster", "--role", "operator"], words].concat())
                .await
                .remove(0)
        };
        let saved = operate(&["backups"]).await["survival"]["data_saved_ms"].as_i64();
        operate(&["revoke", "--token-subject", "agent/tom"]).await;
        saved > Some(now) && !segments(&uploads.file("0")).is_empty()
    })
    .await;
    let before = Copies::of(&mut cluster).await;
    let client = cluster.client(TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_destroyed(&client, &erasure.id).await;
    cluster.stop().await;
    drop(stop);
    keeper.join().unwrap();

    let after = Copies::of_stopped(&cluster, cluster.nodes());
    let report = attack(&[&uploads], &Vec::from_iter(after.vaults()), &[]);
    assert!(report.evidence.log_entries > 0, "no segment was read");
    assert_tally(&report, "erased", 1, false);
    assert!(is_read(&report, "bert") && !is_read(&report, "anna"));
    let control = attack(&[&uploads], &Vec::from_iter(before.vaults()), &[]);
    assert!(is_read(&control, "bert") && is_read(&control, "anna"));
}
