//! E12: all nodes are killed right after a root switch, before any of them has destroyed anything.

use eunoe_tests::cluster::instrumented::{Armed, Fate};
use eunoe_tests::wait::until_true;

use super::{Stage, list};
use crate::erasure::{TENANT, erase, in_full, subject, talk};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e12_all_nodes_killed_right_after_a_switch_put_the_new_root_together_and_serve() {
    let mut stage = Stage::begin(false).await;
    let client = stage.cluster.client(TENANT).await;
    let (anna, bert, kept) = (
        talk(&client, "anna").await,
        talk(&client, "bert").await,
        talk(&client, "kept").await,
    );
    let (leader, _) = stage.roles().await;
    let before = stage.only_share().await;
    let waiting = erase(&client, subject("anna", false)).await;
    let nodes = stage.cluster.nodes();
    let arm = |node: &u64| (*node, stage.arm(*node, "switch-applied", Fate::Stop));
    let armed: Vec<(u64, Armed)> = nodes.iter().map(arm).collect();
    // The node that handles the request may stop first. The request is then retried until a restarted node
    // responds.
    let hurried = stage.begin_erasing(leader, "bert").await;
    // The last node either cannot learn of the switch or is stopped as well.
    until_true("a majority has applied the switch", async || {
        let stands = |node: u64| stage.cluster.process(node).is_stopped();
        let stopped = armed
            .iter()
            .filter(|(node, step)| step.is_reached() && stands(*node));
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
    let hurried = hurried.await.unwrap();
    let client = stage.cluster.client(TENANT).await;
    for id in [&waiting.id, &hurried.id] {
        in_full(&client, id).await;
    }
    assert!(stage.only_share().await.epoch > before.epoch);
}
