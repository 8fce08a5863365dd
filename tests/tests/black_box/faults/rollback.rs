//! A node returns with an earlier copy of its data directory.

use std::fs;
use std::path::Path;

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};

use super::partition::short_timeout_client;
use super::steps::list;
use crate::erasure::{
    SHORT_LEASE, TENANT, assert_erased, create_chat, erase, start, subject, until_full_grade, wait_for,
};
use crate::replicas::operate;
use crate::restore::to_directory;
use crate::restore::world::{HandOverProcess, NewNode};

#[tokio::test(flavor = "multi_thread")]
async fn a_rolled_back_node_is_quarantined_until_it_is_removed() {
    let mut cluster = start(SHORT_LEASE).await;
    let client = cluster.client_of(1, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let dir = cluster.node_dir(3);
    let copy = tempfile::tempdir().unwrap();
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
    assert!(dir.join("removed").exists());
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
    let dir = cluster.node_dir(1);
    let copy = tempfile::tempdir().unwrap();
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

const BACKUP: &[&str] = &["cluster", "backup", "--role", "operator"];
const BEHIND: &str = "its backup destination has an epoch that the cluster lacks";

async fn with_backup(destination: &Path) -> Cluster {
    fs::create_dir_all(destination).unwrap();
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        tables: to_directory(destination),
        ..Setup::default()
    })
    .await;
    cluster.cli(BACKUP).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_behind_its_destination_stays_sealed_and_is_not_backed_up_or_restored() {
    let destination = tempfile::tempdir().unwrap();
    let mut cluster = with_backup(destination.path()).await;
    undo_an_erasure(&mut cluster, async |_, _| {}).await;
    until_doctor_fails(&cluster, BEHIND).await;
    assert_eq!(cluster.status_of(1).await.nodes[0].unsealed, Some(false));
    assert_eq!(cluster.cli_refused(BACKUP).await["reason"], "ROLLED_BACK");

    cluster.stop().await;
    let new = NewNode::configure(&cluster, 4, &[]);
    let holder = HandOverProcess::start(&cluster, 1, &new).await;
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(
        refused.contains("the vault of node 1 was rolled back"),
        "{refused}"
    );
    let keys = refused.split(' ').skip_while(|word| *word != "--keys").nth(1);
    new.restore(&["--keys", keys.unwrap()]).await.unwrap();
    holder.done().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_destination_that_is_mounted_late_ends_the_service_of_a_rolled_back_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let [destination, away] = ["sets", "away"].map(|name| dir.path().join(name));
    let mut cluster = with_backup(&destination).await;
    undo_an_erasure(&mut cluster, async |_, _| {
        fs::rename(&destination, &away).unwrap()
    })
    .await;
    let client = cluster.client(TENANT).await;
    create_chat(&client, "anna").await;
    fs::rename(&away, &destination).unwrap();
    until_doctor_fails(&cluster, BEHIND).await;
    let refused = short_timeout_client(&cluster, 1).await.policies().tenants().await;
    assert_eq!(refused.unwrap_err().reason, "NODE_SEALED");

    // The operator accepts the rollback.
    fs::rename(destination.join("keys"), &away).unwrap();
    create_chat(&client, "bert").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rolled_back_cluster_is_found_after_it_has_reached_the_lost_epochs_number() {
    let dir = tempfile::tempdir().unwrap();
    let [destination, away] = ["sets", "away"].map(|name| dir.path().join(name));
    let mut cluster = with_backup(&destination).await;
    undo_an_erasure(&mut cluster, async |_, _| {
        fs::rename(&destination, &away).unwrap()
    })
    .await;
    let client = cluster.client(TENANT).await;
    create_chat(&client, "anna").await;
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Rekeyed).await;

    fs::rename(&away, &destination).unwrap();
    until_doctor_fails(&cluster, BEHIND).await;
    assert_eq!(cluster.cli_refused(BACKUP).await["reason"], "ROLLED_BACK");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_created_again_ignores_the_former_ones_backup_sets() {
    let destination = tempfile::tempdir().unwrap();
    let cluster = with_backup(destination.path()).await;
    let client = cluster.client(TENANT).await;
    create_chat(&client, "anna").await;
    cluster.cli(BACKUP).await;
    until_full_grade(&client, &erase(&client, subject("anna", true)).await.id).await;
    cluster.terminate(1).await;
    fs::remove_dir_all(cluster.data_dir(1)).unwrap();
    fs::create_dir(cluster.data_dir(1)).unwrap();
    fs::write(cluster.node_dir(1).join("eunoed.log"), "").unwrap();
    let _node = cluster.start_as_child(1).await;
    create_chat(&client, "bert").await;
    assert_eq!(
        operate(&cluster, "backups").await["survival"].get("data_saved_ms"),
        Some(&serde_json::Value::Null)
    );
    for command in ["backup", "backups prune --keep 1", "drill restore"] {
        operate(&cluster, command).await;
    }
    assert_eq!(fs::read_dir(destination.path().join("data")).unwrap().count(), 3);
}
