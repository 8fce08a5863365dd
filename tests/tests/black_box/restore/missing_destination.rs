//! Nodes without `[backup]` in a cluster that uses backups.

use std::collections::BTreeMap;

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use super::{World, to_directory};
use crate::erasure::{SHORT_LEASE, create_chat, erase, subject, until_full_grade, wait_for};
use crate::faults::steps::list;

/// Starts three nodes, of which only node 2 has a destination. Node 1 is the preferred leader of group 0.
async fn start() -> World {
    let temp_dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        tables_of: BTreeMap::from([(2, to_directory(&temp_dir.path().join("sets")))]),
        ..Setup::default()
    })
    .await;
    let world = World { cluster, temp_dir };
    until_backups(&world, &status(false, &[2], &[1, 3])).await;
    until_true(
        "a node without a destination leads, and all have shares",
        async || {
            let status = world.cluster.status_of(1).await;
            let is_shared = status.root.is_some_and(|root| root.present.len() == 3);
            is_shared && matches!(status.groups[0].leader, Some(1 | 3))
        },
    )
    .await;
    world
}

fn status(awaits_export: bool, with: &[u64], without: &[u64]) -> Value {
    json!({
        "awaits_export": awaits_export,
        "with_destination": with,
        "without_destination": without,
        "without_last_export": [],
        "uses_vault_copies": false,
        "vault_copies_exported": false,
        "without_vault_copy": [],
    })
}

/// Returns that part of the status, without the decisions that are about to be saved.
async fn backups(world: &World) -> Value {
    let mut backups = world.operate(&["status"]).await["backups"].take();
    if let Some(fields) = backups.as_object_mut() {
        fields.retain(|name, _| !name.starts_with("unsaved_"));
    }
    backups
}

async fn until_backups(world: &World, expected: &Value) {
    until_true("the status shows the expected backups", async || {
        backups(world).await == *expected
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_without_a_destination_keep_their_shares_until_an_export_or_until_backups_are_disabled() {
    let mut world = start().await;
    let client = world.client().await;
    for name in ["anna", "bert"] {
        create_chat(&client, name).await;
    }
    // A follower exports in place of the leader.
    let erasure = erase(&client, subject("anna", true)).await;
    // It archives too.
    client.await_backup(Default::default()).await.unwrap();
    until_full_grade(&client, &erasure.id).await;
    assert_eq!(backups(&world).await, status(false, &[2], &[1, 3]));
    let refused = world.operate_refused(&["backups", "disable"]).await;
    assert_eq!(refused["reason"], "DESTINATION_CONFIGURED", "{refused}");

    world.cluster.set_tables_of(2, "");
    let vault = |world: &World, node: u64| list(&world.cluster.node_dir(node).join("vault"));
    let exported = vault(&world, 1);
    assert_eq!(exported.len(), 1, "{exported:?}");
    world.cluster.terminate(2).await;
    world.cluster.restart(&[2]).await;
    let erasure = erase(&client, subject("bert", true)).await;
    assert!(
        wait_for(&client, &erasure.id, ErasureState::Rekeyed)
            .await
            .awaits_export
    );
    until_backups(&world, &status(true, &[], &[1, 2, 3])).await;
    // Each node destroys the share in between, which shows that it has scanned its vault since the erasure.
    let epoch = world.cluster.status_of(1).await.epoch;
    world.operate(&["rotate-root"]).await;
    for node in world.cluster.nodes() {
        until_true(
            "the node has only the exported share and a later one",
            async || {
                let shares = vault(&world, node);
                assert!(shares.contains(&exported[0]), "node {node}: {shares:?}");
                shares.len() == 2 && shares[1].epoch > epoch
            },
        )
        .await;
        let metrics = world.cluster.metrics(node).await;
        assert!(metrics.contains("eunoe_key_trees_exported 0"), "{metrics}");
    }
    let waiting = client.erasures().get(&erasure.id).await.unwrap();
    assert!(waiting.state() == ErasureState::Rekeyed && waiting.awaits_export);

    world.operate(&["backups", "disable"]).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    until_backups(&world, &Value::Null).await;
    for node in world.cluster.nodes() {
        until_true("the exported share is destroyed", async || {
            !vault(&world, node).contains(&exported[0])
        })
        .await;
    }
}
