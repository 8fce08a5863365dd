//! The ReadIndex quorum check (ADR 0015). The leader sends heartbeats to the fewest followers that make a
//! majority, choosing those that responded first in the last round.
//!
//! openraft's own check is not used. It contacts all voters every time, and it treats a response on the
//! append stream as also answering a later request without entries, so an ack from before a read could
//! confirm that read.

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::{GroupId, NodeId};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, sleep_until};

use super::read_index::Claim;
use crate::codec::{decode_append_result, encode_append};
use crate::network::Acknowledged;
use crate::{CallKind, Channel, Node, PeerTransport, Target};

/// After this long without a majority, heartbeats go to all voters with no request outstanding. The delay
/// then doubles, up to the maximum below.
const PATIENCE: Duration = Duration::from_millis(10);
const PATIENCE_MAX: Duration = Duration::from_millis(160);
/// Every this many rounds all voters are contacted from the start, in case another one has become faster.
const ALL_EVERY: u64 = 128;

/// A heartbeat reply: the follower, the round, and whether it still accepts this leader.
type Word = (NodeId, u64, bool);

/// The quorum checks of one group's leader.
pub(super) struct Canvass {
    group: GroupId,
    transport: Arc<dyn PeerTransport>,
    acknowledged: Arc<Acknowledged>,
    timeout: Duration,
    round: u64,
    /// The followers that confirmed the last round.
    fastest: Vec<NodeId>,
    /// Heartbeats in flight, at most one per follower. They outlive their round, because HTTP/2 treats many
    /// cancelled calls as an attack.
    questions: FuturesUnordered<BoxFuture<'static, Word>>,
    /// The followers with a heartbeat outstanding, and its round.
    asked: Vec<(NodeId, u64)>,
}

impl Canvass {
    /// A heartbeat counts as unanswered after `timeout`.
    pub(super) fn new(
        group: GroupId,
        transport: Arc<dyn PeerTransport>,
        acknowledged: Arc<Acknowledged>,
        timeout: Duration,
    ) -> Self {
        Self {
            group,
            transport,
            acknowledged,
            timeout,
            round: 0,
            fastest: Vec::new(),
            questions: FuturesUnordered::new(),
            asked: Vec::new(),
        }
    }

    /// Waits until a majority accepts the leader of `candidate`, counting only heartbeats sent after this
    /// call. A rejection does not end the wait: one follower must not prevent the others from forming a
    /// majority.
    pub(super) async fn confirm(&mut self, claim: &Claim) {
        self.round += 1;
        let asks_all = self.round.is_multiple_of(ALL_EVERY) || !claim.is_confirmed_by(&self.fastest);
        let first = claim
            .voters()
            .filter(|(id, _)| asks_all || self.fastest.contains(id));
        let mut to_ask: Vec<_> = first.collect();
        let (mut confirmed, mut patience) = (Vec::new(), PATIENCE);
        let mut again_at = Instant::now() + patience;
        while !claim.is_confirmed_by(&confirmed) {
            to_ask.retain(|(id, node)| !self.ask(*id, node, claim));
            tokio::select! {
                biased;
                Some((id, round, follows)) = self.next_word() => {
                    if follows && round == self.round {
                        confirmed.push(id);
                    }
                }
                () = sleep_until(again_at) => {
                    to_ask = claim.voters().filter(|(id, _)| !self.asked.contains(&(*id, self.round))).collect();
                    patience = PATIENCE_MAX.min(2 * patience);
                    again_at = Instant::now() + patience;
                }
            }
            to_ask.retain(|(id, _)| !confirmed.contains(id));
        }
        self.fastest = confirmed;
    }

    /// Drains the replies that no round is waiting for. Never returns.
    pub(super) async fn idle<T>(&mut self) -> T {
        while self.next_word().await.is_some() {}
        std::future::pending().await
    }

    async fn next_word(&mut self) -> Option<Word> {
        let word = self.questions.next().await?;
        self.asked.retain(|(id, _)| *id != word.0);
        Some(word)
    }

    /// Sends a heartbeat, unless one to this follower is outstanding.
    fn ask(&mut self, id: NodeId, node: &Node, claim: &Claim) -> bool {
        if self.asked.iter().any(|(asked, _)| *asked == id) {
            return false;
        }
        let to = Target {
            id,
            node: node.clone(),
            channel: Channel::Control,
        };
        let body = encode_append(&AppendEntriesRequest {
            vote: claim.vote,
            // A follower that lost entries may also have lost a vote. This makes it reject the heartbeat.
            prev_log_id: self.acknowledged.last(id, &claim.vote),
            entries: Vec::new(),
            leader_commit: None,
        });
        let (round, timeout) = (self.round, self.timeout);
        let call = self
            .transport
            .call(to, self.group, CallKind::Heartbeat, body, timeout);
        let word = tokio::time::timeout(timeout, call).map(move |answer| {
            let answer = answer.ok().and_then(Result::ok);
            let result = answer.and_then(|bytes| decode_append_result(&bytes).ok());
            (id, round, result.is_some_and(|result| result.is_ok()))
        });
        self.questions.push(word.boxed());
        self.asked.push((id, round));
        true
    }
}

#[cfg(test)]
#[path = "read_quorum_test.rs"]
mod tests;
