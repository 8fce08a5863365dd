//! Erasure calls: retries and their request ids, and watches that survive node failures.

use std::time::Duration;

use eunoe_client::erasure_types::{
    Erasure, ErasureGrade, ErasureKind, ErasureReason, ErasureState, RequestErasureRequest, Target,
};
use eunoe_client::{Client, ErrorCode, Waited};
use futures::TryStreamExt as _;
use tonic::Code;

use crate::support::erasure::{Step, cancelled, erasure_in_state, to};
use crate::support::{Cluster, status};

fn request(target: Target, request_id: &str) -> RequestErasureRequest {
    RequestErasureRequest {
        target: Some(target),
        request_id: request_id.to_owned(),
        reason: ErasureReason::SubjectRequest.into(),
        ..Default::default()
    }
}

fn subject(state: ErasureState) -> Erasure {
    erasure_in_state("e", state, ErasureKind::Subject)
}

/// An erasure that is DESTROYED with grade THRESHOLD while node 3 is unresponsive.
fn destroyed_except_node_3() -> Erasure {
    let mut erasure = subject(ErasureState::Destroyed);
    erasure.set_grade(ErasureGrade::Threshold);
    erasure.missing_nodes = vec![3];
    erasure
}

/// Returns the state's name, because the generated messages have no `Debug`.
fn state(erasure: &Erasure) -> &'static str {
    let name = erasure.state().as_str_name();
    name.strip_prefix("ERASURE_STATE_").unwrap()
}

/// Collects a watch's updates in order, as (state, grade, missing nodes).
async fn watch_updates(client: &Client) -> Vec<(&'static str, &'static str, Vec<u64>)> {
    let steps = client.erasures().watch("e").into_stream();
    let steps = steps.map_ok(|erasure| {
        let grade = erasure.grade().as_str_name();
        let grade = grade.strip_prefix("ERASURE_GRADE_").unwrap();
        (state(&erasure), grade, erasure.missing_nodes)
    });
    steps.try_collect().await.unwrap()
}

#[tokio::test]
async fn a_lost_response_is_retried_with_the_same_request_id() {
    let cluster = Cluster::start(2).await;
    let lost = status(Code::DeadlineExceeded, "TIMEOUT", "unknown", None);
    cluster
        .erasure_script
        .lost_responses
        .lock()
        .unwrap()
        .push_back(lost);
    let client = cluster.client().await;
    let target = Target::Subject("visitor/1".to_owned());
    let answer = client.erasures().request(request(target, "")).await.unwrap();
    assert!(
        !answer.created,
        "the previous attempt had already recorded the erasure"
    );
    assert_eq!(state(&answer.erasure), "FENCED");
    let received = cluster.erasure_script.requests.lock().unwrap();
    let ids: Vec<_> = received
        .iter()
        .map(|request| request.request_id.as_str())
        .collect();
    assert_eq!(ids, [&answer.request_id; 2]);
    assert!(!answer.request_id.is_empty());
    assert!(received.iter().all(|request| request.tenant == "acme"));
}

#[tokio::test]
async fn a_tenant_is_fenced_when_the_second_person_repeats_the_request_id() {
    let cluster = Cluster::start(1).await;
    let client = cluster.client().await;
    let ask = async |request_id: &str| {
        let request = request(Target::WholeTenant(true), request_id);
        client.erasures().request(request).await.unwrap()
    };
    let first = ask("").await;
    assert_eq!(state(&first.erasure), "REQUESTED");
    let second = ask(&first.request_id).await;
    assert_eq!((state(&second.erasure), second.created), ("FENCED", false));
    assert_eq!(second.erasure.id, first.erasure.id);
}

#[tokio::test]
async fn an_erasure_is_found_by_its_id_and_in_the_pages_newest_first() {
    let cluster = Cluster::start(1).await;
    for id in ["a", "b", "c"] {
        cluster.erasure_script.put(erasure_in_state(
            id,
            ErasureState::Fenced,
            ErasureKind::Conversation,
        ));
    }
    let client = cluster.client().await;
    assert_eq!(client.erasures().get("b").await.unwrap().id, "b");
    let unknown = client.erasures().get("d").await.err().unwrap();
    assert_eq!(unknown.code, ErrorCode::NotFound);
    for page_size in [0, 1, 3] {
        let all: Vec<_> = client
            .erasures()
            .list(page_size)
            .into_stream()
            .map_ok(|erasure| erasure.id)
            .try_collect()
            .await
            .unwrap();
        assert_eq!(all, ["c", "b", "a"]);
    }
}

#[tokio::test]
async fn a_watch_reports_each_change_once_despite_node_failures() {
    let cluster = Cluster::start(2).await;
    cluster.erasure_script.put(subject(ErasureState::Fenced));
    cluster.erasure_script.push_steps([
        Step::Break,
        to(subject(ErasureState::Rekeyed)),
        Step::End,
        // This node lags behind the previous one.
        to(subject(ErasureState::Fenced)),
        to(destroyed_except_node_3()),
        Step::Break,
        to(subject(ErasureState::Destroyed)),
    ]);
    assert_eq!(
        watch_updates(&cluster.client().await).await,
        [
            ("FENCED", "UNSPECIFIED", vec![]),
            ("REKEYED", "UNSPECIFIED", vec![2, 3]),
            ("DESTROYED", "THRESHOLD", vec![3]),
            ("DESTROYED", "FULL", vec![]),
        ]
    );
    assert_eq!(*cluster.erasure_script.watches.lock().unwrap(), 4);
}

