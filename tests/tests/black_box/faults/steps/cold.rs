//! E12: all nodes are killed right after a root switch, before any of them has destroyed anything.

use eunoe_tests::cluster::instrumented::{ArmedFailpoint, FailpointAction};
use eunoe_tests::wait::until_true;

use super::{FailpointCluster, list};
use crate::erasure::{TENANT, create_chat, erase, subject, until_full_grade};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e12_nodes_killed_right_after_a_switch_reconstruct_the_new_root() {
    let mut stage = FailpointCluster::start(false).await;
    let client = stage.cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let kept = create_chat(&client, "kept").await;
    let (leader, _) = stage.roles().await;
    let before = stage.only_share().await;
    let waiting = erase(&client, subject("anna", false)).await;
    let nodes = stage.cluster.nodes();
    let arm = |node: &u64| (*node, stage.arm(*node, "switch-applied", FailpointAction::Stop));
    let armed: Vec<(u64, ArmedFailpoint)> = nodes.iter().map(arm).collect();
    // The node that handles the request may stop first. The request is then retried until a restarted node
    // responds.
    let urgent = stage.spawn_erasure(leader, "bert").await;
    // The last node either cannot learn of the switch or is stopped as well.
    until_true("a majority has applied the switch", async || {
        let is_stopped = |node: u64| stage.cluster.process(node).is_stopped();
        let stopped = armed
            .iter()
            .filter(|(node, step)| step.is_reached() && is_stopped(*node));
        2 * stopped.count() > nodes.len()
    })
    .await;
    stage.cluster.kill_all().await;
    for node in &nodes {
        let shares = list(&stage.cluster.data_dir(*node).join("vault"));
        assert!(
            shares.contains(&before),
            "node {node} has destroyed its share: {shares:?}"
        );
    }

    stage.cluster.restart(&nodes).await;
    stage.assert_read(&[&kept], &[anna, bert]).await;
    let urgent = urgent.await.unwrap();
    let client = stage.cluster.client(TENANT).await;
    for id in [&waiting.id, &urgent.id] {
        until_full_grade(&client, id).await;
    }
    assert!(stage.only_share().await.epoch > before.epoch);
}
