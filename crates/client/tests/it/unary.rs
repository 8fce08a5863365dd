//! Unary calls against faulty nodes: which calls are retried, and with which request id.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::support::{Authority, Cluster, Fault, message, status};
use eunoe_client::{Client, ErrorCode, MessageQuery, Outcome, Pem, Retry, input};
use futures::TryStreamExt as _;
use tonic::Code;

#[tokio::test]
async fn unavailable_then_ok() {
    let cluster = Cluster::start(1).await;
    cluster.state.fault(Fault::Refuse(status(
        Code::Unavailable,
        "NO_LEADER",
        "no_effect",
        None,
    )));
    let ack = cluster.client().await.append(message("c", "one")).await.unwrap();
    assert_eq!((ack.seq, ack.replayed), (1, false));
    assert_eq!(cluster.state.received_ids().len(), 2);
}

#[tokio::test]
async fn an_unknown_outcome_is_retried_with_the_same_id_and_a_deadline() {
    let cluster = Cluster::start(2).await;
    cluster.state.fault(Fault::StoreThenFail(status(
        Code::DeadlineExceeded,
        "TIMEOUT",
        "unknown",
        None,
    )));
    let ack = cluster.client().await.append(message("c", "one")).await.unwrap();
    assert!(ack.replayed);
    let received = cluster.state.received_ids();
    assert_eq!(received.len(), 2);
    assert_eq!(received[0], received[1]);
    assert!(!received[0].is_empty());
    assert_eq!(cluster.state.stored_texts(), ["one"]);
    assert_eq!(*cluster.state.deadlines.lock().unwrap(), [true, true]);
}

#[tokio::test]
async fn a_timed_out_call_reports_the_last_reason_and_an_unknown_outcome() {
    let cluster = Cluster::start(1).await;
    let refuse = |code, reason, outcome| {
        let refused = status(code, reason, outcome, None);
        cluster.state.fault(Fault::Refuse(refused));
    };
    refuse(Code::Unavailable, "NO_LEADER", "no_effect");
    // More failures than fit in the call's timeout.
    for _ in 0..100 {
        refuse(Code::DeadlineExceeded, "DEADLINE_EXCEEDED", "unknown");
    }
    let mut context = cluster.context();
    context.timeouts.call = Duration::from_secs(1);
    let client = Client::connect(context).await.unwrap();
    let error = client.append(message("c", "one")).await.err().unwrap();
    assert!(cluster.state.received_ids().len() > 1);
    assert_eq!(
        (error.reason.as_ref(), error.retry, error.outcome),
        ("NO_LEADER", Retry::SameRequestId, Outcome::Unknown)
    );
}

#[tokio::test]
async fn a_refusal_is_final() {
    let cluster = Cluster::start(1).await;
    cluster.state.fault(Fault::Refuse(status(
        Code::FailedPrecondition,
        "CLOSED",
        "no_effect",
        None,
    )));
    let error = cluster
        .client()
        .await
        .append(message("c", "one"))
        .await
        .err()
        .unwrap();
    assert_eq!(error.code, ErrorCode::FailedPrecondition);
    assert_eq!(
        (error.reason.as_ref(), error.retry, error.outcome),
        ("CLOSED", Retry::Never, Outcome::NoEffect)
    );
    assert_eq!(cluster.state.received_ids().len(), 1);
}

#[tokio::test]
async fn a_server_retry_delay_is_honoured_or_the_call_fails() {
    let cluster = Cluster::start(1).await;
    let full = |delay| Fault::Refuse(status(Code::ResourceExhausted, "QUOTA", "no_effect", Some(delay)));
    let client = cluster.client().await;
    cluster.state.fault(full(Duration::from_millis(5)));
    client.append(message("c", "one")).await.unwrap();
    assert_eq!(cluster.state.received_ids().len(), 2);

    // The requested delay exceeds the call's timeout, so the client does not retry.
    cluster.state.fault(full(Duration::from_hours(1)));
    let error = client.append(message("c", "two")).await.err().unwrap();
    assert_eq!(
        (error.code, error.retry),
        (ErrorCode::ResourceExhausted, Retry::AfterMs(3_600_000))
    );
    assert_eq!(cluster.state.received_ids().len(), 3);
}

