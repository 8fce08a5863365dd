//! The ReadIndex quorum check (ADR 0015). The leader sends heartbeats to the fewest followers that make a
//! majority, choosing those that responded first in the last round.
//!
//! openraft's own check is not used, because it contacts all voters every time.

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::{GroupId, NodeId};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, sleep_until};

use super::read_index::ReadIndexCandidate;
use crate::codec::{decode_append_result, encode_append};
use crate::network::{AckTracker, Followers, Links, Urgency};
use crate::rounds::Latch;
use crate::{CallKind, Channel, Node, Target};

/// After this long without a majority, heartbeats go to all voters with no request outstanding. The delay
/// then doubles, up to the maximum below.
const RETRY_DELAY: Duration = Duration::from_millis(10);
const RETRY_DELAY_MAX: Duration = Duration::from_millis(160);
/// Every this many rounds all voters are contacted from the start, in case another one has become faster.
const FULL_ROUND_INTERVAL: u64 = 128;

/// A heartbeat reply: the follower, the round, and whether it still accepts this leader.
type HeartbeatReply = (NodeId, u64, bool);

/// The quorum checks of one group's leader.
pub(super) struct ReadQuorumCheck {
    group: GroupId,
    links: Links,
    acknowledged: Arc<AckTracker>,
    followers: Followers,
    timeout: Duration,
    round: u64,
    /// The followers that confirmed the last round.
    fastest: Vec<NodeId>,
    /// Heartbeats in flight, at most one per follower. They outlive their round, because HTTP/2 treats many
    /// cancelled calls as an attack.
    in_flight: FuturesUnordered<BoxFuture<'static, HeartbeatReply>>,
    /// The followers with a heartbeat outstanding, and its round.
    outstanding: Vec<(NodeId, u64)>,
}

impl ReadQuorumCheck {
    /// A heartbeat counts as unanswered after `timeout`.
    pub(super) fn new(
        group: GroupId,
        links: Links,
        acknowledged: Arc<AckTracker>,
        followers: Followers,
        timeout: Duration,
    ) -> Self {
        Self {
            group,
            links,
            acknowledged,
            followers,
            timeout,
            round: 0,
            fastest: Vec::new(),
            in_flight: FuturesUnordered::new(),
            outstanding: Vec::new(),
        }
    }

    /// Waits until a majority accepts the leader of `candidate`, counting only heartbeats sent after this
    /// call. A rejection does not end the wait: one follower must not prevent the others from forming a
    /// majority. `placing` is dropped once the first heartbeats are queued.
    pub(super) async fn confirm(&mut self, candidate: &ReadIndexCandidate, mut placing: Option<Latch>) {
        self.round += 1;
        // Prefer the followers that get a frame for the entries anyway.
        if self.fastest.iter().any(|id| self.followers.is_surplus(*id)) {
            let voters = candidate.voters().map(|(id, _)| id);
            self.fastest = voters.filter(|id| !self.followers.is_surplus(*id)).collect();
        }
        let asks_all =
            self.round.is_multiple_of(FULL_ROUND_INTERVAL) || !candidate.is_confirmed_by(&self.fastest);
        let first = candidate
            .voters()
            .filter(|(id, _)| asks_all || self.fastest.contains(id));
        let mut to_ask: Vec<_> = first.collect();
        let mut confirmed = Vec::new();
        let mut retry_delay = RETRY_DELAY;
        let mut retry_at = Instant::now() + retry_delay;
        while !candidate.is_confirmed_by(&confirmed) {
            to_ask.retain(|(id, node)| !self.send_heartbeat(*id, node, candidate));
            drop(placing.take());
            tokio::select! {
                biased;
                Some((id, round, follows)) = self.next_reply() => {
                    if follows && round == self.round {
                        confirmed.push(id);
                    }
                }
                () = sleep_until(retry_at) => {
                    to_ask = candidate.voters().filter(|(id, _)| !self.outstanding.contains(&(*id, self.round))).collect();
                    retry_delay = RETRY_DELAY_MAX.min(2 * retry_delay);
                    retry_at = Instant::now() + retry_delay;
                }
            }
            to_ask.retain(|(id, _)| !confirmed.contains(id));
        }
        self.fastest = confirmed;
    }

    /// Drains the replies that no round is waiting for. Never returns.
    pub(super) async fn idle<T>(&mut self) -> T {
        while self.next_reply().await.is_some() {}
        std::future::pending().await
    }

    async fn next_reply(&mut self) -> Option<HeartbeatReply> {
        let reply = self.in_flight.next().await?;
        self.outstanding.retain(|(id, _)| *id != reply.0);
        Some(reply)
    }

    /// Sends a heartbeat, unless one to this follower is outstanding.
    fn send_heartbeat(&mut self, id: NodeId, node: &Node, candidate: &ReadIndexCandidate) -> bool {
        if self.outstanding.iter().any(|(follower, _)| *follower == id) {
            return false;
        }
        let to = Target {
            id,
            node: node.clone(),
            channel: Channel::Control,
        };
        let body = encode_append(&AppendEntriesRequest {
            vote: candidate.vote,
            // A follower that lost entries may also have lost a vote. This makes it reject the heartbeat.
            prev_log_id: self.acknowledged.last(id, &candidate.vote),
            entries: Vec::new(),
            leader_commit: None,
        });
        let round = self.round;
        let timeout = self.timeout;
        let call = self
            .links
            .call(to, self.group, CallKind::Heartbeat, body, Urgency::Now, timeout);
        let reply = tokio::time::timeout(timeout, call).map(move |answer| {
            let answer = answer.ok().and_then(Result::ok);
            let result = answer.and_then(|bytes| decode_append_result(&bytes).ok());
            (id, round, result.is_some_and(|result| result.is_ok()))
        });
        self.in_flight.push(reply.boxed());
        self.outstanding.push((id, round));
        true
    }
}

#[cfg(test)]
#[path = "read_quorum_test.rs"]
mod tests;
