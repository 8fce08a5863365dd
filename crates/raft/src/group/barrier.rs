//! The read barrier: obtains the position that a read must wait for in order to be linearizable.
//!
//! A reader that arrives during a round joins the next one, because a round's position is valid only for reads that
//! started before it. On a slow link, that one starts while the earlier ones are still in flight.

use std::time::Duration;

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{GroupId, LogPosition, NodeId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::GroupHandle;
use super::confirmer::{Confirmer, Majority};
use super::read_index::ReadIndexCandidate;
use crate::network::Network;
use crate::rounds::{Rounds, Work};
use crate::state::machine::GroupRaft;
use crate::types::{LogId, Vote, position};
use crate::{Moment, RaftConfig, ReadError, RoundSender, watch};

/// Maximum number of waiting readers per group.
pub(super) const READERS_MAX: usize = 16_384;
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

pub(super) struct Waiter {
    /// Only this node may confirm the position: the request comes from a follower, or from a caller acting as
    /// the leader.
    pub(super) local_only: bool,
    pub(super) answer: oneshot::Sender<Result<LogId, RoundError>>,
}

/// When the latest rounds started.
#[derive(Clone, Default)]
pub(super) struct Progress {
    /// The newest one in flight.
    pub(super) running: Option<Moment>,
    /// The newest one that returned a position, and that position.
    pub(super) confirmed: Option<(Moment, LogId)>,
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

impl Barrier {
    /// Creates a barrier and the task that serves it.
    pub(crate) fn new(
        raft: GroupRaft,
        network: &Network,
        rounds: &Rounds,
        config: &RaftConfig,
    ) -> (Self, Confirmer) {
        let (tx, rx) = rounds.queue(Work::Barrier(network.group), READERS_MAX);
        let transferred = watch::Sender::default();
        let (reported, progress) = watch::channel(Progress::default());
        let confirmer = Confirmer {
            rx,
            progress: reported,
            rounds: rounds.clone(),
            majority: Majority::new(raft, network, config, transferred.subscribe()),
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

impl GroupHandle {
    /// Returns the read position for `follower`, which held `vote` after its reads started. The vote is
    /// equivalent to a heartbeat ack, so no round is needed if the leader and this follower form a majority.
    pub(crate) async fn position_for(&self, follower: NodeId, vote: Vote) -> Result<LogId, RoundError> {
        let candidate = ReadIndexCandidate::of(&self.inner.raft).await?;
        let position = match vote == candidate.vote && candidate.is_confirmed_by(&[follower]) {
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

    /// Returns a moment after the proposal of every entry that this node applies.
    pub fn last_logged(&self) -> Moment {
        self.inner.meter.committed_arrival()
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
