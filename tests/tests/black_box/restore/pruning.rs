//! Pruning removes old backup sets and keeps those that a restore would use.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use eunoe_client::input;
use futures::stream::{self, StreamExt as _};
use serde_json::Value;

use super::World;
use crate::erasure::{PURPOSE, create_chat, erase, subject, until_full_grade, visitor};

/// The names of the backup sets of one kind, newest first.
fn names(output: &Value, kind: &str) -> Vec<String> {
    let sets = output["sets"].as_array().unwrap().iter();
    let of_kind = sets.filter(|set| set["kind"] == kind);
    of_kind
        .map(|set| set["name"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn pruning_removes_old_backup_sets_and_keeps_what_a_restore_needs() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    create_chat(&client, "anna").await;
    let prune = ["backups", "prune", "--keep", "1"];
    // There is no data backup yet.
    assert_eq!(world.operate_refused(&prune).await["reason"], "NO_BACKUP");
    world.operate(&["backup"]).await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    create_chat(&client, "bert").await;
    let newest = world.operate(&["backup"]).await;

    let before = world.operate(&["backups"]).await;
    let pruned = world.operate(&prune).await;
    let left = (names(&pruned, "data"), names(&pruned, "keys"));
    assert_eq!(left, (names(&newest, "data"), names(&newest, "keys")), "{pruned}");
    let sets = before["sets"].as_array().unwrap().len() as u64;
    assert!(sets >= 4 && pruned["removed"] == sets - 2, "{before} {pruned}");
    assert_eq!(world.operate(&prune).await["removed"], 0);
    let drilled = world.operate(&["drill", "restore"]).await;
    assert_eq!(
        (&drilled["conversations"], &drilled["keys_opened"]),
        (&2.into(), &1.into())
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn an_export_shares_unchanged_files_and_outlasts_their_first_backup_set() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    let shares_a_file = |sets: &Value| {
        let set = world.sets().join("keys").join(&names(sets, "keys")[0]);
        let mut files = fs::read_dir(set.join("group-0")).unwrap();
        files.any(|file| file.unwrap().metadata().unwrap().nlink() > 1)
    };
    // Only a table file of at least 1 MiB is shared.
    let people = stream::iter(0..2_000).map(|number| format!("person-{number}"));
    let created = people.for_each_concurrent(64, async |name| {
        let request = input::support(&name, visitor(&name), PURPOSE);
        client.create_conversation(request).await.unwrap();
    });
    created.await;
    world.operate(&["backup"]).await;
    // A compaction or another leader may give one export only new files.
    let mut people = ["bert", "carl", "dora", "emil"].into_iter();
    while !shares_a_file(&world.operate(&["backups"]).await) {
        let person = people.next().expect("no export shares a file");
        create_chat(&client, person).await;
        let erasure = erase(&client, subject(person, true)).await;
        until_full_grade(&client, &erasure.id).await;
    }
    let pruned = world.operate(&["backups", "prune", "--keep", "1"]).await;
    assert_eq!(names(&pruned, "keys").len(), 1, "{pruned}");
    assert_eq!(world.operate(&["drill", "restore"]).await["keys_opened"], 2_000);
    assert!(!shares_a_file(&world.operate(&["backup"]).await));
}
