//! `Feed` against nodes that fail or stop responding.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use eunoe_client::{Client, Feed, SubscriptionId, TailEvent, TailStart, input};
use tonic::Code;

use crate::support::feed::Step::{self, Break, Close, Fail, Message};
use crate::support::{Cluster, status};

const TIMEOUT: Duration = Duration::from_mins(1);

async fn scripted(nodes: usize, scripts: Vec<Vec<Step>>) -> Cluster {
    let cluster = Cluster::start(nodes).await;
    *cluster.state.feeds.scripts.lock().unwrap() = scripts;
    cluster
}

fn subscribe(feed: &mut Feed) -> SubscriptionId {
    feed.subscribe(input::by_id("fe01"), "support", TailStart::AfterSeq(0))
}

/// Reads a feed to its end. Returns each subscription's sequence numbers, errors and close.
async fn drain(feed: &mut Feed) -> HashMap<SubscriptionId, Vec<String>> {
    let mut seen = HashMap::<_, Vec<_>>::new();
    while let Some((id, event)) = tokio::time::timeout(TIMEOUT, feed.next()).await.unwrap() {
        seen.entry(id).or_default().push(match event {
            Ok(TailEvent::Message(message)) => message.seq.to_string(),
            Ok(TailEvent::Closed(_)) => "closed".to_owned(),
            Ok(_) => panic!("the script has no such event"),
            Err(error) => error.reason.into_owned(),
        });
    }
    seen
}

/// The nodes and the starts of all subscriptions so far.
fn subscribed(cluster: &Cluster) -> (Vec<String>, Vec<String>) {
    let all = cluster.state.feeds.subscribed.lock().unwrap();
    all.iter().cloned().unzip()
}

#[tokio::test]
async fn a_subscription_resumes_without_a_gap_or_a_repeat() {
    let changed = status(Code::Aborted, "POLICY_CHANGED", "no_effect", None);
    let scripts = vec![
        vec![Message(1), Message(2), Break],
        vec![Message(2), Message(3), Fail(changed)],
        // The last message belongs to an attempt that was given up after the gap.
        vec![Message(5), Message(4)],
        vec![Message(4), Message(5), Close],
    ];
    let cluster = scripted(2, scripts).await;
    let mut feed = cluster.client().await.feed();
    let id = subscribe(&mut feed);
    assert_eq!(drain(&mut feed).await[&id], ["1", "2", "3", "4", "5", "closed"]);
    let (nodes, starts) = subscribed(&cluster);
    assert_eq!(starts, ["seq:0", "position:2", "position:3", "position:3"]);
    assert_ne!(nodes[0], nodes[1]);
}

#[tokio::test]
async fn an_idle_stream_is_replaced() {
    let cluster = scripted(2, vec![vec![Message(1)], vec![Message(2), Close]]).await;
    let mut context = cluster.context();
    context.timeouts.tail_silence = Duration::from_secs(2);
    let mut feed = Client::connect(context).await.unwrap().feed();
    let id = subscribe(&mut feed);
    assert_eq!(drain(&mut feed).await[&id], ["1", "2", "closed"]);
    let (nodes, _) = subscribed(&cluster);
    assert_ne!(nodes[0], nodes[1]);
}

#[tokio::test]
async fn an_error_or_a_cancellation_ends_only_its_subscription() {
    let absent = status(Code::NotFound, "NOT_FOUND", "no_effect", None);
    let scripts = vec![
        vec![Message(1), Message(2)],
        vec![Fail(absent)],
        vec![Message(1), Close],
    ];
    let cluster = scripted(1, scripts).await;
    let mut feed = cluster.client().await.feed();
    let [cancelled, bad, good] = [(); 3].map(|()| subscribe(&mut feed));
    let large = feed.subscribe(input::by_ref("x".repeat(5 << 20)), "support", TailStart::Now);
    assert_eq!(feed.len(), 4);
    let (id, refused) = feed.next().await.unwrap();
    assert_eq!(
        (id, &*refused.err().unwrap().reason),
        (large, "REQUEST_TOO_LARGE")
    );
    assert_eq!(feed.next().await.unwrap().0, cancelled);
    assert_eq!(feed.position(cancelled), Some("position:1"));
    feed.unsubscribe(cancelled);
    let seen = drain(&mut feed).await;
    assert_eq!(seen[&bad], ["NOT_FOUND"]);
    assert_eq!(seen[&good], ["1", "closed"]);
    assert_eq!((seen.len(), feed.len()), (2, 0));
}

#[tokio::test]
async fn a_subscription_is_given_up_if_the_wait_exceeds_the_timeout() {
    let hour = Some(Duration::from_hours(1));
    let full = status(Code::ResourceExhausted, "NODE_TAILS", "no_effect", hour);
    let cluster = scripted(1, vec![vec![Fail(full)]]).await;
    let mut feed = cluster.client().await.feed();
    let id = subscribe(&mut feed);
    assert_eq!(drain(&mut feed).await[&id], ["NODE_TAILS"]);
}

#[tokio::test]
async fn more_subscriptions_than_the_window_are_sent_in_batches() {
    let cluster = Cluster::start(1).await;
    let mut feed = cluster.client().await.feed();
    let ids: HashSet<_> = (0..4_500).map(|_| subscribe(&mut feed)).collect();
    let seen = drain(&mut feed).await;
    assert!(ids.iter().all(|id| seen[id] == ["closed"]));
    let batches = cluster.state.feeds.batches.lock().unwrap();
    assert_eq!(batches.iter().sum::<usize>(), 4_500);
    assert_eq!(batches.iter().max(), Some(&1_000));
}

#[tokio::test]
async fn a_subscription_moves_to_the_leader_and_the_next_starts_there() {
    let cluster = scripted(2, vec![vec![], vec![Message(1), Close]]).await;
    let client = cluster.client().await;
    // Connecting took the first turn, so the second node is next.
    let leader = &*cluster.endpoints[0];
    let follower = &*cluster.endpoints[1];
    *cluster.state.leader.lock().unwrap() = Some(leader.to_owned());
    let mut feed = client.feed();
    let id = subscribe(&mut feed);
    assert_eq!(drain(&mut feed).await[&id], ["1", "closed"]);
    subscribe(&mut feed);
    subscribe(&mut feed);
    drain(&mut feed).await;
    assert_eq!(subscribed(&cluster).0, [follower, leader, leader, leader]);
}

#[tokio::test]
async fn a_subscription_follows_each_later_leader_from_its_position() {
    let cluster = Cluster::start(2).await;
    let client = cluster.client().await;
    // Connecting took the first turn, so the second node is next.
    let first = &*cluster.endpoints[1];
    let second = &*cluster.endpoints[0];
    let elected = |seq, leader: &str| Step::MessageAfterElection {
        seq,
        leader: leader.to_owned(),
    };
    *cluster.state.feeds.scripts.lock().unwrap() = vec![
        vec![Message(1), elected(2, second)],
        vec![elected(3, first)],
        vec![Message(4), Close],
    ];
    let mut feed = client.feed();
    let id = subscribe(&mut feed);
    assert_eq!(drain(&mut feed).await[&id], ["1", "2", "3", "4", "closed"]);
    let (nodes, starts) = subscribed(&cluster);
    assert_eq!(nodes, [first, second, first]);
    assert_eq!(starts[1..], ["position:2", "position:3"]);
}
