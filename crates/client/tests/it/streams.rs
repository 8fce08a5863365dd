//! `StreamAppend` and `TailConversation` over failing connections.

use std::time::Duration;

use crate::support::{Cluster, Fault, WITHHELD, message, status};
use eunoe_client::types::Ack;
use eunoe_client::{ClientError, Outcome, StreamOptions, TailEvent, TailStart, input};
use tonic::Code;

const TIMEOUT: Duration = Duration::from_mins(1);

/// Sends each (conversation, text) pair, and waits for all results.
async fn send_all(cluster: &Cluster, window: usize, all: &[(&str, String)]) -> Vec<Result<Ack, ClientError>> {
    let client = cluster.client().await;
    let mut appender = client.stream_append(StreamOptions {
        window,
        ..Default::default()
    });
    let mut pending = Vec::new();
    for (conversation, text) in all {
        pending.push(appender.send(message(conversation, text)).await.unwrap());
    }
    appender.finish().await;
    futures::future::join_all(pending).await
}

#[tokio::test]
async fn a_broken_stream_is_resent_in_order_without_duplicates() {
    let cluster = Cluster::start(3).await;
    for breaks_after in [3, 0, 17, 1] {
        (0..breaks_after).for_each(|_| cluster.state.fault(Fault::None));
        cluster.state.fault(Fault::StoreThenBreak);
    }
    let all: Vec<_> = (0..200).map(|n| ("c", format!("text {n}"))).collect();
    let results = send_all(&cluster, 16, &all).await;
    let seqs: Vec<_> = results.into_iter().map(|result| result.unwrap().seq).collect();
    assert_eq!(seqs, (1..=200).collect::<Vec<_>>());
    assert_eq!(
        cluster.state.stored_texts(),
        all.iter().map(|(_, text)| text.clone()).collect::<Vec<_>>()
    );

    // Every stream started with the first unacknowledged message and continued in order.
    let stored: Vec<_> = cluster
        .state
        .stored
        .lock()
        .unwrap()
        .iter()
        .map(|m| m.request_id.clone())
        .collect();
    let received = cluster.state.received.lock().unwrap().clone();
    for streams in received.chunk_by(|a, b| a.0 == b.0) {
        let indexes: Vec<_> = streams
            .iter()
            .map(|(_, id)| stored.iter().position(|s| s == id).unwrap())
            .collect();
        assert!(
            indexes
                .array_windows()
                .all(|[first, second]| *second == first + 1),
            "{indexes:?}"
        );
    }
    assert_eq!(received.chunk_by(|a, b| a.0 == b.0).count(), 5);
}

#[tokio::test]
async fn a_stream_moves_to_the_leader_once() {
    let cluster = Cluster::start(3).await;
    let take_served_by = || std::mem::take(&mut *cluster.state.served_by.lock().unwrap());
    let lead = |node: usize| *cluster.state.leader.lock().unwrap() = Some(cluster.endpoints[node].clone());
    let one_at_a_time = StreamOptions {
        window: 1,
        ..Default::default()
    };
    lead(2);
    let leader = cluster.endpoints[2].clone();
    let client = cluster.client().await;
    let mut appender = client.stream_append(one_at_a_time);
    let reach_leader = async {
        while !take_served_by().contains(&leader) {
            appender.send(message("c", "text")).await.unwrap().await.unwrap();
        }
    };
    tokio::time::timeout(TIMEOUT, reach_leader)
        .await
        .expect("the stream moves to the leader");
    let mut next = client.stream_append(StreamOptions::default());
    for appender in [&mut appender, &mut next] {
        for _ in 0..20 {
            appender.send(message("c", "text")).await.unwrap().await.unwrap();
        }
    }
    assert_eq!(take_served_by(), vec![leader; 40]);

    // A stream does not chase a leader hint that changes with every response.
    let mut appender = client.stream_append(StreamOptions::default());
    for n in 0..20 {
        lead(n % 2);
        appender.send(message("c", "text")).await.unwrap().await.unwrap();
    }
    appender.finish().await;
    assert!(take_served_by().chunk_by(|a, b| a == b).count() <= 2);
}

