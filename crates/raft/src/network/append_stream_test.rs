//! Tests how a leader handles append responses, using a peer that the test controls.

use eunoe_types::{GroupId, NodeId};
use openraft::vote::RaftLeaderId as _;
use tokio::sync::mpsc;

use super::*;
use crate::codec::encode_append_result;
use crate::peers_test::Peers;
use crate::types::{LeaderId, LogId};
use crate::{Blocking, Channel, Node, Target};

const PATIENCE: Duration = Duration::from_millis(1_500);

/// Returns the result that the leader, node 1, gets for a response that waited while the leader was paused
/// for `delay`.
async fn taken_after(
    still: Duration,
    result: StreamAppendResult<TypeConfig>,
) -> Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>> {
    let (answer, answers) = mpsc::unbounded_channel();
    let peer = Peer {
        group: GroupId(1),
        node: NodeId(1),
        target: Target {
            id: NodeId(2),
            node: Node::default(),
            channel: Channel::Append,
        },
        transport: Arc::new(Peers {
            answers: Mutex::new(Some(answers)),
            ..Peers::default()
        }),
        append_timeout: PATIENCE,
        snapshot_chunk_bytes: 1,
        blocking: Blocking::Inline,
        acknowledged: Arc::default(),
        holds: crate::log_store::Holds::default(),
        followers: crate::network::Followers::new(crate::watch::Sender::default().subscribe()),
    };
    let request = AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(last()),
        entries: Vec::new(),
        leader_commit: None,
    };
    let requests = stream::iter([request]).chain(stream::pending());
    let mut results = open(&peer, requests).await.expect("the peer is reachable");
    answer.send(encode_append_result(&result)).unwrap();
    tokio::time::advance(still).await;
    results.next().await.expect("an answer or an error")
}

fn last() -> LogId {
    LogId::new(LeaderId::new(1, 1), 7)
}

#[tokio::test(start_paused = true)]
async fn an_answer_from_before_a_long_pause_is_none() {
    let matched = Ok(Some(last()));
    let taken = taken_after(PATIENCE / 2, matched.clone()).await;
    assert!(taken.is_ok_and(|taken| taken == matched));
    // There may be a new leader by now.
    assert!(taken_after(PATIENCE, matched).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_leader_is_told_by_nobody_that_it_leads_in_a_higher_term() {
    for (leader, is_taken) in [(2, true), (3, true), (1, false)] {
        let higher = Err(StreamAppendError::HigherVote(Vote::new_committed(9, leader)));
        let taken = taken_after(Duration::ZERO, higher).await;
        assert_eq!(taken.is_ok(), is_taken, "node {leader}");
    }
}
