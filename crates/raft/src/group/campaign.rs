//! The first election after a start.
//!
//! Nodes that start together would all wait for a leader that is not there, for an election timeout. So they ask at once. It is a pre-vote,
//! which a leader and whoever hears one refuse: a node that comes back to a cluster that works disturbs nothing.

use eunoe_types::{GroupId, NodeId};
use tokio::time::{Instant, sleep};

use super::Heard;
use super::read_index::vote_now;
use crate::RaftConfig;
use crate::state::machine::GroupRaft;

/// Stands for election until there is one or a leader is heard, and no longer than until openraft would by itself.
pub(crate) async fn stand_early(
    (group, own): (GroupId, NodeId),
    raft: GroupRaft,
    heard: Heard,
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
    // One after the other: the first may be down, or lack entries.
    sleep(config.heartbeat_interval * turn).await;
    while Instant::now() < end
        && heard.silence().is_none()
        && vote_now(&raft).await == Some(first_vote)
        && raft.trigger().elect(true).await.is_ok()
    {
        sleep(config.heartbeat_interval).await;
    }
}
