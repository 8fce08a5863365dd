//! Nodes whose backup destinations differ.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use serde_json::json;

use super::{World, to_directory};
use crate::erasure::{URGENT_REKEYS_ONLY, until_shared_among};

/// Makes a backup on `node`, and waits until exactly the nodes in `lacking` report that they do not find it.
async fn back_up(world: &World, node: u64, lacking: &[u64]) {
    let operator = world.cluster.operator_of(node).await;
    operator.cluster().create_backup(|_| {}).await.unwrap();
    for node in world.cluster.nodes() {
        let metric = format!(
            "\neunoe_backup_has_last_export {}",
            u8::from(!lacking.contains(&node))
        );
        until_true("the node has looked for the export", async || {
            world.cluster.metrics(node).await.contains(&metric)
        })
        .await;
    }
    until_true("the status lists the nodes", async || {
        world.operate(&["status"]).await["backups"]["without_last_export"] == json!(lacking)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_compare_what_their_destinations_contain_and_not_their_names() {
    let temp_dir = tempfile::tempdir().unwrap();
    let [sets, alias, other] = ["sets", "alias", "other"].map(|name| temp_dir.path().join(name));
    fs::create_dir(&sets).unwrap();
    fs::create_dir(&other).unwrap();
    symlink(&sets, &alias).unwrap();
    let tables = [(1, &sets), (2, &alias), (3, &other)].map(|(node, path)| (node, to_directory(path)));
    let cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        tables_of: BTreeMap::from(tables),
        ..Setup::default()
    })
    .await;
    let world = World { cluster, temp_dir };
    // A later re-key would be exported by whichever node leads.
    until_shared_among(&world.cluster, &[1, 2, 3]).await;
    until_true("the first key trees are exported", async || {
        world.operate(&["status"]).await["backups"]["awaits_export"] == false
    })
    .await;

    back_up(&world, 1, &[3]).await;
    assert!(
        world
            .cluster
            .log(3)
            .contains("backup destination lacks the last export")
    );
    let operator = world.cluster.operator_of(1).await;
    let findings = operator.cluster().check().await.unwrap().into_iter();
    let findings: String = findings.map(|finding| finding.message).collect();
    assert!(
        findings.contains("The backup destination of node 3 lacks"),
        "{findings}"
    );
    back_up(&world, 3, &[1, 2]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_that_is_cut_off_does_not_report_a_pruned_export_as_missing() {
    let temp_dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        tables: to_directory(&temp_dir.path().join("sets")),
        cuttable: true,
        ..Setup::default()
    })
    .await;
    let world = World { cluster, temp_dir };
    until_shared_among(&world.cluster, &[1, 2, 3]).await;
    back_up(&world, 1, &[]).await;

    world.cluster.cut_off(3);
    let operator = world.cluster.operator_of(1).await;
    until_true("the others make a newer backup", async || {
        operator.cluster().create_backup(|_| {}).await.is_ok()
    })
    .await;
    world
        .operate(&["backups", "prune", "--keep", "1", "--node", "1"])
        .await;

    until_true("the node has looked for its export again", async || {
        let log = world.cluster.log(3);
        assert!(!log.contains("lacks the last export"), "{log}");
        log.contains("cannot tell which export of the key trees is the last")
    })
    .await;
}
