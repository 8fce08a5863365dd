//! Erasures while one node is partitioned from the others, or restarts from an older state.

use std::time::Duration;

use eunoe_client::types::{ContentState, Message};
use eunoe_client::{
    Client, ClientError, ErrorCode, MessagePages, MessageQuery, Tail, TailEvent, TailStart, input,
};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::forensics::NodeCopy;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use futures::future::join_all;

use crate::erasure::{
    MESSAGES, PURPOSE, SHORT_LEASE, TENANT, append_text, assert_erased, assert_intact, create_chat, erase,
    reason, subject,
};
use crate::security::forensics::kid;

/// Timeout for a call to a node that cannot respond.
const CALL_TIME: Duration = Duration::from_secs(4);
const CONTROL: u32 = 0;

/// A client for one node, with a short timeout.
pub(crate) async fn short_timeout_client(cluster: &Cluster, node: u64) -> Client {
    let mut context = cluster.context("platform", TENANT, Some(node));
    context.timeouts.call = CALL_TIME;
    connect(context).await
}

/// Reads an erased conversation and asserts that nothing in it is readable. Returns an error if the node does
/// not serve the read.
pub(crate) async fn check_unreadable(client: &Client, id: &str) -> Result<(), ClientError> {
    let (is_readable, result) = read_erased(client, id).await;
    assert!(!is_readable, "a message is readable");
    result
}

/// Reads an erased conversation. Returns whether anything was readable, and whether the read completed.
pub(crate) async fn read_erased(client: &Client, id: &str) -> (bool, Result<(), ClientError>) {
    let is_erased = |message: &Message| {
        message.state() == ContentState::Erased && message.parts.iter().all(|part| part.content.is_none())
    };
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), PURPOSE));
    let mut is_readable = false;
    loop {
        match pages.next_page().await {
            Ok(Some(page)) => is_readable |= !page.messages.iter().all(is_erased),
            Ok(None) => return (is_readable, Ok(())),
            Err(error) => return (is_readable, Err(error)),
        }
    }
}

/// Reads the first of several pages.
async fn start_reading(client: &Client, id: &str) -> MessagePages {
    let mut pages = client.list_messages(MessageQuery {
        page_size: 5,
        ..MessageQuery::all(input::by_id(id), PURPOSE)
    });
    assert_eq!(pages.next_page().await.unwrap().unwrap().messages.len(), 5);
    pages
}

/// Opens a tail and consumes the conversation's existing messages.
async fn start_tail(client: &Client, id: &str) -> Tail {
    let started = client.tail(input::by_id(id), PURPOSE, TailStart::AfterSeq(0));
    let mut tail = started.await.unwrap();
    for _ in 0..MESSAGES {
        assert!(matches!(
            tail.next().await.unwrap().unwrap(),
            TailEvent::Message(_)
        ));
    }
    tail
}

/// Waits until a partitioned node has dropped its keys. Its lease expires regardless of its own view of the
/// cluster.
pub(crate) async fn until_it_holds_no_keys(cluster: &Cluster, node: u64, client: &Client, id: &str) {
    until_true("the partitioned node holds no keys", async || {
        // Stagger the reads, so that some are in flight at the moment the lease expires.
        let reads = (0..4).map(async |turn| {
            tokio::time::sleep(turn * Duration::from_millis(400)).await;
            assert_unavailable(client, id).await;
        });
        join_all(reads).await;
        let nodes = cluster.status_of(node).await.nodes;
        let itself = nodes.into_iter().find(|row| row.id == node).unwrap();
        itself.unsealed == Some(false)
    })
    .await;
}

/// Asserts that a read fails as unavailable or times out, as it must on a node that cannot know what was
/// fenced.
pub(crate) async fn assert_unavailable(client: &Client, id: &str) {
    let refused = check_unreadable(client, id).await.unwrap_err();
    let unanswered = [ErrorCode::Unavailable, ErrorCode::DeadlineExceeded];
    assert!(unanswered.contains(&refused.code), "{refused}");
}

/// The leader of the control group, according to `node`.
pub(crate) async fn leader(cluster: &Cluster, node: u64) -> Option<u64> {
    let groups = cluster.status_of(node).await.groups;
    let control = groups.into_iter().find(|group| group.id == CONTROL);
    control.unwrap().leader
}

