//! Concurrent appends that share calls. On the tests' single thread, appends that start together are all
//! queued before the first batch is sent.

use std::collections::BTreeSet;
use std::time::Duration;

use eunoe_client::types::Ack;
use eunoe_client::{Client, ClientError, Outcome};
use futures::FutureExt as _;
use futures::future::join_all;
use tonic::Code;

use crate::support::{Cluster, Fault, message, status};

async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start(1).await;
    let client = cluster.client().await.with_batched_appends();
    (cluster, client)
}

/// Appends one message to each conversation concurrently. Its text is its index.
async fn append_to(client: &Client, conversations: &[&str]) -> Vec<Result<Ack, ClientError>> {
    let all = conversations.iter().enumerate();
    join_all(all.map(|(index, id)| client.append(message(id, &index.to_string())))).await
}

fn calls(cluster: &Cluster) -> usize {
    *cluster.state.calls.lock().unwrap()
}

fn refusal(reason: &str) -> Fault {
    Fault::Refuse(status(Code::FailedPrecondition, reason, "no_effect", None))
}

#[tokio::test]
async fn concurrent_appends_share_a_call_and_get_their_own_acks() {
    let (cluster, client) = start().await;
    let acks = append_to(&client, &["a", "b", "c", "d"]).await;
    let stored = cluster.state.stored_texts();
    assert_eq!((stored.len(), calls(&cluster)), (4, 1));
    for (index, ack) in acks.into_iter().enumerate() {
        assert_eq!(stored[ack.unwrap().seq as usize - 1], index.to_string());
    }
}

#[tokio::test]
async fn a_refusal_is_that_of_a_plain_call_and_does_not_spread() {
    let (cluster, client) = start().await;
    cluster.state.fault(refusal("CONVERSATION_CLOSED"));
    let plain = cluster.client().await.append(message("a", "plain")).await;
    cluster.state.fault(refusal("CONVERSATION_CLOSED"));
    // More messages of one conversation than there are batches.
    let results = append_to(&client, &["a"; 8]).await;
    let errors: Vec<_> = results.into_iter().filter_map(Result::err).collect();
    assert_eq!(errors, [plain.err().unwrap()]);
    assert_eq!(cluster.state.stored_texts().len(), 7);
}

#[tokio::test]
async fn a_broken_call_is_retried_with_the_same_request_ids() {
    let (cluster, client) = start().await;
    cluster.state.fault(Fault::None);
    cluster.state.fault(Fault::StoreThenBreak);
    let acks = append_to(&client, &["a", "b", "c"]).await;
    let replayed = acks.iter().filter(|ack| ack.as_ref().unwrap().replayed);
    assert_eq!(replayed.count(), 2);
    assert_eq!(cluster.state.stored_texts().len(), 3);
    assert_eq!(BTreeSet::from_iter(cluster.state.received_ids()).len(), 3);
}

#[tokio::test]
async fn a_refusal_after_a_lost_batch_has_an_unknown_outcome() {
    let (cluster, client) = start().await;
    cluster.state.fault(Fault::StoreThenBreak);
    cluster.state.fault(refusal("CONVERSATION_CLOSED"));
    let error = client.append(message("a", "one")).await.err().unwrap();
    assert_eq!(
        (&*error.reason, error.outcome),
        ("CONVERSATION_CLOSED", Outcome::Unknown)
    );
}

#[tokio::test]
async fn a_delay_beyond_the_deadline_ends_the_append() {
    let (cluster, client) = start().await;
    let delay = Some(Duration::from_hours(1));
    let full = status(Code::ResourceExhausted, "QUOTA", "no_effect", delay);
    cluster.state.fault(Fault::Refuse(full));
    let error = client.append(message("a", "one")).await.err().unwrap();
    assert_eq!((&*error.reason, error.outcome), ("QUOTA", Outcome::NoEffect));
    assert_eq!(calls(&cluster), 1);
}

#[tokio::test]
async fn what_an_overloaded_node_has_refused_shares_calls_again() {
    let (cluster, client) = start().await;
    let delay = Some(Duration::from_millis(1));
    let overloaded = status(Code::ResourceExhausted, "OVERLOADED", "no_effect", delay);
    (0..100).for_each(|_| cluster.state.fault(Fault::Refuse(overloaded.clone())));
    let ids = Vec::from_iter((0..100).map(|number| format!("00{number}")));
    let acks = append_to(&client, &Vec::from_iter(ids.iter().map(String::as_str))).await;
    assert!(acks.iter().all(Result::is_ok));
    assert_eq!(cluster.state.stored_texts().len(), 100);
    // Each has its own backoff, but several end in the same millisecond.
    assert!(calls(&cluster) < 100, "{}", calls(&cluster));
}

#[tokio::test]
async fn a_cancelled_append_is_not_sent_and_leaves_the_others_alone() {
    let (cluster, client) = start().await;
    assert!(client.append(message("a", "cancelled")).now_or_never().is_none());
    client.append(message("b", "kept")).await.unwrap();
    assert_eq!(cluster.state.stored_texts(), ["kept"]);
}

#[tokio::test]
async fn appends_in_a_trace_keep_their_own_calls() {
    let (cluster, client) = start().await;
    let traceparent = format!("00-{}-{}-01", "a".repeat(32), "b".repeat(16));
    let acks = append_to(&client.in_trace(&traceparent).unwrap(), &["a", "b"]).await;
    assert!(acks.iter().all(Result::is_ok));
    assert_eq!(calls(&cluster), 2);
}

#[tokio::test]
async fn batches_find_the_leader_of_every_shard() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.endpoints[2].clone();
    *cluster.state.leader.lock().unwrap() = Some(leader.clone());
    let client = cluster.client().await.with_batched_appends();
    let shards = ["00", "01", "02", "03"];
    // Each round finds the leader of one more shard. A node that is still connecting may cost a round.
    for _ in 0..3 * shards.len() {
        assert!(append_to(&client, &shards).await.iter().all(Result::is_ok));
    }
    cluster.state.served_by.lock().unwrap().clear();
    assert!(append_to(&client, &shards).await.iter().all(Result::is_ok));
    assert_eq!(*cluster.state.served_by.lock().unwrap(), [leader]);
}
