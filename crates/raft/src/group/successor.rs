//! Finds out who leads after a leadership transfer.
//!
//! openraft sends no heartbeats once a transfer has started, and waits for a call from the successor. A node
//! that cannot be called would report itself as the leader indefinitely, so it asks the voters.

use eunoe_types::NodeId;
use futures::future::join_all;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use tokio::time::{sleep, timeout};

use super::Members;
use super::leadership::members;
use crate::codec::{decode_vote_response, encode_vote_request};
use crate::network::Network;
use crate::state::machine::GroupRaft;
use crate::types::Vote;
use crate::{CallKind, Channel, RaftConfig, Target, watch};

/// After each transfer, polls the voters until this node knows a later leader.
pub(crate) async fn follow_successors(
    raft: GroupRaft,
    network: Network,
    mut transfers: watch::Receiver<Option<Vote>>,
    config: RaftConfig,
) {
    while transfers.changed().await.is_ok() {
        loop {
            sleep(config.heartbeat_interval).await;
            let state = raft
                .with_raft_state(|state| (*state.vote_ref(), members(state.membership_state.effective())));
            let Ok((own, members)) = state.await else { return };
            if own.is_committed() && *transfers.borrow() != Some(own) {
                break;
            }
            if let Some(vote) = later_leader(&network, own, &members, &config).await {
                // This is the heartbeat that the successor cannot deliver.
                let heartbeat = AppendEntriesRequest {
                    vote,
                    prev_log_id: None,
                    entries: Vec::new(),
                    leader_commit: None,
                };
                if raft.append_entries(heartbeat).await.is_err() {
                    return;
                }
            }
        }
    }
}

/// Returns the vote of another node that was elected after `own`, if a voter knows one. The question is a
/// pre-vote, which changes nothing on the voter.
async fn later_leader(network: &Network, own: Vote, members: &Members, config: &RaftConfig) -> Option<Vote> {
    let question = Vote::new(own.leader_id.term, network.node.0);
    let body = encode_vote_request(&VoteRequest::new(question, None));
    let limit = config.election_timeout_min;
    let mut calls = Vec::new();
    for (id, node) in &members.nodes {
        if *id != network.node && members.is_voter(*id) {
            let to = Target {
                id: *id,
                node: node.clone(),
                channel: Channel::Control,
            };
            let call = network
                .transport
                .call(to, network.group, CallKind::PreVote, body.clone(), limit);
            calls.push(timeout(limit, call));
        }
    }
    let answers = join_all(calls).await;
    answers
        .into_iter()
        .filter_map(|answer| decode_vote_response(&answer.ok()?.ok()?).ok())
        .map(|response| response.vote)
        .find(|vote| vote.is_committed() && *vote > own && NodeId(vote.leader_id.node_id) != network.node)
}
