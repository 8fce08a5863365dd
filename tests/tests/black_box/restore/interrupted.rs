//! Restores that are interrupted and run again.

use std::fs;
use std::path::PathBuf;

use eunoe_tests::wait::until_true;

use super::World;
use super::world::{Gate, HandOverProcess, NewNode};
use crate::erasure::{TENANT, assert_intact, create_chat};
use crate::faults::steps::list;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn restore_interrupted_after_a_share_was_destroyed_can_be_rerun() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    world.operate(&["backup"]).await;
    world.cluster.stop().await;

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let vault = |node| -> PathBuf { world.cluster.node_dir(node).join("vault") };
    let first = HandOverProcess::start(&world.cluster, 1, &new).await;
    // The request to destroy its share reaches the second node only after the first has done so, and the gate
    // blocks it.
    let log = first.log.clone();
    let has_destroyed = move || {
        let logged = fs::read_to_string(&log).unwrap();
        logged.contains("all shares of this node are destroyed")
    };
    let gate = Gate::new(has_destroyed.clone());
    let second = HandOverProcess::behind(&world.cluster, 2, &new, &gate).await;
    let mut restoring = new.spawn_restore(&[]);
    until_true("the first old-cluster node destroys its share", async || {
        has_destroyed()
    })
    .await;
    restoring.kill().await.unwrap();
    assert_eq!((list(&vault(1)).len(), list(&vault(2)).len()), (0, 1));

    assert!(!new.start_expecting_exit().await.success());
    assert!(new.log().contains("run `eunoed restore` again"), "{}", new.log());
    let refused = new.restore(&["--data", "tomorrow"]).await.unwrap_err();
    assert!(refused.contains("is restored from data backup set"), "{refused}");
    gate.open();
    let restored = new.restore(&[]).await.unwrap();
    assert!(restored.contains("the restore is complete"), "{restored}");
    assert!(restored.contains("destroyed by their nodes: 1, 2"), "{restored}");
    first.done().await;
    second.done().await;
    assert!(list(&vault(2)).is_empty());
    let again = new.restore(&[]).await.unwrap();
    assert!(again.contains("destroyed by their nodes: 1, 2"), "{again}");

    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_intact(&client, &anna).await;
}
