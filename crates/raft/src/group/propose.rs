//! Proposals.

use bytes::Bytes;
use eunoe_core::Txn;
use eunoe_types::limits::COMMAND_BYTES_MAX;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{GroupId, LogPosition};
use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::raft::ClientWriteResult;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::GroupHandle;
use crate::admission::Responder;
use crate::rounds::Work;
use crate::types::{Command, TypeConfig, leader};
use crate::{MessageStage, ProposeError, RoundReceiver, RoundSender, Turn};

/// The result of a proposal, and when it was submitted.
type Outcome = (oneshot::Receiver<ClientWriteResult<TypeConfig>>, Instant);

impl GroupHandle {
    /// Proposes `command` and awaits the state machine's reply, which is sent after the command is committed
    /// on a majority and applied on this node.
    ///
    /// It waits for no round. In the control group, all followers then get its commit immediately, because key
    /// leases and fences wait for them.
    ///
    /// Dropping the future does not cancel the proposal.
    pub async fn propose(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        self.propose_in(&mut Turn::default(), command).await
    }

    /// Waits for a turn in the node's next round.
    pub async fn turn(&self) -> Turn {
        self.inner.rounds.join(Work::Proposal(self.id())).await
    }

    /// Creates a queue for any group, whose receiver gets a turn in each round for which it has callers.
    pub fn proposal_queue<T>(&self, group: GroupId, capacity: usize) -> (RoundSender<T>, RoundReceiver<T>) {
        self.inner.rounds.queue(Work::Proposal(group), capacity)
    }

    /// As the leader, sends all followers the commit of the entry at `index` without delay.
    pub fn send_commit(&self, index: u64) {
        self.inner.followers.note_awaited(index);
    }

    /// Like [`Self::propose`], but shares the sync and the frames of a round. Followers get its commit late.
    pub async fn propose_in(&self, turn: &mut Turn, command: Bytes) -> Result<Bytes, ProposeError> {
        let placing = turn.placing();
        // Injected only in data groups: a key that the control group acknowledged early could not be found at
        // all.
        if sabotage::is(Sabotage::AckBeforeCommit)
            && !self.id().is_control()
            && let Some(reply) = self.answer_early(&command)
        {
            return Ok(reply);
        }
        let outcome = self.submit(command).await?;
        if let Some(placing) = placing {
            // openraft's core has logged the entry when it reaches this. If it has stopped, the outcome reports that.
            let _stopped = self.inner.raft.external_request(move |_| drop(placing)).await;
        }
        self.await_outcome(outcome, turn.is_in_round()).await
    }

    /// Injected bug that violates the guarantee of [`Self::propose`]: the leader returns the reply that the
    /// state machine would give now, while the proposal is still in flight.
    fn answer_early(&self, command: &Bytes) -> Option<Bytes> {
        let now = self.leadership();
        if !now.is_leader {
            return None;
        }
        let at = LogPosition {
            term: now.term,
            index: self.metrics().last_log_index? + 1,
        };
        let machine = &self.inner.machine;
        let applied = self.with_view(|view| machine.apply(&mut Txn::new(view), at, command));
        let reply = applied.ok()?.ok()?.reply;
        let group = self.clone();
        let command = command.clone();
        tokio::spawn(async move { group.submit(command).await.map(drop) });
        Some(reply.into())
    }

    /// Proposes commands that enter the log in this order, possibly interleaved with other proposals.
    pub async fn propose_many(&self, commands: Vec<Bytes>) -> Vec<Result<Bytes, ProposeError>> {
        let mut outcomes = Vec::with_capacity(commands.len());
        for command in commands {
            outcomes.push(self.submit(command).await);
        }
        let mut replies = Vec::with_capacity(outcomes.len());
        for outcome in outcomes {
            replies.push(match outcome {
                Ok(outcome) => self.await_outcome(outcome, false).await,
                Err(error) => Err(error),
            });
        }
        replies
    }

    /// Submits a command to openraft. An error means that it was not submitted.
    async fn submit(&self, command: Bytes) -> Result<Outcome, ProposeError> {
        if command.len() > COMMAND_BYTES_MAX {
            return Err(ProposeError::TooLarge {
                max: COMMAND_BYTES_MAX,
            });
        }
        let permit = self
            .inner
            .admission
            .try_acquire(command.len())
            .ok_or(ProposeError::Overloaded)?;
        let (responder, outcome) = Responder::new(permit);
        let submitted = Instant::now();
        let sent = self
            .inner
            .raft
            .client_write_ff(Command(command), Some(responder))
            .await;
        sent.map_err(|_| ProposeError::Stopped)?;
        Ok((outcome, submitted))
    }

    async fn await_outcome(
        &self,
        (outcome, submitted): Outcome,
        is_in_round: bool,
    ) -> Result<Bytes, ProposeError> {
        // Without an outcome, openraft's core has stopped, and may or may not have written the entry.
        let response = outcome
            .await
            .map_err(|_| ProposeError::Unknown)?
            .map_err(propose_error)?;
        if self.id().is_control() && !is_in_round {
            self.send_commit(response.log_id.index);
        }
        if !self.id().is_control() {
            MessageStage::Replicate.record(response.data.applied_from - submitted);
        }
        Ok(response.data.bytes)
    }
}

fn propose_error(error: ClientWriteError<TypeConfig>) -> ProposeError {
    match error {
        // openraft returns this only before it appends (raft_core.rs, write_entries).
        ClientWriteError::ForwardToLeader(ForwardToLeader {
            leader_id,
            leader_node,
            ..
        }) => ProposeError::NotLeader {
            leader: leader(leader_id, leader_node),
        },
        // The entry was in the log and was truncated or superseded by a snapshot. Another leader may have
        // kept it.
        ClientWriteError::LogEntryDiscarded(_) => ProposeError::Unknown,
        // These apply only to membership changes, never to proposals.
        ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_) => {
            ProposeError::Unknown
        }
    }
}
