//! The read barrier: obtains the position that a read must wait for in order to be linearizable.
//!
//! Each group has one round in flight. A reader that arrives during a round waits for the next one, because a
//! round's position is valid only for reads that started before it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{GroupId, LogPosition, NodeId};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::GroupHandle;
use super::read_index::{ReadIndexCandidate, current_vote};
use super::read_quorum::ReadQuorumCheck;
use crate::codec::{decode_log_id, encode_stored_vote};
use crate::network::{Links, Network, Urgency};
use crate::rounds::{Latch, Rounds, Work};
use crate::state::machine::GroupRaft;
use crate::types::{LogId, Vote, position};
use crate::{
    CallKind, Channel, Moment, RaftConfig, ReadError, RoundReceiver, RoundSender, Target, Turn, watch,
};

/// Maximum number of waiting readers per group.
const READERS_MAX: usize = 16_384;
/// Delay before retrying a round that found no leader. A leadership change ends it early.
const RETRY_DELAY: Duration = Duration::from_millis(25);

/// The reason why a round returned no position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoundError {
    /// No leader answered.
    NoLeader,
    /// Too many readers are waiting.
    Overloaded,
    /// The group is stopped.
    Stopped,
}

struct Waiter {
    /// Only this node may confirm the position: the request comes from a follower, or from a caller acting as
    /// the leader.
    local_only: bool,
    answer: oneshot::Sender<Result<LogId, RoundError>>,
}

/// When the latest rounds started.
#[derive(Clone, Default)]
struct Progress {
    running: Option<Moment>,
    /// The last one that returned a position, and that position.
    confirmed: Option<(Moment, LogId)>,
}

impl Progress {
    fn position_after(&self, moment: Moment) -> Option<LogId> {
        let is_later = |started| started > moment || sabotage::is(Sabotage::PreviousBarrier);
        self.confirmed
            .filter(|(started, _)| is_later(*started))
            .map(|(_, id)| id)
    }
}

/// The handle through which readers join a group's rounds.
pub(crate) struct Barrier {
    progress: watch::Receiver<Progress>,
    tx: RoundSender<Waiter>,
    transferred: watch::Sender<Option<Vote>>,
}

/// Obtains a group's read positions.
pub(crate) struct Confirmer {
    rx: RoundReceiver<Waiter>,
    progress: watch::Sender<Progress>,
    group: GroupId,
    raft: GroupRaft,
    links: Links,
    timeout: Duration,
    /// How long after the last response of a majority openraft stops sending heartbeats.
    silence_after: Duration,
    quorum_check: ReadQuorumCheck,
    transferred: watch::Receiver<Option<Vote>>,
}

impl Barrier {
    /// Creates a barrier and the task that serves it.
    pub(crate) fn new(
        raft: GroupRaft,
        network: &Network,
        rounds: &Rounds,
        config: &RaftConfig,
    ) -> (Self, Confirmer) {
        // A round that outlasts the election timeout has lost its leader.
        let timeout = config.election_timeout_min;
        let (tx, rx) = rounds.queue(Work::Barrier(network.group), READERS_MAX);
        let group = network.group;
        let links = network.links.clone();
        let transferred = watch::Sender::default();
        let (reported, progress) = watch::channel(Progress::default());
        let confirmer = Confirmer {
            rx,
            progress: reported,
            group,
            raft,
            quorum_check: ReadQuorumCheck::new(
                group,
                links.clone(),
                Arc::clone(&network.acknowledged),
                network.followers.clone(),
                timeout,
            ),
            links,
            timeout,
            silence_after: config.election_timeout_max,
            transferred: transferred.subscribe(),
        };
        (
            Self {
                progress,
                tx,
                transferred,
            },
            confirmer,
        )
    }

    /// Stops this node's rounds as the leader with this vote. It accepts no more proposals, and each round
    /// would keep the followers from electing a new leader if the successor fails.
    pub(super) fn note_transfer(&self, vote: Vote) {
        self.transferred.send_replace(Some(vote));
    }

    /// Watches the vote whose leadership this node transferred last.
    pub(crate) fn watch_transfers(&self) -> watch::Receiver<Option<Vote>> {
        self.transferred.subscribe()
    }

    /// Returns the position from a round that started after `moment`, unless none has.
    async fn position_after(&self, moment: Moment) -> Option<LogId> {
        let mut progress = self.progress.clone();
        let is_decided = |it: &Progress| it.position_after(moment).is_some() || it.running <= Some(moment);
        progress.wait_for(is_decided).await.ok()?.position_after(moment)
    }

    /// Returns the position from a round that starts after this call.
    async fn position(&self, local_only: bool) -> Result<LogId, RoundError> {
        let (answer, position) = oneshot::channel();
        self.tx
            .try_send(Waiter { local_only, answer })
            .map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => RoundError::Overloaded,
                mpsc::error::TrySendError::Closed(_) => RoundError::Stopped,
            })?;
        position.await.unwrap_or(Err(RoundError::Stopped))
    }
}

