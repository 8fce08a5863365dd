//! Restore drills: what they detect, and that they do not disturb the cluster.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use eunoe_client::ClientError;
use eunoe_tests::disk::Disk;
use eunoe_tests::scan::files_below;
use eunoe_tests::wait::until_true;

use super::World;
use crate::erasure::{MESSAGES, assert_intact, create_chat, erase, reason, subject, until_full_grade};

/// A table file of the newest data backup set.
async fn newest_table(world: &World) -> PathBuf {
    let newest = world.operate(&["backups"]).await["sets"][0]["name"]
        .as_str()
        .unwrap()
        .to_owned();
    let tables = files_below(&world.sets().join("data").join(newest)).into_iter();
    let is_table = |path: &PathBuf| path.extension().is_some_and(|kind| kind == "sst");
    tables
        .into_iter()
        .find(is_table)
        .expect("the backup set has tables")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn drill_reads_the_newest_backup_and_detects_damage() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let refused = world.operate_refused(&["drill", "restore"]).await;
    assert_eq!(refused["reason"], "NO_BACKUP", "{refused}");
    world.operate(&["backup"]).await;
    let drilled = world.operate(&["drill", "restore"]).await;
    assert_eq!(drilled["conversations"], 2, "{drilled}");
    assert_eq!(
        (&drilled["keys_opened"], &drilled["messages"]),
        (&2.into(), &(2 * MESSAGES).into())
    );
    for node in world.cluster.nodes() {
        assert!(!world.cluster.node_dir(node).join("drill").exists());
    }
    // The newest data backup still has the erased ciphertext, but the newest key backup has no key for it.
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    let drilled = world.operate(&["drill", "restore"]).await;
    assert_eq!(
        (&drilled["keys_opened"], &drilled["erased_conversations"]),
        (&1.into(), &1.into()),
        "{drilled}"
    );

    let table = newest_table(&world).await;
    let mut bytes = fs::read(&table).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&table, bytes).unwrap();
    let refused = world.operate_refused(&["drill", "restore"]).await;
    assert_eq!(refused["reason"], "BACKUP_DAMAGED", "{refused}");
    assert_intact(&client, &bert).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn failing_drill_does_not_disturb_the_cluster() {
    let mut disk = Disk::mount();
    let mut world = World::start_on(&[], BTreeMap::from([(1, disk.path())])).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    world.operate(&["backup"]).await;
    let operator = world.cluster.operator_of(1).await;
    let refused = async || -> ClientError { operator.cluster().drill_restore(|_| {}).await.err().unwrap() };

    // Enough for the node's own writes.
    disk.leave_free(512 << 20);
    assert_eq!(reason(&refused().await), "NO_SPACE");
    disk.make_space();
    let drill_path = world.cluster.data_dir(1).join("drill");
    fs::write(&drill_path, "no directory").unwrap();
    assert_eq!(reason(&refused().await), "DRILL_BROKE");
    fs::remove_file(&drill_path).unwrap();
    assert_intact(&client, &anna).await;

    // The backup destination hangs while the node's lease expires. The drill must not hold any key.
    replace_with_fifo(&newest_table(&world).await);
    let drilling = tokio::spawn(async move { operator.cluster().drill_restore(|_| {}).await });
    until_true("the drill starts fetching", async || drill_path.exists()).await;
    for node in [2, 3] {
        world.cluster.kill(node).await;
    }
    until_true("the node's lease has expired", async || {
        world.cluster.log(1).contains("the key lease expired")
    })
    .await;
    world.cluster.restart(&[2, 3]).await;
    assert!(world.cluster.process(1).is_alive(), "{}", world.cluster.log(1));
    let client = world.cluster.client_of(1, crate::erasure::TENANT).await;
    until_true("the node has keys again", async || {
        client
            .get_conversation(eunoe_client::input::by_id(&anna), crate::erasure::PURPOSE)
            .await
            .is_ok()
    })
    .await;
    assert_intact(&client, &anna).await;
    drilling.abort();
}

/// Replaces a file with a FIFO, so that opening it blocks until a writer appears.
fn replace_with_fifo(file: &Path) {
    fs::remove_file(file).unwrap();
    assert!(Command::new("mkfifo").arg(file).status().unwrap().success());
}
