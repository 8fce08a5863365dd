//! One node of three can call its peers, but they cannot call it. The other two serve everything.

use std::fs;

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use crate::erasure::{
    MESSAGES, TENANT, append_text, assert_erased, create_chat, erase, read_conversation, subject,
    until_shared_among, wait_for,
};

/// Enough conversations to have some in every data group.
const CHATS: usize = 16;

/// Creates the conversations, and returns the name and id of each.
async fn create_chats(cluster: &Cluster) -> Vec<(String, String)> {
    let client = cluster.client(TENANT).await;
    let mut chats = Vec::new();
    for number in 0..CHATS {
        let name = format!("person-{number}");
        let id = create_chat(&client, &name).await;
        chats.push((name, id));
    }
    chats
}

/// The leader of each group, according to `node`.
async fn leaders(cluster: &Cluster, node: u64) -> Vec<Option<u64>> {
    let groups = cluster.status_of(node).await.groups;
    groups.into_iter().map(|group| group.leader).collect()
}

/// Asserts that the healthy nodes lead all groups, and that each of them writes and reads every conversation.
async fn assert_majority_serves(cluster: &Cluster, healthy: [u64; 2], chats: &[(String, String)]) {
    let is_healthy = |leader: &Option<u64>| leader.is_some_and(|leader| healthy.contains(&leader));
    for (node, messages) in healthy.into_iter().zip(MESSAGES + 1..) {
        until_true("the healthy nodes lead all groups", async || {
            leaders(cluster, node).await.iter().all(is_healthy)
        })
        .await;
        let client = cluster.client_of(node, TENANT).await;
        for (name, id) in chats {
            let seq = append_text(&client, id, name, "still served").await.unwrap();
            assert_eq!(seq, messages);
            assert_eq!(read_conversation(&client, id).await.0.len() as u64, messages);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_cannot_be_called_gives_up_every_group() {
    let cluster = Cluster::start_with(Setup {
        cuttable: true,
        ..Setup::default()
    })
    .await;
    let chats = create_chats(&cluster).await;
    // Node 1 is the preferred leader of the control group.
    until_true("node 1 leads the control group", async || {
        leaders(&cluster, 1).await.first() == Some(&Some(1))
    })
    .await;

    cluster.block_calls_to(1);
    assert_majority_serves(&cluster, [2, 3], &chats).await;
    until_true("node 1 knows that it does not lead", async || {
        !leaders(&cluster, 1).await.contains(&Some(1))
    })
    .await;
    let client = cluster.client_of(2, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Rekeyed).await;
    assert_erased(&client, &anna).await;

    cluster.heal();
    until_true("node 1 leads the control group again", async || {
        leaders(&cluster, 2).await.first() == Some(&Some(1))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_counts_only_if_a_new_connection_would_work() {
    let cluster = Cluster::start_with(Setup {
        cuttable: true,
        ..Setup::default()
    })
    .await;
    let operator = cluster.operator_of(1).await;
    let may_stop = async |node| operator.cluster().check_stop(vec![node]).await.unwrap().ok;
    until_true("node 2 may stop", async || may_stop(2).await).await;

    cluster.refuse_new_connections_to(3);
    until_true("node 2 must not stop", async || !may_stop(2).await).await;
    let status = cluster.status_of(1).await;
    assert!(status.nodes[2].reachable, "the open connection works");
    let is_broken = |to| {
        status
            .links
            .iter()
            .any(|it| it.to_node_id == to && it.round_trip_us.is_none())
    };
    assert_eq!([1, 2, 3].map(is_broken), [false, false, true]);
    until_true("node 3 may stop", async || may_stop(3).await).await;

    cluster.heal();
    until_true("node 2 may stop again", async || may_stop(2).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_nodes_serve_after_a_restart_of_all_with_one_at_another_address() {
    let mut cluster = Cluster::start().await;
    let chats = create_chats(&cluster).await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    cluster.kill_all().await;
    let config = fs::read_to_string(cluster.config(3)).unwrap();
    let (before, listen) = config.split_once("[listen]").unwrap();
    let moved = listen.replacen("peer = \"127.0.0.1:", "peer = \"127.0.0.23:", 1);
    assert_ne!(moved, listen);
    fs::write(cluster.config(3), format!("{before}[listen]{moved}")).unwrap();

    let (_child, process) = cluster.start_as_child(3).await;
    cluster.restart(&[1, 2]).await;
    assert_majority_serves(&cluster, [1, 2], &chats).await;
    assert!(process.is_alive());
}
