//! Replication with and without links.

use eunoe_raft::CallKind;
use eunoe_types::NodeId;

use crate::support::{MemCluster, config, peer, within};

fn frames(cluster: &MemCluster) -> u64 {
    let counts = cluster
        .ids()
        .into_iter()
        .map(|id| cluster.member(id).raft.counts());
    counts.map(|counts| counts.frames_with_entries()).sum()
}

/// Writes until a read on `follower` makes no call of its own, and its entry has travelled in a frame.
async fn until_linked(cluster: &MemCluster, leader: u64, follower: u64, number: &mut u64) {
    let counts = || {
        (
            frames(cluster),
            cluster.net.calls(follower, leader, CallKind::ReadPosition),
        )
    };
    let linked = async {
        loop {
            let (frames, calls) = counts();
            cluster.acknowledge(&[leader], *number, 100).await;
            *number += 1;
            assert_eq!(cluster.read(follower).await.len() as u64, *number);
            if counts().0 > frames && counts().1 == calls {
                return;
            }
        }
    };
    within("entries and reads on links", linked).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_stops_answering_is_replaced() {
    let cluster = MemCluster::start(3, config()).await;
    let mut number = 0;
    let leader = cluster.leader().await;
    let follower = 1 + leader % 3;
    until_linked(&cluster, leader, follower, &mut number).await;
    // A link that sends during the cut never delivers anything again.
    cluster.isolate(follower);
    assert!(
        cluster
            .group(follower)
            .read_barrier(config().append_timeout)
            .await
            .is_err()
    );
    cluster.net.heal();
    until_linked(&cluster, leader, follower, &mut number).await;
    cluster.assert_all_contain(0..number).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peers_that_refuse_links_get_a_stream_for_each_group() {
    let mut cluster = MemCluster::empty(config());
    cluster.net.refuse_links();
    for id in 1..=3 {
        cluster.open(id).await;
    }
    let members = (1..=3).map(|id| (NodeId(id), peer(id))).collect();
    cluster.group(1).initialize(members).await.unwrap();
    for number in 0..20 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    cluster.assert_all_contain(0..20).await;
    assert_eq!(frames(&cluster), 0);
    cluster.shutdown().await;
}