#[tokio::test]
async fn a_watch_ends_when_no_node_is_missing_at_any_grade() {
    for (grade, name) in [
        (ErasureGrade::Threshold, "THRESHOLD"),
        (ErasureGrade::Evidence, "EVIDENCE"),
    ] {
        let cluster = Cluster::start(1).await;
        cluster.erasure_script.put(destroyed_except_node_3());
        let mut last = subject(ErasureState::Destroyed);
        last.set_grade(grade);
        cluster.erasure_script.push_steps([to(last)]);
        let steps = watch_updates(&cluster.client().await).await;
        let expected = [("DESTROYED", "THRESHOLD", vec![3]), ("DESTROYED", name, vec![])];
        assert_eq!(steps, expected);
    }
}

#[tokio::test]
async fn an_idle_watch_is_reopened() {
    let cluster = Cluster::start(2).await;
    cluster.erasure_script.put(subject(ErasureState::Fenced));
    let mut context = cluster.context();
    context.timeouts.tail_silence = Duration::from_millis(50);
    let client = Client::connect(context).await.unwrap();
    let mut watch = client.erasures().watch("e");
    let first = watch.next().await.unwrap().unwrap();
    assert_eq!(state(&first), "FENCED");
    // No open stream reports this change.
    cluster.erasure_script.replace(subject(ErasureState::Destroyed));
    let next = watch.next().await.unwrap().unwrap();
    assert_eq!(state(&next), "DESTROYED");
    assert!(watch.next().await.is_none());
}

#[tokio::test]
async fn watching_an_unknown_erasure_fails_with_not_found() {
    let cluster = Cluster::start(1).await;
    let client = cluster.client().await;
    let mut watch = client.erasures().watch("e");
    assert_eq!(
        watch.next().await.unwrap().err().unwrap().code,
        ErrorCode::NotFound
    );
    assert!(watch.next().await.is_none());
}

#[tokio::test]
async fn waiting_ends_at_or_after_the_requested_state() {
    let cluster = Cluster::start(1).await;
    cluster.erasure_script.put(subject(ErasureState::Requested));
    cluster
        .erasure_script
        .push_steps([to(subject(ErasureState::Rekeyed)), to(destroyed_except_node_3())]);
    let client = cluster.client().await;
    let wait = async |state, within| client.erasures().wait_for("e", state, within).await.unwrap();
    let long = Duration::from_hours(1);
    for (target_state, reached) in [
        (ErasureState::Fenced, "REKEYED"),
        (ErasureState::Destroyed, "DESTROYED"),
    ] {
        let Waited::Reached(erasure) = wait(target_state, long).await else {
            panic!("the wait must not time out")
        };
        assert_eq!(state(&erasure), reached);
    }
}

#[tokio::test]
async fn a_timed_out_wait_returns_the_last_known_state() {
    let cluster = Cluster::start(1).await;
    cluster.erasure_script.put(subject(ErasureState::Rekeyed));
    let client = cluster.client().await;
    let erasures = client.erasures();
    // The watch sends nothing after its first update, however long the wait is.
    let waited = erasures
        .wait_for("e", ErasureState::Destroyed, Duration::from_secs(3))
        .await;
    let Waited::TimeOver(Some(erasure)) = waited.unwrap() else {
        panic!("expected a timeout with the last known state")
    };
    assert_eq!(erasure.missing_nodes, [2, 3]);
    let unknown = erasures
        .wait_for("x", ErasureState::Destroyed, Duration::from_mins(1))
        .await;
    assert_eq!(unknown.err().unwrap().code, ErrorCode::NotFound);
}

#[tokio::test]
async fn cancel_is_retried_after_a_lost_response_and_ends_watches() {
    let cluster = Cluster::start(2).await;
    cluster.erasure_script.put(subject(ErasureState::Fenced));
    let lost = status(Code::Unavailable, "OUTCOME_UNKNOWN", "unknown", None);
    cluster
        .erasure_script
        .lost_responses
        .lock()
        .unwrap()
        .push_back(lost);
    let client = cluster.client().await;
    let erasure = client.erasures().cancel("e").await.unwrap();
    assert_eq!((state(&erasure), erasure.keys_left), ("CANCELLED", 0));
    // A cancellation is the final update, and ends a wait for a later state.
    cluster.erasure_script.replace(subject(ErasureState::Fenced));
    cluster
        .erasure_script
        .push_steps([to(cancelled(&subject(ErasureState::Fenced)))]);
    let waited = client
        .erasures()
        .wait_for("e", ErasureState::Destroyed, Duration::from_mins(1))
        .await;
    assert!(
        matches!(waited, Ok(Waited::Cancelled(_))),
        "a cancellation must not count as reaching the state"
    );
    let steps: Vec<_> = watch_updates(&client)
        .await
        .into_iter()
        .map(|step| step.0)
        .collect();
    assert_eq!(steps, ["CANCELLED"]);

    cluster.erasure_script.replace(subject(ErasureState::Rekeyed));
    let refused = client.erasures().cancel("e").await.err().unwrap();
    assert_eq!(refused.code, ErrorCode::FailedPrecondition);
}
