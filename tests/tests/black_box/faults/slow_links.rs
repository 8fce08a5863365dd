//! Real nodes over delayed links.

use std::time::{Duration, Instant};

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use crate::erasure::{MESSAGES, TENANT, append_text, create_chat};

async fn is_led_by(cluster: &Cluster, asked: u64, nodes: &[u64]) -> bool {
    let groups = cluster.status_of(asked).await.groups;
    groups
        .iter()
        .all(|group| group.leader.is_some_and(|leader| nodes.contains(&leader)))
}

/// Delays the leader's links, and writes through node 2 until the others lead.
async fn outlast_delay(one_way: Duration) {
    let cluster = Cluster::start_with(Setup {
        cuttable: true,
        ..Setup::default()
    })
    .await;
    let client = cluster.client_of(2, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    until_true("node 1 leads", async || is_led_by(&cluster, 2, &[1]).await).await;

    cluster.add_latency(1, one_way);
    let delayed = Instant::now();
    let mut longest = Duration::ZERO;
    let mut seq = MESSAGES;
    let mut append = async || {
        let started = Instant::now();
        seq += 1;
        assert_eq!(
            append_text(&client, &anna, "anna", "still served").await.unwrap(),
            seq
        );
        longest = longest.max(started.elapsed());
    };
    until_true("the other nodes lead", async || {
        append().await;
        is_led_by(&cluster, 2, &[2, 3]).await
    })
    .await;
    let moved = delayed.elapsed();
    append().await;
    eprintln!(
        "{one_way:?} each way: the leaders moved within {moved:?}, and the slowest write took {longest:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn writes_continue_when_the_links_of_the_leader_become_slow() {
    // Raft keeps the leader with the first two delays, and elects another with the last.
    for ms in [300, 650, 1_200] {
        outlast_delay(Duration::from_millis(ms)).await;
    }
}
