//! The task that obtains a group's read positions for the readers at its [barrier](super::barrier).

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use eunoe_types::{GroupId, NodeId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use super::barrier::{Progress, READERS_MAX, RoundError, Waiter};
use super::read_index::{ReadIndexCandidate, current_vote};
use super::read_quorum::ReadQuorumCheck;
use crate::codec::{decode_log_id, encode_stored_vote};
use crate::network::{AckTracker, Followers, Links, Network, Urgency};
use crate::rounds::{Latch, Rounds};
use crate::state::machine::GroupRaft;
use crate::types::{LogId, Vote};
use crate::{CallKind, Channel, Moment, RaftConfig, RoundReceiver, Target, Turn, watch};

/// Maximum rounds of one group in flight. They cover a round trip of about 80 ms.
const IN_FLIGHT_MAX: usize = 32;

pub(crate) struct Confirmer {
    pub(super) rx: RoundReceiver<Waiter>,
    pub(super) progress: watch::Sender<Progress>,
    pub(super) rounds: Rounds,
    pub(super) majority: Majority,
}

/// The way to a group's majority: directly on its leader, and otherwise through that.
pub(super) struct Majority {
    group: GroupId,
    raft: GroupRaft,
    links: Links,
    acknowledged: Arc<AckTracker>,
    followers: Followers,
    timeout: Duration,
    /// How long after the last response of a majority openraft stops sending heartbeats.
    silence_after: Duration,
    transferred: watch::Receiver<Option<Vote>>,
}

/// One confirmation, and the readers that arrived before its start.
struct Round {
    turn: Turn,
    waiters: Vec<Waiter>,
    started: Moment,
    started_at: Instant,
    /// Its own, so that no answer to an earlier round counts.
    check: ReadQuorumCheck,
}

impl Confirmer {
    /// Serves rounds until the group's handles are dropped.
    pub(crate) async fn run(mut self) {
        let majority = &self.majority;
        let mut spare_checks = Vec::new();
        let mut in_flight = FuturesUnordered::new();
        let mut starts = BTreeSet::new();
        loop {
            let mut waiters = Vec::new();
            let next = {
                let mut next = pin!(self.rx.collect(Turn::default(), &mut waiters, READERS_MAX));
                loop {
                    let (round, position): (Round, Result<LogId, RoundError>) = tokio::select! {
                        biased;
                        Some(ended) = in_flight.next() => ended,
                        next = &mut next, if starts.len() < IN_FLIGHT_MAX => break next,
                        never = drain(spare_checks.last_mut()) => never,
                    };
                    starts.remove(&round.started);
                    self.progress.send_modify(|progress| {
                        let confirmed = position.ok().map(|id| (round.started, id));
                        progress.running = starts.last().copied();
                        progress.confirmed = progress.confirmed.max(confirmed);
                    });
                    if position.is_ok() {
                        self.rounds.note_confirmation(round.started_at.elapsed());
                    }
                    answer(round.waiters, position);
                    spare_checks.push(round.check);
                }
            };
            let Some(turn) = next else { return };
            let mut round = Round {
                turn,
                waiters,
                started: Moment::now(),
                started_at: Instant::now(),
                check: spare_checks.pop().unwrap_or_else(|| majority.new_check()),
            };
            starts.insert(round.started);
            self.progress
                .send_modify(|progress| progress.running = Some(round.started));
            in_flight.push(async move {
                let placing = round.turn.placing();
                let position = majority
                    .confirm(&mut round.check, &mut round.waiters, placing)
                    .await;
                (round, position)
            });
        }
    }
}

/// Takes the late answers of the check that is used next. Never returns.
async fn drain<T>(check: Option<&mut ReadQuorumCheck>) -> T {
    match check {
        Some(check) => check.idle().await,
        None => std::future::pending().await,
    }
}

impl Majority {
    pub(super) fn new(
        raft: GroupRaft,
        network: &Network,
        config: &RaftConfig,
        transferred: watch::Receiver<Option<Vote>>,
    ) -> Self {
        Self {
            group: network.group,
            raft,
            links: network.links.clone(),
            acknowledged: Arc::clone(&network.acknowledged),
            followers: network.followers.clone(),
            // A round that outlasts the election timeout has lost its leader.
            timeout: config.election_timeout_min,
            silence_after: config.election_timeout_max,
            transferred,
        }
    }

    fn new_check(&self) -> ReadQuorumCheck {
        ReadQuorumCheck::new(
            self.group,
            self.links.clone(),
            Arc::clone(&self.acknowledged),
            self.followers.clone(),
            self.timeout,
        )
    }

    /// Runs one round, and drops `placing` once its calls are queued. It has no waiters if it only accompanies
    /// proposals.
    async fn confirm(
        &self,
        check: &mut ReadQuorumCheck,
        waiters: &mut Vec<Waiter>,
        placing: Option<Latch>,
    ) -> Result<LogId, RoundError> {
        if self.raft.server_metrics().borrow_watched().state.is_leader() {
            return self.confirm_locally(check, placing).await;
        }
        let has_waiters = !waiters.is_empty();
        answer(
            waiters.extract_if(.., |waiter| waiter.local_only),
            Err(RoundError::NoLeader),
        );
        if has_waiters && waiters.is_empty() {
            return Err(RoundError::NoLeader);
        }
        let metrics = self.raft.server_metrics().borrow_watched().clone();
        let leader = metrics.current_leader;
        let node = leader.and_then(|id| metrics.membership_config.get_node(&id).cloned());
        self.ask_leader(crate::types::leader(leader, node), placing).await
    }

    /// Confirms with a majority that this node is the leader now. A leader lease is never used, because a
    /// restarted voter would not know about it.
    async fn confirm_locally(
        &self,
        check: &mut ReadQuorumCheck,
        placing: Option<Latch>,
    ) -> Result<LogId, RoundError> {
        // A round's heartbeats would keep the followers from replacing a leader that hears no majority.
        let until_silence = self.silence_after.saturating_sub(self.unconfirmed_for());
        if until_silence.is_zero() {
            return Err(RoundError::NoLeader);
        }
        let timeout = self.timeout.min(until_silence);
        let round = async {
            let candidate = ReadIndexCandidate::of(&self.raft).await?;
            if *self.transferred.borrow() == Some(candidate.vote) {
                return Err(RoundError::NoLeader);
            }
            tokio::select! {
                biased;
                () = check.confirm(&candidate, placing) => Ok(candidate.committed),
                () = candidate.lapsed(&self.raft) => Err(RoundError::NoLeader),
            }
        };
        tokio::time::timeout(timeout, round)
            .await
            .unwrap_or(Err(RoundError::NoLeader))
    }

    /// The time since a majority last responded to this leader. The only voter is its own majority.
    fn unconfirmed_for(&self) -> Duration {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let needs_others = metrics.membership_config.voter_ids().any(|id| id != metrics.id);
        let confirmed = metrics.last_quorum_acked.filter(|_| needs_others);
        confirmed.map_or(Duration::ZERO, |at| openraft::Instant::elapsed(&*at))
    }

    async fn ask_leader(
        &self,
        leader: Option<(NodeId, crate::Node)>,
        placing: Option<Latch>,
    ) -> Result<LogId, RoundError> {
        let (id, node) = leader.ok_or(RoundError::NoLeader)?;
        let to = Target {
            id,
            node,
            channel: Channel::Control,
        };
        let call = async {
            let vote = encode_stored_vote(&current_vote(&self.raft).await.ok_or(RoundError::Stopped)?);
            let answer = self.links.call(
                to,
                self.group,
                CallKind::ReadPosition,
                vote,
                Urgency::Now,
                self.timeout,
            );
            drop(placing);
            let answer = answer.await.map_err(|_| RoundError::NoLeader)?;
            decode_log_id(&answer).map_err(|_| RoundError::NoLeader)
        };
        tokio::time::timeout(self.timeout, call)
            .await
            .unwrap_or(Err(RoundError::NoLeader))
    }
}

fn answer(waiters: impl IntoIterator<Item = Waiter>, position: Result<LogId, RoundError>) {
    for waiter in waiters {
        // It is harmless if the reader was cancelled.
        let _ = waiter.answer.send(position);
    }
}
