//! A destination that other clusters use too, that vanishes, or whose files are damaged.

use std::fs;

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::scan::files_below;
use eunoe_tests::wait::until_true;

use super::world::{HandOverProcess, NewNode};
use super::{World, operator, to_directory};
use crate::erasure::{
    SHORT_LEASE, TENANT, assert_intact, create_chat, erase, subject, until_full_grade, wait_for,
};

fn one_node(tables: String) -> Setup {
    Setup {
        nodes: 1,
        data_groups: Some(1),
        arguments: SHORT_LEASE,
        tables,
        ..Setup::default()
    }
}

async fn start() -> World {
    let temp_dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(one_node(to_directory(&temp_dir.path().join("sets")))).await;
    World { cluster, temp_dir }
}

/// Makes a backup, and returns the name of its data backup set.
async fn back_up(world: &World) -> String {
    let backup = world.operate(&["backup"]).await;
    backup["sets"][0]["name"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn two_realms_share_a_destination_and_a_damaged_set_is_never_skipped_silently() {
    let world = start().await;
    let anna = create_chat(&world.client().await, "anna").await;
    let older = back_up(&world).await;
    let newer = back_up(&world).await;
    let data = world.sets().join("data");
    fs::write(data.join(&newer).join("MANIFEST"), "truncated").unwrap();
    let refused = world.operate_refused(&["drill", "restore"]).await;
    assert_eq!(refused["reason"], "BACKUP_DAMAGED", "{refused}");
    world.cluster.stop().await;
    // As the previous release leaves an interrupted backup.
    let unfinished = data.join("000000000000001-1/group-1");
    fs::create_dir_all(&unfinished).unwrap();
    fs::write(unfinished.join("table"), "half").unwrap();

    let own = files_below(&world.sets());
    let staging = Cluster::start_with(Setup {
        exclusive: false,
        ..one_node(to_directory(&world.sets()))
    })
    .await;
    for _ in 0..2 {
        staging.cli(&operator(&["backup"])).await;
    }
    let pruned = staging
        .cli(&operator(&["backups", "prune", "--keep", "1"]))
        .await
        .remove(0);
    assert!(pruned["removed"].as_u64() >= Some(2), "{pruned}");
    assert!(own.iter().all(|file| file.exists()), "{pruned}");
    staging.cli(&operator(&["drill", "restore"])).await;
    drop(staging);

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let holder = HandOverProcess::start(&world.cluster, 1, &new).await;
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(refused.contains(&format!("{newer} is damaged")), "{refused}");
    assert!(refused.contains(&format!("--data {older}")), "{refused}");
    let restored = new.restore(&["--data", &older]).await.unwrap();
    assert!(
        restored.contains(&format!("were skipped: {newer}\n")),
        "{restored}"
    );
    holder.done().await;
    new.start();
    assert_intact(&new.client(&world.cluster, "platform", TENANT).await, &anna).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_that_has_vanished_gets_no_export() {
    let world = start().await;
    let client = world.client().await;
    let sets = world.sets();
    create_chat(&client, "anna").await;
    back_up(&world).await;
    fs::rename(&sets, sets.with_extension("away")).unwrap();
    let refused = world.operate_refused(&["backup"]).await;
    assert_eq!(refused["reason"], "BACKUP_DESTINATION", "{refused}");
    assert!(!sets.exists());

    // An empty mount point.
    fs::create_dir(&sets).unwrap();
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Rekeyed).await;
    until_true("the export is refused", async || {
        world
            .cluster
            .log(1)
            .contains("has none of this cluster's earlier key trees")
    })
    .await;
    assert!(files_below(&sets).is_empty());
    assert!(client.erasures().get(&erasure.id).await.unwrap().state() == ErasureState::Rekeyed);

    // The operator confirms a new destination.
    let operator = world.cluster.operator_of(1).await;
    for warnings in [1, 0] {
        let created = operator.cluster().create_backup(|_| {}).await.unwrap();
        assert_eq!(created.warnings.len(), warnings);
    }
    until_full_grade(&client, &erasure.id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volume_that_returns_with_outdated_key_trees_gets_the_current_ones() {
    let mut world = start().await;
    let client = world.client().await;
    let sets = world.sets();
    create_chat(&client, "anna").await;
    back_up(&world).await;
    copy_dir(&sets, &sets.with_extension("away"));
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    let epoch = world.cluster.status_of(1).await.epoch;
    // A running node would look again only after a minute.
    world.cluster.stop().await;
    fs::remove_dir_all(&sets).unwrap();
    fs::rename(sets.with_extension("away"), &sets).unwrap();
    world.cluster.start_again().await;
    // Either the node notices the outdated trees, or a re-key after the restart exports newer ones first.
    let operator = world.cluster.operator_of(1).await;
    until_true("the volume has key trees from after the erasure", async || {
        let sets = operator.cluster().backups().await.unwrap().sets;
        sets.iter().any(|set| set.complete && set.epoch >= epoch)
    })
    .await;
    let drilled = world.operate(&["drill", "restore"]).await;
    assert_eq!(drilled["erased_conversations"], 1, "{drilled}");
}
