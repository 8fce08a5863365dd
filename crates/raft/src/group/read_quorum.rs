//! A leader asks followers whether it still leads: as few as make a majority, those that answered first the last time (ADR 0015).
//!
//! Not openraft's own round. That asks everybody each time, and takes an answer in the stream of appends for one to a later request
//! without entries, too, so that a word from before a read could confirm it.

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

/// After so long without a majority everybody is asked who owes no answer; again after twice as long, and so on up to the second.
const PATIENCE: Duration = Duration::from_millis(10);
const PATIENCE_MAX: Duration = Duration::from_millis(160);
/// One round in so many asks everybody at once: another one may be faster by now.
const ALL_EVERY: u64 = 128;

/// Who was asked, in which round, and whether he said that he follows.
type Word = (NodeId, u64, bool);

/// The questions of one group's leader.
pub(super) struct Canvass {
    group: GroupId,
    transport: Arc<dyn PeerTransport>,
    acknowledged: Arc<Acknowledged>,
    timeout: Duration,
    round: u64,
    /// Who confirmed the last round.
    fastest: Vec<NodeId>,
    /// At most one for each follower. They outlive their round: HTTP/2 takes many calls that are broken off for an attack.
    questions: FuturesUnordered<BoxFuture<'static, Word>>,
    /// Who owes an answer, and of which round.
    asked: Vec<(NodeId, u64)>,
}

impl Canvass {
    /// A question that takes longer than `timeout` has no answer.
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

    /// Waits until a majority follows the leader of `claim`, by answers to questions that are sent after this call. A refusal does not end
    /// it: one follower must not keep the others from being a majority.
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

    /// Takes the answers that no round waits for, and never ends.
    pub(super) async fn idle<T>(&mut self) -> T {
        while self.next_word().await.is_some() {}
        std::future::pending().await
    }

    async fn next_word(&mut self) -> Option<Word> {
        let word = self.questions.next().await?;
        self.asked.retain(|(id, _)| *id != word.0);
        Some(word)
    }

    /// Sends a heartbeat, unless the answer to another one is owed.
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
            // One that has lost entries may have lost a vote, too, and refuses this.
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