#[tokio::test]
async fn an_unreachable_node_is_skipped() {
    let cluster = Cluster::start(1).await;
    let closed_port = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string();
    let mut context = cluster.context();
    context.endpoints = vec![closed_port, format!("https://{}", cluster.endpoints[0])];
    let client = Client::connect(context).await.unwrap();
    for text in ["one", "two", "three"] {
        client.append(message("c", text)).await.unwrap();
    }
    assert_eq!(cluster.state.stored_texts(), ["one", "two", "three"]);
}

#[tokio::test]
async fn a_node_of_another_authority_is_not_trusted() {
    let cluster = Cluster::start(1).await;
    let mut context = Authority::new().context(&cluster.endpoints);
    context.timeouts.connect = Duration::from_millis(300);
    let error = Client::connect(context).await.err().unwrap();
    assert_eq!(
        (error.reason.as_ref(), error.outcome),
        ("CONNECT_FAILED", Outcome::NoEffect)
    );
}

#[tokio::test]
async fn an_unusable_context_is_reported_before_connecting() {
    let authority = Authority::new();
    let mut context = authority.context(&["127.0.0.1:1".to_owned()]);
    context.certificate.as_mut().unwrap().key = Pem::Bytes(b"not a key".to_vec());
    let error = Client::connect(context).await.err().unwrap();
    assert_eq!(error.reason, "BAD_CONTEXT");
    assert!(error.to_string().contains("client key"), "{error}");
    let error = Client::connect(authority.context(&[])).await.err().unwrap();
    assert_eq!(error.reason, "BAD_CONTEXT");
}

#[tokio::test]
async fn a_batch_retries_only_retryable_messages_and_keeps_the_order() {
    let cluster = Cluster::start(1).await;
    cluster.state.fault(Fault::None);
    cluster.state.fault(Fault::StoreThenFail(status(
        Code::Unavailable,
        "LEADER_LOST",
        "unknown",
        None,
    )));
    cluster.state.fault(Fault::Refuse(status(
        Code::FailedPrecondition,
        "CLOSED",
        "no_effect",
        None,
    )));
    let input = [
        ("a", "a1"),
        ("a", "a2"),
        ("b", "b1"),
        ("a", "a3"),
        ("b", "b2"),
        ("a", "a4"),
    ];
    let messages = input
        .iter()
        .map(|(conversation, text)| message(conversation, text))
        .collect();
    let results = cluster.client().await.append_many(messages).await;
    assert_eq!(cluster.state.stored_texts(), ["a1", "a2", "a3", "a4"]);
    let reasons: Vec<_> = results
        .iter()
        .map(|result| result.as_ref().err().map(|e| e.reason.as_ref()))
        .collect();
    assert_eq!(
        reasons,
        [None, None, Some("CLOSED"), None, Some("EARLIER_REFUSED"), None]
    );
}

#[tokio::test]
async fn a_rejection_after_a_lost_batch_call_has_an_unknown_outcome() {
    let cluster = Cluster::start(1).await;
    cluster.state.fault(Fault::StoreThenBreak);
    let erased = status(Code::FailedPrecondition, "ERASED", "no_effect", None);
    cluster.state.fault(Fault::Refuse(erased));
    let results = cluster
        .client()
        .await
        .append_many(vec![message("c", "one")])
        .await;
    let refused = results[0].as_ref().err().unwrap();
    assert_eq!((&*refused.reason, refused.outcome), ("ERASED", Outcome::Unknown));
}

#[tokio::test]
async fn a_batch_larger_than_a_call_is_split() {
    let cluster = Cluster::start(1).await;
    let messages: Vec<_> = (0..2_345).map(|n| message("c", &format!("{n}"))).collect();
    let results = cluster.client().await.append_many(messages).await;
    let seqs: Vec<_> = results.into_iter().map(|result| result.unwrap().seq).collect();
    assert_eq!(seqs, (1..=2_345).collect::<Vec<_>>());
    assert_eq!(*cluster.state.calls.lock().unwrap(), 3);
}