#[tokio::test]
async fn a_message_with_an_unknown_outcome_is_resent_before_later_ones() {
    let cluster = Cluster::start(1).await;
    cluster.state.fault(Fault::None);
    cluster.state.fault(Fault::Refuse(status(
        Code::Unavailable,
        "NO_LEADER",
        "unknown",
        None,
    )));
    cluster.state.fault(Fault::None);
    let full = status(
        Code::ResourceExhausted,
        "FULL",
        "no_effect",
        Some(Duration::from_millis(5)),
    );
    cluster.state.fault(Fault::Refuse(full));
    let all: Vec<_> = (0..50).map(|n| ("c", format!("text {n}"))).collect();
    let results = send_all(&cluster, 50, &all).await;
    assert!(results.iter().all(Result::is_ok));
    assert_eq!(
        cluster.state.stored_texts(),
        all.iter().map(|(_, text)| text.clone()).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a_rejection_after_a_lost_response_has_an_unknown_outcome() {
    for (fault, outcome, stored) in [
        (Fault::StoreThenBreak, Outcome::Unknown, 1),
        (Fault::None, Outcome::NoEffect, 1),
    ] {
        let cluster = Cluster::start(1).await;
        cluster.state.fault(fault);
        let erased = status(Code::FailedPrecondition, "ERASED", "no_effect", None);
        cluster.state.fault(Fault::Refuse(erased));
        let all = ["one", "two"].map(|text| ("c", text.to_owned()));
        let results = send_all(&cluster, 1, &all).await;
        let refused = results.iter().find_map(|result| result.as_ref().err()).unwrap();
        assert_eq!((refused.reason.as_ref(), refused.outcome), ("ERASED", outcome));
        assert_eq!(cluster.state.stored_texts().len(), stored);
    }
}

#[tokio::test]
async fn a_rejected_message_blocks_only_its_own_conversation() {
    let cluster = Cluster::start(1).await;
    cluster.state.fault(Fault::None);
    cluster.state.fault(Fault::Refuse(status(
        Code::FailedPrecondition,
        "CLOSED",
        "no_effect",
        None,
    )));
    cluster.state.fault(Fault::None);
    cluster.state.fault(Fault::StoreThenBreak);
    let all = ["a", "b", "a", "a", "b", "a", "b"].map(|conversation| (conversation, conversation.to_owned()));
    let results = send_all(&cluster, 100, &all).await;
    let reasons: Vec<_> = results
        .iter()
        .map(|result| result.as_ref().err().map(|e| e.reason.as_ref()))
        .collect();
    let later = Some("EARLIER_REFUSED");
    assert_eq!(reasons, [None, Some("CLOSED"), None, None, later, None, later]);
    assert_eq!(cluster.state.stored_texts(), ["a"; 4]);
}

#[tokio::test]
async fn an_oversized_message_blocks_only_its_own_conversation() {
    let cluster = Cluster::start(1).await;
    // Messages before the oversized one are still resent.
    cluster.state.fault(Fault::StoreThenBreak);
    let large = "x".repeat(5 * 1024 * 1024);
    let all = [("a", "one"), ("a", &*large), ("a", "three"), ("b", "four")];
    let all = all.map(|(conversation, text)| (conversation, text.to_owned()));
    let results = send_all(&cluster, 100, &all).await;
    let reasons: Vec<_> = results
        .iter()
        .map(|result| result.as_ref().err().map(|e| e.reason.as_ref()))
        .collect();
    let large = Some("REQUEST_TOO_LARGE");
    let later = Some("EARLIER_REFUSED");
    assert_eq!(reasons, [None, large, later, None]);
    assert_eq!(cluster.state.stored_texts(), ["one", "four"]);
}

#[tokio::test]
async fn a_stream_that_gives_up_fails_all_pending_messages() {
    let cluster = Cluster::start(1).await;
    let mut context = cluster.context();
    context.timeouts.call = Duration::from_millis(200);
    let client = eunoe_client::Client::connect(context).await.unwrap();
    (0..1_000).for_each(|_| {
        cluster.state.fault(Fault::Refuse(status(
            Code::Unavailable,
            "NO_LEADER",
            "unknown",
            None,
        )));
    });
    let mut appender = client.stream_append(StreamOptions::default());
    let first = appender.send(message("c", "one")).await.unwrap();
    let second = appender.send(message("c", "two")).await.unwrap();
    assert_eq!(first.await.err().unwrap().reason, "NO_LEADER");
    assert!(second.await.is_err());
    appender.finish().await;
    assert!(cluster.state.stored_texts().is_empty());
}

/// Follows the conversation until it is closed.
async fn follow(cluster: &Cluster, start: TailStart) -> Vec<u64> {
    let client = cluster.client().await;
    let mut tail = client.tail(input::by_ref("r"), "support", start).await.unwrap();
    let mut seqs = Vec::new();
    while let Some(event) = tail.next().await {
        match event.unwrap() {
            TailEvent::Message(message) => seqs.push(message.seq),
            TailEvent::Closed(_) => assert_eq!(tail.position(), Some("end")),
            TailEvent::Erased => seqs.push(0),
            TailEvent::Withheld => seqs.push(WITHHELD),
            TailEvent::Typing(_) | TailEvent::Edited(_) | TailEvent::Redacted(_) => {
                panic!("unexpected event")
            }
        }
    }
    seqs
}

#[tokio::test]
async fn a_tail_resumes_after_a_policy_change_and_reports_withheld_content() {
    let cluster = Cluster::start(2).await;
    *cluster.state.tails.lock().unwrap() = [vec![1, WITHHELD], vec![2]].into_iter().collect();
    assert_eq!(follow(&cluster, TailStart::AfterSeq(0)).await, [1, WITHHELD, 2]);
}

#[tokio::test]
async fn a_tail_resumes_elsewhere_without_gap_or_repeat() {
    let cluster = Cluster::start(2).await;
    // The second stream repeats a message. The third skips one, so the tail must reconnect.
    *cluster.state.tails.lock().unwrap() = [vec![1, 2, 3], vec![3, 4], vec![6, 7], vec![], vec![5, 6, 7]]
        .into_iter()
        .collect();
    assert_eq!(
        follow(&cluster, TailStart::AfterSeq(0)).await,
        [1, 2, 3, 4, 5, 6, 7]
    );
    let starts = cluster.state.tail_starts.lock().unwrap().clone();
    assert_eq!(
        starts,
        [
            "seq:0",
            "position:3",
            "position:4",
            "position:4",
            "position:4",
            "position:7"
        ]
    );
}

#[tokio::test]
async fn a_tail_reports_an_erasure_in_order_and_resumes_after_it() {
    let cluster = Cluster::start(2).await;
    *cluster.state.tails.lock().unwrap() = [vec![1, 0], vec![2]].into_iter().collect();
    assert_eq!(follow(&cluster, TailStart::AfterSeq(0)).await, [1, 0, 2]);
    assert_eq!(
        *cluster.state.tail_starts.lock().unwrap(),
        ["seq:0", "position:0", "position:2"]
    );
}

#[tokio::test]
async fn a_tail_from_now_keeps_its_start_when_it_reconnects() {
    let cluster = Cluster::start(2).await;
    let client = cluster.client().await;
    client
        .append_many(vec![message("c", "one"), message("c", "two")])
        .await;
    *cluster.state.tails.lock().unwrap() = [vec![], vec![3]].into_iter().collect();
    assert_eq!(follow(&cluster, TailStart::Now).await, [3]);
    assert_eq!(cluster.state.tail_starts.lock().unwrap()[..2], ["seq:2", "seq:2"]);
}