/// Partitions the node that `is_cut` selects (the control group's leader or another node) and erases a person
/// in the meantime.
async fn erase_while_partitioned(is_cut: impl Fn(u64, u64) -> bool) {
    let cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        cuttable: true,
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let leader_id = leader(&cluster, 1).await.unwrap();
    let mut nodes = cluster.nodes();
    let at = nodes.iter().position(|node| is_cut(*node, leader_id)).unwrap();
    let cut = nodes.remove(at);
    let cut_client = short_timeout_client(&cluster, cut).await;
    // Warm the node's caches with both conversations.
    for id in [&anna, &bert] {
        assert_intact(&cut_client, id).await;
    }
    let mut started = [
        start_reading(&cut_client, &anna).await,
        start_reading(&cut_client, &anna).await,
    ];
    let mut tail = start_tail(&cluster.client_of(cut, TENANT).await, &anna).await;

    cluster.cut_off(cut);
    let mut others = Vec::new();
    for node in &nodes {
        others.push(cluster.client_of(*node, TENANT).await);
    }
    erase(&others[0], subject("anna", false)).await;
    for node_client in &others {
        assert_erased(node_client, &anna).await;
        assert_intact(node_client, &bert).await;
    }
    assert_unavailable(&cut_client, &anna).await;
    until_it_holds_no_keys(&cluster, cut, &cut_client, &anna).await;
    for id in [&anna, &bert] {
        assert_unavailable(&cut_client, id).await;
    }
    assert!(
        started[0].next_page().await.is_err(),
        "an earlier page token bypassed the partition check"
    );

    cluster.heal();
    until_true("the node responds again", async || {
        check_unreadable(&cut_client, &anna).await.is_ok()
    })
    .await;
    let page = started[1].next_page().await.unwrap().unwrap();
    assert!(
        page.messages
            .iter()
            .all(|message| message.state() == ContentState::Erased)
    );
    let event = tokio::time::timeout(WAIT_TIMEOUT, tail.next()).await.unwrap();
    assert!(matches!(event.unwrap().unwrap(), TailEvent::Erased));
    let recovered = cluster.client_of(cut, TENANT).await;
    assert_erased(&recovered, &anna).await;
    assert_intact(&recovered, &bert).await;
    let refused = append_text(&recovered, &anna, "anna", "too late")
        .await
        .unwrap_err();
    assert_eq!(reason(&refused), "ERASED");
    append_text(&recovered, &bert, "bert", "in time").await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_cut_off_shows_nothing_that_was_erased_meanwhile() {
    erase_while_partitioned(|node, leader| node != leader).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_leader_that_is_cut_off_shows_nothing_that_was_erased_meanwhile() {
    erase_while_partitioned(|node, leader| node == leader).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_that_falls_back_to_an_older_state_shows_nothing_that_was_erased_since() {
    let mut cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    // Data written before this restart is flushed. Later data is only in the Raft log.
    let kept = create_chat(&client, "bert").await;
    cluster.stop().await;
    cluster.start_again().await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let carl = create_chat(&client, "carl").await;
    let killed = 3;
    let killed_client = short_timeout_client(&cluster, killed).await;
    for id in [&anna, &carl, &kept] {
        assert_intact(&killed_client, id).await;
    }
    // One fence that the node has applied but not flushed, and one that it never received.
    erase(&client, subject("anna", false)).await;
    assert_erased(&killed_client, &anna).await;
    cluster.kill(killed).await;
    let copy = NodeCopy::from(&cluster.node_dir(killed));
    assert!(
        !copy.keys().contains_key(&kid(&anna)),
        "the state was flushed, so the node does not fall back"
    );
    drop(copy);
    let awake = cluster.client_of(1, TENANT).await;
    erase(&awake, subject("carl", false)).await;

    let read = |id| assert_erased_from_start_up(&killed_client, id);
    let to_restart = [killed];
    tokio::join!(
        cluster.restart(&to_restart),
        read(&anna),
        read(&carl),
        read(&anna),
        read(&carl)
    );
    let recovered = cluster.client_of(killed, TENANT).await;
    for id in [&anna, &carl] {
        assert_erased(&recovered, id).await;
    }
    assert_intact(&recovered, &kept).await;
}

/// Reads continuously from before a node is up until it responds, asserting that nothing erased is readable.
pub(crate) async fn assert_erased_from_start_up(client: &Client, id: &str) {
    until_true("the node responds", async || {
        check_unreadable(client, id).await.is_ok()
    })
    .await;
}