impl Confirmer {
    /// Serves rounds until the group's handles are dropped.
    pub(crate) async fn run(mut self) {
        let mut waiters = Vec::new();
        let mut turn = Turn::default();
        loop {
            let next = tokio::select! {
                biased;
                next = self.rx.collect(turn, &mut waiters, READERS_MAX) => next,
                never = self.quorum_check.idle() => never,
            };
            let Some(next) = next else { return };
            turn = next;
            let started = Moment::now();
            self.progress
                .send_modify(|progress| progress.running = Some(started));
            let position = self.serve(&mut waiters, turn.placing()).await;
            self.progress.send_modify(|progress| {
                progress.running = None;
                progress.confirmed = position.ok().map(|id| (started, id)).or(progress.confirmed);
            });
            answer(waiters.drain(..), position);
        }
    }

    /// Runs one round, and drops `placing` once its calls are queued. It has no waiters if it only accompanies
    /// proposals.
    async fn serve(
        &mut self,
        waiters: &mut Vec<Waiter>,
        placing: Option<Latch>,
    ) -> Result<LogId, RoundError> {
        if self.raft.server_metrics().borrow_watched().state.is_leader() {
            return self.confirm_locally(placing).await;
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
    async fn confirm_locally(&mut self, placing: Option<Latch>) -> Result<LogId, RoundError> {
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
                () = self.quorum_check.confirm(&candidate, placing) => Ok(candidate.committed),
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
        &mut self,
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

impl GroupHandle {
    /// Returns the read position for `follower`, which held `vote` after its reads started. The vote is
    /// equivalent to a heartbeat ack, so no round is needed if the leader and this follower form a majority.
    pub(crate) async fn position_for(
        &self,
        follower: NodeId,
        vote: Option<Vote>,
    ) -> Result<LogId, RoundError> {
        let candidate = ReadIndexCandidate::of(&self.inner.raft).await?;
        let position = match vote == Some(candidate.vote) && candidate.is_confirmed_by(&[follower]) {
            true => candidate.committed,
            false => self.inner.barrier.position(true).await?,
        };
        self.inner.followers.note_read(follower, position.index);
        Ok(position)
    }

    /// Waits until this node has applied everything that was committed at the time of the call, and returns
    /// that position. A read that starts afterwards is linearizable.
    ///
    /// If there is no leader, it waits for one until `timeout`.
    pub async fn read_barrier(&self, timeout: Duration) -> Result<LogPosition, ReadError> {
        self.barrier(false, timeout).await
    }

    /// Like [`Self::read_barrier`], for everything that was committed at `moment`. It needs no round of its own if
    /// one has started since then.
    pub async fn read_barrier_after(&self, moment: Moment, timeout: Duration) -> Result<(), ReadError> {
        let passed = async {
            match self.inner.barrier.position_after(moment).await {
                Some(id) => self.wait_applied(id.index, timeout).await,
                None => Box::pin(self.read_barrier(timeout)).await,
            }
        };
        tokio::time::timeout(timeout, passed)
            .await
            .unwrap_or(Err(ReadError::Timeout))
            .map(drop)
    }

    /// Returns a moment after the proposal of every entry in this node's log.
    pub fn last_logged(&self) -> Moment {
        self.inner.meter.appended_at()
    }

    /// Like [`Self::read_barrier`], but also proves that this node was the leader after the call started.
    /// Returns a timeout immediately if this node is known not to lead.
    pub async fn leader_barrier(&self, timeout: Duration) -> Result<LogPosition, ReadError> {
        self.barrier(true, timeout).await
    }

    async fn barrier(&self, local_only: bool, timeout: Duration) -> Result<LogPosition, ReadError> {
        if sabotage::is(self.skipped_barrier()) {
            return Ok(self.applied().unwrap_or_default());
        }
        let deadline = Instant::now() + timeout;
        let id = match tokio::time::timeout_at(deadline, self.confirmed(local_only)).await {
            Ok(confirmed) => confirmed?,
            Err(_) => return Err(ReadError::Timeout),
        };
        self.wait_applied(id.index, deadline.saturating_duration_since(Instant::now()))
            .await?;
        Ok(position(&id))
    }

    fn skipped_barrier(&self) -> Sabotage {
        match self.id() {
            GroupId::CONTROL => Sabotage::SkipControlBarrier,
            _ => Sabotage::StaleRead,
        }
    }

    /// Repeats rounds until one returns a position.
    async fn confirmed(&self, local_only: bool) -> Result<LogId, ReadError> {
        let mut leadership = self.watch_leadership();
        loop {
            leadership.mark_unchanged();
            match self.inner.barrier.position(local_only).await {
                Ok(id) => return Ok(id),
                Err(RoundError::Overloaded) => return Err(ReadError::Overloaded),
                Err(RoundError::Stopped) => return Err(ReadError::Stopped),
                Err(RoundError::NoLeader) if local_only && !leadership.borrow().is_leader => {
                    return Err(ReadError::Timeout);
                }
                Err(RoundError::NoLeader) => {}
            }
            if let Ok(Err(_)) = tokio::time::timeout(RETRY_DELAY, leadership.changed()).await {
                return Err(ReadError::Stopped);
            }
        }
    }
}
