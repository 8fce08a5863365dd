//! The balancer.

use eunoe_client::cluster_types::Group;
use eunoe_tests::cluster::{Cluster, Setup};
use serde_json::json;

use super::{assert_files_match, loads, operate, set_replicas, status, until_settled};
use crate::erasure::{TENANT, assert_intact, create_chat};
use crate::load::Load;

/// Whether these nodes have three replicas of every group between them, and differ by at most one.
fn is_even(groups: &[Group], nodes: &[u64]) -> bool {
    let loads = loads(groups, nodes);
    let total = 3 * groups.len();
    let fair = total / nodes.len()..=total.div_ceil(nodes.len());
    loads.iter().sum::<usize>() == total && loads.iter().all(|load| fair.contains(load))
}

async fn remove(cluster: &mut Cluster, node: u64, flags: &str) {
    operate(cluster, &format!("remove {node}{flags}")).await;
    cluster.forget(node);
}

#[tokio::test(flavor = "multi_thread")]
async fn four_nodes_share_their_groups_and_rebuild_those_of_a_dead_one() {
    let cluster = Cluster::start_with(Setup {
        nodes: 4,
        ..Setup::default()
    })
    .await;
    let anna = create_chat(&cluster.client(TENANT).await, "anna").await;
    set_replicas(&cluster, "3 --replace-after 3").await;
    let groups = until_settled(&cluster, |groups| is_even(groups, &[1, 2, 3, 4])).await;
    assert_files_match(&cluster, &groups);
    let nodes = status(&cluster).await.nodes;
    assert!(
        nodes
            .iter()
            .all(|node| node.replica_of.len() == 3 && node.leader_of.iter().any(|group| *group != 0))
    );
    cluster.kill(4).await;
    let groups = until_settled(&cluster, |groups| is_even(groups, &[1, 2, 3])).await;
    assert_eq!(groups.iter().filter(|group| group.deleting == [4]).count(), 3);
    for node in 1..=3 {
        assert_intact(&cluster.client_of(node, TENANT).await, &anna).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_cluster_under_load_grows_to_nine_nodes_loses_one_drains_one_and_shrinks_to_three() {
    let mut cluster = Cluster::start_with(Setup {
        data_groups: Some(9),
        ..Setup::default()
    })
    .await;
    set_replicas(&cluster, "3 --replace-after 10").await;
    let load = Load::start(&cluster.client(TENANT).await).await;
    load.progress().limit_rate(60);
    for _ in 4..=9 {
        cluster.add_node().await;
    }
    let groups = until_settled(&cluster, |groups| is_even(groups, &cluster.nodes())).await;
    assert_files_match(&cluster, &groups);
    let moves = |cluster: &Cluster| {
        cluster
            .nodes()
            .into_iter()
            .map(|node| cluster.log(node).matches("moving a group").count())
            .sum::<usize>()
    };
    let before = moves(&cluster);
    load.progress().advance(600).await;
    assert_eq!(moves(&cluster), before, "an even cluster moves nothing");

    cluster.kill(5).await;
    until_settled(&cluster, |groups| is_even(groups, &cluster.alive())).await;
    remove(&mut cluster, 5, " --lost").await;
    assert_eq!(
        operate(&cluster, "drain 7 --replicas").await,
        json!({"id": 7, "leader_of": []})
    );
    let groups = until_settled(&cluster, |groups| loads(groups, &[7]) == [0]).await;
    assert_files_match(&cluster, &groups);

    for node in [7, 9, 8, 6, 4] {
        remove(&mut cluster, node, "").await;
    }
    assert_files_match(
        &cluster,
        &until_settled(&cluster, |groups| is_even(groups, &[1, 2, 3])).await,
    );
    load.progress().advance(50).await;
    load.end_and_check(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn one_group_under_load_splits_and_spreads_over_nine_nodes() {
    let mut cluster = Cluster::start_with(Setup {
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    set_replicas(&cluster, "3").await;
    let load = Load::start(&cluster.client(TENANT).await).await;
    load.progress().limit_rate(40);
    for _ in 4..=9 {
        cluster.add_learner().await;
    }
    let uses_all = |groups: &[Group]| {
        loads(groups, &cluster.nodes())
            .iter()
            .all(|load| (2..=4).contains(load))
    };
    let groups = until_settled(&cluster, |groups| groups.len() == 9 && uses_all(groups)).await;
    assert_files_match(&cluster, &groups);
    load.progress().advance(50).await;
    load.end_and_check(&cluster).await;
}
