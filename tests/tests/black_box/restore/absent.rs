//! A node that missed the last re-keys helps to restore a backup, without ever running again.

use std::fs;

use super::World;
use super::world::{HandOverProcess, NewNode};
use crate::erasure::absent::History;
use crate::erasure::{TENANT, assert_erased, assert_intact};

#[tokio::test(flavor = "multi_thread")]
async fn two_survivors_restore_although_one_missed_the_erasures() {
    let world = World::start(&[]).await;
    let history = History::with_absence(&world.cluster, &[3]).await;
    world.operate(&["backup"]).await;
    world.cluster.stop().await;
    fs::remove_dir_all(world.cluster.node_dir(2)).unwrap();

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let first = HandOverProcess::start(&world.cluster, 1, &new).await;
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(
        refused.contains("nodes 1 offer theirs, and nodes 2, 3 do not respond"),
        "{refused}"
    );
    let third = HandOverProcess::start(&world.cluster, 3, &new).await;
    let restored = new.restore(&[]).await.unwrap();
    assert!(restored.contains("destroyed by their nodes: 1, 3"), "{restored}");
    first.done().await;
    third.done().await;
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    for id in &history.live {
        assert_intact(&client, id).await;
    }
    for id in &history.erased {
        assert_erased(&client, id).await;
    }
}
