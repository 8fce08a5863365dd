//! A node that missed the admission or the promotion of another node rejoins the cluster.

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{until, until_true};

const CONTROL: u32 = 0;
const GROUP: u32 = 3;
const AWAY: u64 = 3;

/// Returns the term of `group` if `node` knows `leader` as its leader, and `voter` as a voter.
async fn term_under(cluster: &Cluster, group: u32, node: u64, leader: u64, voter: u64) -> Option<u64> {
    let mut groups = cluster.status_of(node).await.groups.into_iter();
    let group = groups.find(|known| known.id == group).unwrap();
    (group.leader == Some(leader) && group.voters.contains(&voter)).then_some(group.term)
}

/// Drains nodes, so that no leader hands a group to them. Then makes `leader` lead `group`, and returns the term.
async fn lead(cluster: &Cluster, drained: &[u64], group: u32, leader: u64) -> u64 {
    let operator = cluster.operator_of(1).await;
    for node in drained {
        operator.cluster().drain_node(*node).await.unwrap();
    }
    until_true("the new node takes over the group", async || {
        operator.cluster().transfer_leader(group, leader).await.is_ok()
    })
    .await;
    until("the new node leads", async || {
        term_under(cluster, group, leader, leader, leader).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_was_stopped_during_a_promotion_accepts_the_promoted_leader() {
    let mut cluster = Cluster::start().await;
    let new = cluster.add_learner().await;
    until_true("the follower knows the learner", async || {
        let groups = cluster.status_of(AWAY).await.groups;
        groups.iter().all(|group| group.learners.contains(&new))
    })
    .await;
    cluster.terminate(AWAY).await;
    let operator = cluster.operator_of(1).await;
    operator.cluster().promote_node(new).await.unwrap();
    // Either node would be the better leader until the follower calls the new voter.
    let before = lead(&cluster, &[1, 2], GROUP, new).await;

    cluster.restart(&[AWAY]).await;
    let after = until("the returned node follows the new one", async || {
        term_under(&cluster, GROUP, AWAY, new, new).await
    })
    .await;
    assert_eq!(after, before, "another node led the group in between");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_control_leader_steps_down_for_a_follower_that_missed_its_admission() {
    let mut cluster = Cluster::start().await;
    cluster.terminate(AWAY).await;
    let new = cluster.add_node().await;
    let before = lead(&cluster, &[1], CONTROL, new).await;

    // It refuses the new node's certificate until another leader has sent it the admission.
    cluster.restart(&[AWAY]).await;
    let after = until("the returned node learns of the new voter", async || {
        term_under(&cluster, CONTROL, AWAY, 2, new).await
    })
    .await;
    assert!(after > before, "term {after} is not later than {before}");
}
