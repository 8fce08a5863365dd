//! Tests which senders a node accepts messages from.

use std::assert_matches;

use openraft::raft::{AppendError, TransferLeaderRequest, VoteRequest};
use openraft::vote::RaftLeaderId as _;

use super::*;
use crate::codec::{RequestPart, decode_responses, encode_requests, encode_stored_vote};
use crate::codec::{
    SnapshotHeader, decode_append_result, decode_vote_response, encode_append, encode_header,
    encode_transfer, encode_vote_request,
};
use crate::peers_test::single_node;
use crate::types::{LeaderId, LogId, SnapshotMeta, StoredMembership};

const GROUP: GroupId = GroupId(1);
const OWN: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);
/// A term that the node has never seen.
const TERM: u64 = 9;

/// Returns the node's vote and last log id, which it includes in every pre-vote response.
async fn vote_and_last_log(node: &RaftNode) -> (Vote, Option<LogId>) {
    let request = VoteRequest::new(Vote::new(TERM, PEER.0), None);
    let body = encode_vote_request(&request);
    let answer = node.handle_call(PEER, GROUP, CallKind::PreVote, body).await;
    let answer = decode_vote_response(&answer.unwrap()).unwrap();
    (answer.vote, answer.last_log_id)
}

/// Builds a request without entries. A node that accepts it truncates its log if its entry at that index
/// differs from `last`.
fn append(vote: Vote, last: Option<LogId>) -> Bytes {
    encode_append(&AppendEntriesRequest {
        vote,
        prev_log_id: last,
        entries: Vec::new(),
        leader_commit: None,
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn impersonation_is_rejected_and_changes_nothing() {
    let (node, _group, _dir) = single_node(OWN, GROUP).await;
    let before = vote_and_last_log(&node).await;
    // In the last case the sender has this node's own certificate.
    for (from, named) in [(PEER, NodeId(3)), (PEER, OWN), (OWN, OWN)] {
        let vote = Vote::new_committed(TERM, named.0);
        let last = Some(LogId::new(LeaderId::new(TERM, named.0), 1));
        let candidate = encode_vote_request(&VoteRequest::new(vote, last));
        let transfer = encode_transfer(&TransferLeaderRequest::new(before.0, OWN.0, last));
        for (kind, body) in [
            (CallKind::Vote, candidate.clone()),
            (CallKind::PreVote, candidate),
            (CallKind::Heartbeat, append(vote, last)),
            (CallKind::TransferLeader, transfer),
        ] {
            let answer = node.handle_call(from, GROUP, kind, body).await;
            assert_matches!(answer, Err(ServeError::Impersonation), "{kind:?}");
        }
        let requests = stream::iter([append(vote, last)]);
        let answers = node.handle_append_stream(from, GROUP, requests).unwrap();
        let answers: Vec<_> = answers.collect().await;
        assert_matches!(&answers[..], [Err(ServeError::Impersonation)]);
        let meta = SnapshotMeta {
            last_log_id: last,
            last_membership: StoredMembership::default(),
        };
        let header = encode_header(&SnapshotHeader { vote, meta });
        let answer = node.handle_snapshot(from, GROUP, header, stream::empty()).await;
        assert_matches!(answer, Err(ServeError::Impersonation));
    }
    assert_eq!(vote_and_last_log(&node).await, before);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voters_claim_to_be_the_leader_is_trusted() {
    let (node, _group, _dir) = single_node(OWN, GROUP).await;
    // The sender counts as a voter, but was not elected.
    let vote = Vote::new_committed(TERM, PEER.0);
    let answer = node.handle_call(PEER, GROUP, CallKind::Heartbeat, append(vote, None));
    assert_eq!(decode_append_result(&answer.await.unwrap()), Ok(Ok(None)));
    assert!(vote_and_last_log(&node).await.0 >= vote);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_heartbeat_is_answered_as_in_a_stream() {
    let (node, _group, _dir) = single_node(OWN, GROUP).await;
    let (_, last) = vote_and_last_log(&node).await;
    let missing = LogId::new(LeaderId::new(TERM, PEER.0), 1_000);
    // The terms are far apart, because this node may win an election of its own in between.
    for (term, previous, expected) in [
        (10 * TERM, last, Ok(last)),
        (20 * TERM, Some(missing), Err(crate::codec::conflict(missing))),
    ] {
        let body = append(Vote::new_committed(term, PEER.0), previous);
        let answer = node.handle_call(PEER, GROUP, CallKind::Heartbeat, body).await;
        assert_eq!(decode_append_result(&answer.unwrap()), Ok(expected));
    }
    let outdated = append(Vote::new_committed(0, PEER.0), last);
    let answer = node.handle_call(PEER, GROUP, CallKind::Heartbeat, outdated).await;
    let answer = decode_append_result(&answer.unwrap());
    assert_matches!(answer, Ok(Err(AppendError::HigherVote(_))));
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_request_of_a_frame_is_checked_by_itself() {
    let (node, _group, _dir) = single_node(OWN, GROUP).await;
    let before = vote_and_last_log(&node).await;
    let forged = append(Vote::new_committed(TERM, 3), None);
    let requests = [
        (GROUP, None, forged.clone()),
        (GROUP, Some(CallKind::Heartbeat), forged.clone()),
        (GroupId(2), None, forged.clone()),
        (ALL_GROUPS, None, encode_requests(&[])),
        (
            GROUP,
            Some(CallKind::ReadPosition),
            encode_stored_vote(&Vote::new_committed(TERM, 3)),
        ),
    ];
    let parts = (0..).zip(requests).map(|(id, (group, call, body))| RequestPart {
        id,
        group,
        call,
        body,
    });
    let (frames, queued) = futures::channel::mpsc::unbounded();
    frames
        .unbounded_send(encode_requests(&Vec::from_iter(parts)))
        .unwrap();
    let mut answers = node.handle_append_stream(PEER, ALL_GROUPS, queued).unwrap();
    let mut served = Vec::new();
    while served.len() < 5 {
        let parts = decode_responses(&answers.next().await.unwrap().unwrap()).unwrap();
        served.extend(parts.into_iter().map(|part| (part.id, part.body.is_some())));
    }
    served.sort_unstable();
    assert_eq!(
        served,
        [(0, false), (1, false), (2, false), (3, false), (4, true)]
    );
    frames.unbounded_send(forged).unwrap();
    assert_matches!(answers.next().await, Some(Err(ServeError::Malformed(_))));
    assert_eq!(vote_and_last_log(&node).await, before);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_lacks_an_applied_entry_stops_the_node_unless_it_is_deposed() {
    let (node, group, _dir) = single_node(OWN, GROUP).await;
    let before = vote_and_last_log(&node).await;
    let send = async |term| {
        let other = LogId::new(LeaderId::new(term, PEER.0), group.applied().unwrap().index);
        let requests = stream::iter([append(Vote::new_committed(term, PEER.0), Some(other))]);
        node.handle_append_stream(PEER, GROUP, requests)
            .unwrap()
            .next()
            .await
            .unwrap()
    };
    assert!(send(0).await.is_ok());
    assert!(node.inner.failure.borrow().is_none());
    // Two histories can each have a leader of the same term.
    for term in [group.applied().unwrap().term, TERM] {
        assert_matches!(send(term).await, Err(ServeError::Stopped));
    }
    assert!(node.failed().await.what.contains("rolled back"));
    assert_eq!(vote_and_last_log(&node).await, before);
    node.shutdown().await;
}
