//! Tests how a leader handles append responses, using a peer that the test controls.

use std::assert_matches;

use eunoe_types::{GroupId, NodeId};
use openraft::vote::RaftLeaderId as _;
use tokio::sync::mpsc;

use super::*;
use crate::codec::encode_append_result;
use crate::peers_test::MockTransport;
use crate::types::{LeaderId, LogId};
use crate::usage::usage_token;
use crate::{Blocking, Channel, Leadership, Members, Node, Target};

const TIMEOUT: Duration = Duration::from_millis(1_500);

/// The group runs until this is dropped.
type Running = crate::watch::Sender<Leadership>;

/// Returns the client of the leader, node 1, for node 2, a learner. Node 3 is a voter.
fn peer(transport: MockTransport) -> (Peer, Running) {
    let leadership = Leadership {
        members: Members {
            voters: vec![NodeId(1), NodeId(3)],
            ..Members::default()
        },
        ..Leadership::default()
    };
    let transport = Arc::new(transport);
    let links = crate::network::Links::new(transport.clone(), TIMEOUT);
    let running = Running::new(leadership);
    let peer = Peer {
        group: GroupId(1),
        node: NodeId(1),
        target: Target {
            id: NodeId(2),
            node: Node::default(),
            channel: Channel::Append,
        },
        transport,
        append_timeout: TIMEOUT,
        snapshot_chunk_bytes: 1,
        blocking: Blocking::Inline,
        acknowledged: Arc::default(),
        pins: crate::log_store::LogPins::default(),
        followers: crate::network::Followers::new(running.subscribe(), links.demands()),
        links,
    };
    (peer, running)
}

fn request() -> Request {
    AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(last()),
        entries: Vec::new(),
        leader_commit: None,
    }
}

/// Returns the result that the leader gets for a response. The response ends the stream.
async fn result_of(
    result: impl Into<Option<AppendResult<TypeConfig>>>,
) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
    let (answer, answers) = mpsc::unbounded_channel();
    let (peer, _running) = peer(MockTransport {
        answers: std::sync::Mutex::new(Some(answers)),
        ..MockTransport::default()
    });
    let requests = stream::iter([request()]).chain(stream::pending());
    let mut results = open(&peer, requests).await.expect("the peer is reachable");
    if let Some(result) = result.into() {
        answer.send(encode_append_result(&result)).unwrap();
    }
    drop(answer);
    results.next().await.expect("an answer or an error")
}

fn last() -> LogId {
    LogId::new(LeaderId::new(1, 1), 7)
}

#[tokio::test(start_paused = true)]
async fn a_higher_vote_that_names_the_leader_itself_is_rejected() {
    for (leader, is_accepted) in [(2, true), (3, true), (1, false)] {
        let higher = Err(AppendError::HigherVote(Vote::new_committed(9, leader)));
        let outcome = result_of(higher).await;
        assert_eq!(outcome.is_ok(), is_accepted, "node {leader}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_higher_vote_names_a_leader_only_if_that_is_a_voter() {
    for (leader, adopted) in [(2, Vote::new(9, 2)), (3, Vote::new_committed(9, 3))] {
        let higher = Err(AppendError::HigherVote(Vote::new_committed(9, leader)));
        let outcome = result_of(higher).await;
        assert_eq!(outcome.unwrap(), Err(AppendError::HigherVote(adopted)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_ends_without_a_response_has_failed() {
    assert!(result_of(None).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_stream_releases_the_log() {
    // It waits for the next request, or for a response that admits one.
    for ready in [1, IN_FLIGHT_MAX + 1] {
        let (_answer, answers) = mpsc::unbounded_channel();
        let (peer, _running) = peer(MockTransport {
            answers: std::sync::Mutex::new(Some(answers)),
            sends_in_background: true,
            ..MockTransport::default()
        });
        // openraft's requests own a reader of the log.
        let (token, users) = usage_token();
        let requests = stream::repeat_with(request).take(ready).chain(stream::pending());
        let requests = requests.inspect(move |_| drop(token.clone()));
        let mut results = open(&peer, requests).await.expect("the peer is reachable");
        assert_matches!(results.next().await, Some(Err(RPCError::Timeout(_))));
        drop(results);
        assert!(users.wait(TIMEOUT).await, "{ready} requests were ready");
    }
}

#[tokio::test(start_paused = true)]
async fn the_responses_end_with_the_requests_even_if_the_peer_keeps_the_stream_open() {
    let (answer, answers) = mpsc::unbounded_channel();
    let (peer, _running) = peer(MockTransport {
        answers: std::sync::Mutex::new(Some(answers)),
        sends_in_background: true,
        ..MockTransport::default()
    });
    let mut results = open(&peer, stream::iter([request()])).await.unwrap();
    tokio::time::sleep(TIMEOUT / 2).await;
    answer.send(encode_append_result(&Ok(Some(last())))).unwrap();
    assert_eq!(results.next().await.unwrap().unwrap(), Ok(Some(last())));
    let end = tokio::time::timeout(2 * TIMEOUT, results.next()).await;
    assert_matches!(end, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn the_responses_end_without_a_timeout_when_the_group_stops() {
    let (_answer, answers) = mpsc::unbounded_channel();
    let (peer, running) = peer(MockTransport {
        answers: std::sync::Mutex::new(Some(answers)),
        ..MockTransport::default()
    });
    let mut results = open(&peer, stream::iter([request()])).await.unwrap();
    drop(running);
    assert!(results.next().await.is_none());
}
