//! Tests how a leader handles append responses, using a peer that the test controls.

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

/// Returns the client of the leader, node 1, for node 2, a learner. Node 3 is a voter.
fn peer(transport: MockTransport) -> Peer {
    let leadership = Leadership {
        members: Members {
            voters: vec![NodeId(1), NodeId(3)],
            ..Members::default()
        },
        ..Leadership::default()
    };
    let transport = Arc::new(transport);
    let links = crate::network::Links::new(transport.clone(), TIMEOUT);
    Peer {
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
        followers: crate::network::Followers::new(
            crate::watch::Sender::new(leadership).subscribe(),
            links.demands(),
        ),
        links,
    }
}

fn request() -> Request {
    AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(last()),
        entries: Vec::new(),
        leader_commit: None,
    }
}

/// Returns the result that the leader gets for a response that waited while the leader was paused for `delay`.
/// The response ends the stream.
async fn result_after(
    delay: Duration,
    result: impl Into<Option<StreamAppendResult<TypeConfig>>>,
) -> Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>> {
    let (answer, answers) = mpsc::unbounded_channel();
    let peer = peer(MockTransport {
        answers: std::sync::Mutex::new(Some(answers)),
        ..MockTransport::default()
    });
    let requests = stream::iter([request()]).chain(stream::pending());
    let mut results = open(&peer, requests).await.expect("the peer is reachable");
    if let Some(result) = result.into() {
        answer.send(encode_append_result(&result)).unwrap();
    }
    drop(answer);
    tokio::time::advance(delay).await;
    results.next().await.expect("an answer or an error")
}

fn last() -> LogId {
    LogId::new(LeaderId::new(1, 1), 7)
}

#[tokio::test(start_paused = true)]
async fn a_response_from_before_a_long_pause_is_discarded() {
    let matched = Ok(Some(last()));
    let outcome = result_after(TIMEOUT / 2, matched.clone()).await;
    assert!(outcome.is_ok_and(|outcome| outcome == matched));
    // There may be a new leader by now.
    assert!(result_after(TIMEOUT, matched).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_higher_vote_that_names_the_leader_itself_is_rejected() {
    for (leader, is_accepted) in [(2, true), (3, true), (1, false)] {
        let higher = Err(StreamAppendError::HigherVote(Vote::new_committed(9, leader)));
        let outcome = result_after(Duration::ZERO, higher).await;
        assert_eq!(outcome.is_ok(), is_accepted, "node {leader}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_higher_vote_names_a_leader_only_if_that_is_a_voter() {
    for (leader, adopted) in [(2, Vote::new(9, 2)), (3, Vote::new_committed(9, 3))] {
        let higher = Err(StreamAppendError::HigherVote(Vote::new_committed(9, leader)));
        let outcome = result_after(Duration::ZERO, higher).await;
        assert_eq!(outcome.unwrap(), Err(StreamAppendError::HigherVote(adopted)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_ends_without_a_response_has_failed() {
    assert!(result_after(Duration::ZERO, None).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_stream_releases_the_log() {
    // It waits for the next request, or for a response that admits one.
    for ready in [1, IN_FLIGHT_MAX + 1] {
        let (_answer, answers) = mpsc::unbounded_channel();
        let peer = peer(MockTransport {
            answers: std::sync::Mutex::new(Some(answers)),
            sends_in_background: true,
            ..MockTransport::default()
        });
        // openraft's requests own a reader of the log.
        let (token, users) = usage_token();
        let requests = stream::repeat_with(request).take(ready).chain(stream::pending());
        let requests = requests.inspect(move |_| drop(token.clone()));
        let mut results = open(&peer, requests).await.expect("the peer is reachable");
        assert!(matches!(results.next().await, Some(Err(RPCError::Timeout(_)))));
        drop(results);
        assert!(users.wait(TIMEOUT).await, "{ready} requests were ready");
    }
}
