//! A node returns with an earlier copy of its data directory.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};

use super::steps::list;
use crate::erasure::{
    SHORT_LEASE, TENANT, assert_erased, create_chat, erase, start, subject, until_full_grade,
};
use crate::restore::to_directory;

#[tokio::test(flavor = "multi_thread")]
async fn a_rolled_back_node_is_quarantined_until_it_is_removed() {
    let mut cluster = start(SHORT_LEASE).await;
    let client = cluster.client_of(1, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let (dir, copy) = (cluster.node_dir(3), tempfile::tempdir().unwrap());
    cluster.terminate(3).await;
    copy_dir(&dir, copy.path());
    cluster.restart(&[3]).await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    cluster.terminate(3).await;
    fs::remove_dir_all(&dir).unwrap();
    copy_dir(copy.path(), &dir);
    assert!(!list(&dir.join("vault")).is_empty());

    for starts in 1..=2 {
        let (mut child, _) = cluster.start_as_child(3).await;
        let exited = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
        let log = cluster.log(3);
        assert_eq!(exited.expect(&log).unwrap().code(), Some(4), "{log}");
        assert_eq!(
            log.matches("the node stops: node 3 is quarantined").count(),
            starts
        );
        assert_eq!(list(&dir.join("vault")), []);
    }
    assert!(dir.join("removed").exists(), "0.2.0 would start");
    let (is_sound, findings) = cluster.fsck(3).await;
    assert!(!is_sound && findings.contains("is quarantined"), "{findings}");
    assert_erased(&client, &anna).await;

    let until_counted = async |count: u32| {
        let metric = format!("\neunoe_nodes_quarantined {count}");
        for node in [1, 2] {
            until_true(&metric, async || cluster.metrics(node).await.contains(&metric)).await;
        }
    };
    until_counted(1).await;
    let status = cluster.cli(&["cluster", "status", "--role", "operator"]).await;
    assert_eq!(status[0]["nodes"][2]["quarantined"], true);
    let findings = cluster.operator_of(2).await.cluster().check().await.unwrap();
    let findings = String::from_iter(findings.into_iter().map(|it| it.message + &it.fix));
    for text in [
        "Node 3 is quarantined",
        "remove 3 --lost",
        "one more voter would stop the cluster",
    ] {
        assert!(findings.contains(text), "{findings}");
    }
    cluster
        .cli(&["cluster", "remove", "3", "--lost", "--role", "operator"])
        .await;
    until_counted(0).await;
}

/// Erases a person in a cluster of one node, and after `meanwhile` starts that on its disk from before.
pub(crate) async fn undo_an_erasure(cluster: &mut Cluster, meanwhile: impl AsyncFnOnce(&Cluster, &str)) {
    let client = cluster.client(TENANT).await;
    create_chat(&client, "undone").await;
    let (dir, copy) = (cluster.node_dir(1), tempfile::tempdir().unwrap());
    cluster.terminate(1).await;
    copy_dir(&dir, copy.path());
    cluster.restart(&[1]).await;
    let erasure = erase(&client, subject("undone", true)).await;
    until_full_grade(&client, &erasure.id).await;
    meanwhile(cluster, &erasure.id).await;
    cluster.terminate(1).await;
    fs::remove_dir_all(&dir).unwrap();
    copy_dir(copy.path(), &dir);
    cluster.restart_without_waiting(&[1]).await;
}

/// Waits until the doctor fails with this text.
pub(crate) async fn until_doctor_fails(cluster: &Cluster, text: &str) {
    until_true(text, async || {
        let doctor = cluster.eunoe(&["doctor"]).output().await.unwrap();
        !doctor.status.success() && String::from_utf8_lossy(&doctor.stdout).contains(text)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_behind_its_backup_destination_stays_sealed() {
    let destination = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        tables: to_directory(destination.path()),
        ..Setup::default()
    })
    .await;
    undo_an_erasure(&mut cluster, async |_, _| {}).await;
    until_doctor_fails(&cluster, "its backup destination has a later epoch").await;
    assert_eq!(cluster.status_of(1).await.nodes[0].unsealed, Some(false));

    // The operator accepts the rollback.
    fs::remove_dir_all(destination.path()).unwrap();
    fs::create_dir(destination.path()).unwrap();
    until_true("the node serves", async || cluster.readiness(1).await.0).await;
}
