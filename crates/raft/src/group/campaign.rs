//! The first election after start-up.
//!
//! Nodes that start together would all wait a full election timeout for a leader that does not exist, so they
//! campaign immediately. The campaign starts with a pre-vote, which a leader and the nodes in contact with it
//! reject. A node that rejoins a healthy cluster therefore causes no disruption.

use eunoe_types::{GroupId, NodeId};
use tokio::time::{Instant, sleep};

use super::LeaderContact;
use super::read_index::current_vote;
use crate::RaftConfig;
use crate::state::machine::GroupRaft;

/// Campaigns until an election starts or a leader makes contact, and at most until openraft would campaign by
/// itself.
pub(crate) async fn campaign_at_startup(
    (group, own): (GroupId, NodeId),
    raft: GroupRaft,
    leader_contact: LeaderContact,
    config: RaftConfig,
) {
    let end = Instant::now() + config.election_timeout_min;
    let Ok((first_vote, members)) = raft
        .with_raft_state(|state| {
            (
                *state.vote_ref(),
                super::leadership::members(state.membership_state.effective()),
            )
        })
        .await
    else {
        return;
    };
    let Some((turn, _)) = (0..)
        .zip(members.by_preference(group))
        .find(|(_, voter)| *voter == own)
    else {
        return;
    };
    // Stagger the candidates: the preferred one may be down or lack entries.
    sleep(config.heartbeat_interval * turn).await;
    while Instant::now() < end
        && leader_contact.elapsed().is_none()
        && current_vote(&raft).await == Some(first_vote)
        && raft.trigger().elect(true).await.is_ok()
    {
        sleep(config.heartbeat_interval).await;
    }
}