#[tokio::test]
async fn all_pages_come_as_one_stream() {
    let cluster = Cluster::start(2).await;
    let client = cluster.client().await;
    client
        .append_many((0..25).map(|n| message("c", &format!("{n}"))).collect())
        .await;
    let mut query = MessageQuery::all(input::by_ref("r"), "support");
    query.page_size = 10;
    let messages: Vec<_> = client
        .list_messages(query)
        .into_stream()
        .try_collect()
        .await
        .unwrap();
    assert_eq!(
        messages.iter().map(|message| message.seq).collect::<Vec<_>>(),
        (1..=25).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn the_leader_is_tried_first_once_it_is_known() {
    let cluster = Cluster::start(3).await;
    let client = cluster.client().await;
    let first = "0a".repeat(16);
    let second = format!("0a{}", "ff".repeat(15));
    let take_served_by = || std::mem::take(&mut *cluster.state.served_by.lock().unwrap());
    let lead = |node: usize| *cluster.state.leader.lock().unwrap() = Some(cluster.endpoints[node].clone());
    for leader in [1, 2] {
        lead(leader);
        client.append(message(&first, "one")).await.unwrap();
        take_served_by();
        // Both conversations are in the same shard.
        for conversation in [&first, &second, &first, &second] {
            client.append(message(conversation, "two")).await.unwrap();
        }
        let query = MessageQuery::all(input::by_id(&second), "support");
        client.list_messages(query).next_page().await.unwrap();
        assert_eq!(take_served_by(), vec![cluster.endpoints[leader].clone(); 5]);
    }
    // The client never contacts a hinted address that is not one of its endpoints.
    *cluster.state.leader.lock().unwrap() = Some("127.0.0.1:1".to_owned());
    for _ in 0..4 {
        client.append(message(&first, "three")).await.unwrap();
    }
    assert!(take_served_by().len() == 4);
}

#[tokio::test]
async fn a_hint_to_an_unreachable_node_is_ignored() {
    let cluster = Cluster::start(2).await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let cut_off = listener.local_addr().unwrap().to_string();
    let tries = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&tries);
    tokio::spawn(async move {
        // Close each connection immediately.
        while listener.accept().await.is_ok() {
            counted.fetch_add(1, Ordering::Relaxed);
        }
    });
    let mut context = cluster.context();
    context.endpoints.push(cut_off.clone());
    *cluster.state.leader.lock().unwrap() = Some(cut_off);
    let client = Client::connect(context).await.unwrap();
    // The first response names the unreachable node as leader, so the second call tries it.
    for text in ["one", "two"] {
        client.append(message("c", text)).await.unwrap();
    }
    assert_eq!(tries.load(Ordering::Relaxed), 1);
    // The penalty has expired, so the node is back in the rotation.
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(2)).await;
    tokio::time::resume();
    client.append(message("c", "three")).await.unwrap();
    assert_eq!(tries.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn an_unknown_outcome_stays_unknown_after_a_refusal() {
    let cluster = Cluster::start(1).await;
    let client = cluster.client().await;
    for last in ["no_effect", "partial"] {
        for _ in 0..2 {
            for (code, outcome) in [(Code::Unavailable, "unknown"), (Code::FailedPrecondition, last)] {
                cluster
                    .state
                    .fault(Fault::Refuse(status(code, "REASON", outcome, None)));
            }
        }
        let append = client.append(message("c", "one")).await.err();
        let mut content = std::io::Cursor::new([0; 8]);
        let upload = client
            .put_attachment(Default::default(), &mut content, |_| ())
            .await
            .err();
        for error in [append.unwrap(), upload.unwrap()] {
            assert_eq!(
                (error.code, error.outcome),
                (ErrorCode::FailedPrecondition, Outcome::Unknown)
            );
        }
    }
}
