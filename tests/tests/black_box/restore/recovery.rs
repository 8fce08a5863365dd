//! A site with most of the nodes is lost, and recovery holders keep enough shares to restore.

use std::fs;

use eunoe_tests::wait::until_true;
use futures::future::join_all;

use super::World;
use super::world::{HandOverProcess, NewNode};
use crate::erasure::{TENANT, assert_intact, create_chat};

/// For the same scenario without recovery holders, see
/// `site_with_too_many_vaults_is_reported_and_losing_it_loses_all_data`.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_site_is_survived_with_enough_recovery_holders() {
    let world = World::start(&["de/fra/fra1", "de/fra/fra1", "fr/par/par1"]).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    let mut recovery_holders = [
        NewNode::recovery(&world.cluster, 6).await,
        NewNode::recovery(&world.cluster, 7).await,
    ];
    until_true("the root is shared with the recovery holders", async || {
        let root = world.cluster.status_of(1).await.root;
        root.is_some_and(|root| (root.present, root.threshold) == (vec![1, 2, 3, 6, 7], 3))
    })
    .await;
    let backup = world.operate(&["backup"]).await;
    assert_eq!(
        backup["survival"]["fatal_sites"],
        serde_json::json!([]),
        "{backup}"
    );
    for holder in &mut recovery_holders {
        // A recovery holder stores no data and gives no access to it.
        assert!(!holder.data_dir.join("state/group-1").exists());
        // It never has the root, so an alarm that it is sealed would never clear.
        let metrics = holder.metrics().await;
        let is_quiet = metrics.contains("eunoe_root_share_kept 1") && !metrics.contains("eunoe_unsealed 0");
        assert!(is_quiet, "{metrics}");
        holder.stop().await;
    }
    world.cluster.stop().await;
    for node in [1, 2] {
        fs::remove_dir_all(world.cluster.node_dir(node)).unwrap();
    }

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let mut holders = vec![HandOverProcess::start(&world.cluster, 3, &new).await];
    for holder in &recovery_holders {
        holders.push(HandOverProcess::of(&world.cluster, holder, &new).await);
    }
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(refused.contains("the realm has two incarnations"), "{refused}");
    let restored = new.restore(&["--lost", "1", "--lost", "2"]).await.unwrap();
    assert!(
        restored.contains("destroyed by their nodes: 3, 6, 7"),
        "{restored}"
    );
    join_all(holders.into_iter().map(HandOverProcess::done)).await;
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_intact(&client, &anna).await;
}
