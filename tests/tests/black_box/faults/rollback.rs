//! A node returns with an earlier copy of its data directory.

use std::fs;

use eunoe_tests::forensics::copy_dir;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};

use super::steps::list;
use crate::erasure::{
    SHORT_LEASE, TENANT, assert_erased, create_chat, erase, start, subject, until_full_grade,
};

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
