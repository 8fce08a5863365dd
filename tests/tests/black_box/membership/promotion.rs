//! A node that missed a promotion follows the promoted node.

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{until, until_true};

const GROUP: u32 = 3;
const AWAY: u64 = 3;

/// Returns the term of [`GROUP`] if `node` knows `leader` as its leader and as a voter.
async fn term_under(cluster: &Cluster, node: u64, leader: u64) -> Option<u64> {
    let mut groups = cluster.status_of(node).await.groups.into_iter();
    let group = groups.find(|group| group.id == GROUP).unwrap();
    (group.leader == Some(leader) && group.voters.contains(&leader)).then_some(group.term)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_was_stopped_during_a_promotion_accepts_the_promoted_leader() {
    let mut cluster = Cluster::start().await;
    cluster.terminate(AWAY).await;
    let new = cluster.add_node().await;
    let operator = cluster.operator_of(1).await;
    // Otherwise the group would return to its preferred leader.
    operator.cluster().drain_node(1).await.unwrap();
    until_true("the new node takes over the group", async || {
        operator.cluster().transfer_leader(GROUP, new).await.is_ok()
    })
    .await;
    let before = until("the new node leads", async || {
        term_under(&cluster, new, new).await
    })
    .await;

    cluster.restart(&[AWAY]).await;
    let after = until("the returned node follows the new one", async || {
        term_under(&cluster, AWAY, new).await
    })
    .await;
    assert_eq!(after, before, "another node led the group in between");
}
