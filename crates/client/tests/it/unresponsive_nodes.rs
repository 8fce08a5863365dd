//! Nodes that accept connections but do not respond: which calls wait for them, for how long, and when they
//! are penalised.

use std::net::TcpListener;
use std::time::Duration;

use eunoe_client::{Client, Outcome};
use futures::future::join_all;
use tonic::Code;

use crate::support::{Cluster, Fault, message, status};

fn no_leader() -> Fault {
    Fault::Refuse(status(Code::Unavailable, "NO_LEADER", "no_effect", None))
}

/// Returns a client that is connected to the only node. Its next call goes to an endpoint that never
/// completes a handshake while the returned listener exists.
async fn client_with_stalled_endpoint(cluster: &Cluster, connect: Duration) -> (Client, TcpListener) {
    let stalled = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut context = cluster.context();
    context.endpoints.push(stalled.local_addr().unwrap().to_string());
    context.timeouts.connect = connect;
    (Client::connect(context).await.unwrap(), stalled)
}

#[tokio::test]
async fn calls_go_elsewhere_while_one_waits_for_a_handshake() {
    let cluster = Cluster::start(1).await;
    let (client, _stalled) = client_with_stalled_endpoint(&cluster, Duration::from_secs(10)).await;
    let others = (0..100).map(|n| client.append(message("c", &format!("{n}"))));
    tokio::select! {
        biased;
        _ = client.append(message("c", "first")) => panic!("the other calls waited too"),
        acks = join_all(others) => assert!(acks.iter().all(Result::is_ok)),
    }
}

#[tokio::test]
async fn calls_queued_behind_a_failed_handshake_do_not_wait_again() {
    let cluster = Cluster::start(1).await;
    let (client, _stalled) = client_with_stalled_endpoint(&cluster, Duration::from_secs(1)).await;
    // The node rejects all calls but the first, so they queue behind the pending connection.
    (1..50).for_each(|_| cluster.state.fault(no_leader()));
    let calls = (0..50).map(|n| client.append(message("c", &format!("{n}"))));
    let acks = tokio::time::timeout(Duration::from_secs(10), join_all(calls)).await;
    assert!(acks.unwrap().iter().all(Result::is_ok));
}

#[tokio::test]
async fn an_unanswered_call_reports_the_last_reason_and_keeps_the_connection() {
    let cluster = Cluster::start(1).await;
    let mut context = cluster.context();
    context.timeouts.call = Duration::from_secs(1);
    let client = Client::connect(context).await.unwrap();
    cluster.state.fault(no_leader());
    cluster.state.fault(Fault::StoreThenHang);
    let error = client.append(message("c", "one")).await.err().unwrap();
    assert_eq!(
        (error.reason.as_ref(), error.outcome),
        ("NO_LEADER", Outcome::Unknown)
    );
    client.append(message("c", "two")).await.unwrap();
    assert_eq!(cluster.state.stored_texts(), ["one", "two"]);
    assert_eq!(*cluster.state.connections.lock().unwrap(), 1);
}

#[tokio::test]
async fn a_node_is_penalised_only_after_a_full_attempt_timeout() {
    let cluster = Cluster::start(2).await;
    let [other, leader] = &cluster.endpoints[..] else {
        panic!("there are two nodes");
    };
    *cluster.state.leader.lock().unwrap() = Some(leader.clone());
    let short = Duration::from_secs(1);
    let long = Duration::from_secs(20);
    for (attempt, call, expected_node) in [(long, short, leader), (short, long, other)] {
        let mut context = cluster.context();
        context.timeouts.attempt = attempt;
        context.timeouts.call = call;
        let client = Client::connect(context).await.unwrap();
        // The response identifies the leader.
        client.append(message("c", "one")).await.unwrap();
        cluster.state.fault(Fault::StoreThenHang);
        let answer = client.append(message("c", "two")).await;
        assert_eq!(answer.is_ok(), attempt < call);
        cluster.state.served_by.lock().unwrap().clear();
        client.append(message("c", "three")).await.unwrap();
        assert_eq!(
            *cluster.state.served_by.lock().unwrap(),
            std::slice::from_ref(expected_node)
        );
    }
}
