//! A backup restores although the old nodes changed their TLS keys after it.

use super::{World, restore_from_two_vaults};
use crate::erasure::{TENANT, assert_intact, create_chat};
use crate::membership::keys::change_key;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nodes_hand_over_with_keys_that_the_backup_does_not_know() {
    let world = World::start(&[]).await;
    world.cluster.until_newest_version(1).await;
    let anna = create_chat(&world.client().await, "anna").await;
    let backup = world.operate(&["backup"]).await;
    for node in [1, 2] {
        change_key(&world.cluster, node).await;
    }
    world.cluster.stop().await;
    let mut new = restore_from_two_vaults(&world, backup["sets"][0]["name"].as_str().unwrap()).await;
    new.start();
    assert_intact(&new.client(&world.cluster, "platform", TENANT).await, &anna).await;
}
