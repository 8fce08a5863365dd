//! The shared root on real nodes: cold starts, lost, stale and invalid vaults, node removal, and the
//! operator's seal.

use std::fs;
use std::path::Path;
use std::time::Duration;

use eunoe_client::Outcome;
use eunoe_client::erasure_types::ErasureGrade;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;

use super::{
    SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, append_text, assert_erased, assert_intact, create_chat, erase,
    start, subject, until_destroyed, until_full_grade, until_no_node_missing,
};
use crate::security::attack::removed::assert_reveals_nothing;
use crate::transparency::log::verify;
use crate::transparency::receipts::{log_key, path, until_another_log_key};

/// The root's status, as reported by the first running node.
async fn root(cluster: &Cluster) -> eunoe_client::cluster_types::Root {
    let node = cluster.alive()[0];
    cluster
        .status_of(node)
        .await
        .root
        .expect("the realm is bootstrapped")
}

pub(crate) async fn until_shared_among(cluster: &Cluster, holders: &[u64]) {
    until_true("the root is shared among these nodes", async || {
        let root = root(cluster).await;
        root.holders == holders && root.present == holders
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_vault_alone_unseals_nothing_and_two_of_three_do() {
    let mut cluster = start(SHORT_LEASE).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    cluster.kill_all().await;
    // A single node has neither a lease nor enough shares, so it does not even serve reads.
    let (mut child, process) = cluster.start_as_child(1).await;
    until_true("the node answers probes", async || {
        cluster.try_admin_get(1, "/readyz").await.is_ok()
    })
    .await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(process.is_alive(), "an isolated node keeps running");
    assert!(!cluster.readiness(1).await.0);
    child.kill().await.unwrap();
    cluster.restart(&[1, 2]).await;
    assert_intact(&cluster.client_of(1, TENANT).await, &anna).await;
    let root = root(&cluster).await;
    assert_eq!((root.threshold, root.losses_left), (2, Some(0)));
    assert_eq!(root.present, [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e21_rolled_back_vault_is_detected_destroyed_and_given_a_new_share() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let vault = cluster.node_dir(3).join("vault");
    cluster.terminate(3).await;
    let copy = fs::read(&vault).unwrap();
    cluster.restart(&[3]).await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;

    cluster.terminate(3).await;
    fs::write(&vault, copy).unwrap();
    cluster.restart(&[3]).await;
    until_true("the node logs that its vault was rolled back", async || {
        cluster.log(3).contains("the vault was rolled back to a copy")
    })
    .await;
    // The node has lost its share of the current root, so the others reshare.
    until_shared_among(&cluster, &[1, 2, 3]).await;
    let metrics = cluster.metrics(3).await;
    assert!(metrics.contains("eunoe_root_share_kept 1"), "{metrics}");
    let restarted = cluster.client_of(3, TENANT).await;
    assert_erased(&restarted, &anna).await;
    assert_intact(&restarted, &bert).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e22_lost_node_is_covered_by_other_attestations_and_by_evidence() {
    let mut cluster = start(SHORT_LEASE).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let lost_client = cluster.client_of(3, TENANT).await;
    for id in [&anna, &bert] {
        assert_intact(&lost_client, id).await;
    }
    let policy = cluster.dir().join("policy");
    cluster.cli(&["audit", "policy", "-o", path(&policy)]).await;
    cluster.kill(3).await;
    let removed = cluster
        .cli(&["cluster", "remove", "3", "--lost", "--role", "operator"])
        .await;
    assert_eq!(removed[0]["state"], "REMOVED", "{removed:?}");
    cluster.forget(3);
    until_shared_among(&cluster, &[1, 2]).await;
    assert_log_key_is_replaced(&cluster, &policy).await;
    let erasure = erase(&client, subject("anna", true)).await;
    let (destroyed, _) = until_destroyed(&client, &erasure.id).await;
    assert!(destroyed.grade() == ErasureGrade::Threshold);
    assert_eq!(destroyed.missing_nodes, [3]);
    assert_erased(&client, &anna).await;

    let evidence = cluster.dir().join("certificate-of-destruction.txt");
    fs::write(&evidence, "disk 3 was shredded").unwrap();
    let evidence = evidence.to_str().unwrap();
    let decommission = |node| {
        let of_node = ["cluster", "decommission", node, "--evidence", evidence];
        let details = ["--kind", "medium-destroyed", "--recorded-by", "acme operations"];
        [&of_node[..], &details, &["--role", "operator"]].concat()
    };
    let refused = cluster.cli_refused(&decommission("2")).await;
    assert_eq!(refused["reason"], "NODE_ADMITTED", "{refused}");
    cluster.cli(&decommission("3")).await;
    let complete = until_no_node_missing(&client, &erasure.id).await;
    assert!(
        complete.grade() != ErasureGrade::Full,
        "decommissioning evidence does not count as the node's attestation"
    );
    assert_intact(&client, &bert).await;
    assert_reveals_nothing(&cluster, 3).await;
}

/// A node that had the root may also have the transparency log's key. Asserts that the key is replaced, and
/// that an auditor with the old policy can follow the change.
async fn assert_log_key_is_replaced(cluster: &Cluster, before: &Path) {
    let now = cluster.dir().join("policy-now");
    let copy = cluster.dir().join("copy");
    until_another_log_key(cluster, &log_key(before), &now).await;
    cluster.cli(&["audit", "fetch", path(&copy)]).await;
    let (code, output) = verify(cluster, &copy, before).await;
    assert_eq!(code, Some(0), "{output}");
    let output: serde_json::Value = serde_json::from_str(&output).unwrap();
    assert_eq!(output["log_key"], log_key(&now));
    assert!(
        output["entries"]["eunoe/log-key@v1"].as_u64() >= Some(1),
        "{output}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_sealed_cluster_reads_and_writes_nothing_until_it_is_unsealed() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    cluster.cli(&["cluster", "seal", "--role", "operator"]).await;
    for node in cluster.nodes() {
        until_true("the node drops the root", async || {
            let status = cluster.status_of(node).await;
            let own_entry = status.nodes.iter().find(|known| known.id == node);
            status.root.is_some_and(|root| root.sealed)
                && own_entry.is_some_and(|node| node.unsealed == Some(false))
        })
        .await;
        let refused = crate::faults::partition::short_timeout_client(&cluster, node).await;
        assert!(
            crate::faults::partition::check_unreadable(&refused, &anna)
                .await
                .is_err()
        );
    }
    cluster.cli(&["cluster", "unseal", "--role", "operator"]).await;
    for node in cluster.nodes() {
        until_true("the node serves again", async || {
            let status = cluster.status_of(node).await;
            let own_entry = status.nodes.iter().find(|known| known.id == node);
            own_entry.is_some_and(|node| node.unsealed == Some(true))
        })
        .await;
        assert_intact(&cluster.client_of(node, TENANT).await, &anna).await;
    }
}

/// After all nodes of a sealed cluster restart, they have no keys and serve no clients. Only an operator can
/// change that.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn restarted_sealed_cluster_serves_only_operators_and_can_be_unsealed() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    cluster.cli(&["cluster", "seal", "--role", "operator"]).await;
    let nodes = cluster.nodes();
    for node in &nodes {
        cluster.terminate(*node).await;
    }
    cluster.restart_without_waiting(&nodes).await;
    for node in &nodes {
        until_true("the node reports that the cluster is sealed", async || {
            let root = cluster.status_of(*node).await.root;
            root.is_some_and(|root| root.sealed && root.present == nodes)
        })
        .await;
        until_true("the readiness probe names what the node waits for", async || {
            let (is_ready, why) = cluster.readiness(*node).await;
            assert!(!is_ready, "a sealed node is ready");
            why.contains("eunoe cluster unseal")
        })
        .await;
        let reader = crate::faults::partition::short_timeout_client(&cluster, *node).await;
        let refused = crate::faults::partition::check_unreadable(&reader, &anna)
            .await
            .unwrap_err();
        assert_eq!(refused.reason, "NODE_SEALED", "{refused}");
        let refused = append_text(&reader, &anna, "anna", "anyone here?")
            .await
            .unwrap_err();
        assert_eq!(
            (&*refused.reason, refused.outcome),
            ("NODE_SEALED", Outcome::NoEffect),
            "{refused}"
        );
    }
    cluster.cli(&["cluster", "unseal", "--role", "operator"]).await;
    for node in nodes {
        until_true("the node serves again", async || cluster.readiness(node).await.0).await;
        assert_intact(&cluster.client_of(node, TENANT).await, &anna).await;
    }
}
