//! Pruning removes old backup sets and keeps those that a restore would use.

use serde_json::Value;

use super::World;
use crate::erasure::{create_chat, erase, subject, until_full_grade};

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
