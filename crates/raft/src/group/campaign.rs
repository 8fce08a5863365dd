//! When this node runs for election: immediately after start-up, and late while another node would lead
//! better.
//!
//! Nodes that start together would all wait a full election timeout for a leader that does not exist, so they
//! campaign immediately. The campaign starts with a pre-vote, which a leader and the nodes in contact with it
//! reject. A node that rejoins a healthy cluster therefore causes no disruption.

use eunoe_types::NodeId;
use tokio::time::{Instant, sleep};

use super::read_index::current_vote;
use super::{GroupHandle, LeaderContact, Tombstone};
use crate::RaftConfig;
use crate::state::machine::GroupRaft;

/// How many election timeouts other nodes get to elect one of themselves. They need up to two, because the
/// last leader's lease must expire first.
const DEFERRED_TIMEOUTS: u32 = 3;

impl GroupHandle {
    /// Leaves elections to other nodes, which have been the better leaders since the given time, or ends
    /// that. The caller must repeat the call periodically.
    ///
    /// This node still runs for election if the group stays without a leader, because it may be the only one
    /// with all entries. It also accepts a leadership transfer.
    pub fn defer_elections(&self, since: Option<Instant>) {
        let limit = self.inner.election_timeout_max * DEFERRED_TIMEOUTS;
        let has_leader = self.time_since_quorum().is_some_and(|elapsed| elapsed < limit);
        let defers = since.is_some_and(|since| has_leader || since.elapsed() < limit);
        self.inner
            .raft
            .runtime_config()
            .elect(!defers && !self.inner.tombstone.forbids_campaign());
    }
}

/// Campaigns until an election starts or a leader makes contact, and at most until openraft would campaign by
/// itself.
pub(crate) async fn campaign_at_startup(
    own: NodeId,
    raft: GroupRaft,
    leader_contact: LeaderContact,
    tombstone: Tombstone,
    config: RaftConfig,
) {
    tombstone.outgrow(&raft, config.heartbeat_interval).await;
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
        .zip(members.by_preference())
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
