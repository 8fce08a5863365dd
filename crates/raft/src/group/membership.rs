//! Membership changes and leadership transfer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use eunoe_types::NodeId;
use eunoe_types::limits::VOTERS_MAX;
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, InitializeError, RaftError};
use openraft::raft::Precondition;

use super::read_index::current_vote;
use super::{GroupHandle, Removal};
use crate::types::{LeaderId, MembershipEdit, Metrics, TypeConfig, leader};
use crate::{MembershipError, Node};

/// Held for the duration of a membership change.
type ChangeGuard = tokio::sync::OwnedMutexGuard<()>;

impl GroupHandle {
    /// Makes `members` the first voters of a new group. Call it exactly once per group, on one node.
    pub async fn initialize(&self, members: BTreeMap<NodeId, Node>) -> Result<(), MembershipError> {
        check_voters(members.len())?;
        let members: BTreeMap<u64, Node> = members.into_iter().map(|(id, node)| (id.0, node)).collect();
        self.inner
            .raft
            .initialize(members)
            .await
            .map_err(|error| match error {
                RaftError::APIError(InitializeError::NotAllowed(_)) => MembershipError::Initialized,
                RaftError::APIError(InitializeError::NotInMembers(_)) => MembershipError::NotMember,
                RaftError::APIError(InitializeError::InvalidMembership(_)) => MembershipError::Voters(0),
                RaftError::Fatal(_) => MembershipError::Stopped,
            })
    }

    /// Adds a non-voting member. It receives the log, or a snapshot and then the log.
    ///
    /// A former member may return with the log that it had, or after [`RaftNode::delete_group`](crate::RaftNode),
    /// but never with an empty disk.
    pub async fn add_learner(&self, id: NodeId, node: Node) -> Result<(), MembershipError> {
        let existing = self.leadership().members.nodes.get(&id).cloned();
        match existing {
            Some(existing) if existing == node => Ok(()),
            Some(_) => Err(MembershipError::NodeChanged),
            None => {
                self.inner.acknowledged.forget(id);
                self.change(ChangeMembers::AddNodes(BTreeMap::from([(id.0, node)])))
                    .await
            }
        }
    }

    /// Waits until learner `id` has caught up with the current log, then makes it a voter.
    ///
    /// A lagging or unresponsive voter would count towards the quorum size without contributing to a quorum.
    pub async fn promote(&self, id: NodeId, timeout: Duration) -> Result<(), MembershipError> {
        let members = self.leadership().members;
        if members.is_voter(id) && !members.is_changing() {
            return Ok(());
        }
        if !members.nodes.contains_key(&id) {
            return Err(MembershipError::NotLearner(id));
        }
        check_voters(members.voters.len() + usize::from(!members.is_voter(id)))?;
        self.check_responsive(id).await?;
        self.wait_caught_up(id, timeout).await?;
        let guard = self.lock_membership()?;
        self.check_responsive(id).await?;
        let voter = ChangeMembers::AddVoterIds(BTreeSet::from([id.0]));
        self.run_change(voter, guard).await
    }

    /// Gives the vote of `old` to the learner `new` in one change, once that has caught up. `old` stays a learner.
    pub async fn swap_voter(
        &self,
        old: NodeId,
        new: NodeId,
        timeout: Duration,
    ) -> Result<(), MembershipError> {
        self.wait_caught_up(new, timeout).await?;
        let guard = self.lock_membership()?;
        self.check_responsive(new).await?;
        let members = self.leadership().members;
        if !members.is_voter(old) {
            return Err(MembershipError::NotVoter(old));
        } else if members.is_voter(new) {
            return Err(MembershipError::NotLearner(new));
        }
        let voters = members
            .voters
            .iter()
            .map(|id| if *id == old { new.0 } else { id.0 });
        self.run_change(ChangeMembers::ReplaceAllVoters(voters.collect()), guard)
            .await
    }

    /// Removes a voter or learner. A leader that removes itself transfers leadership and steps down.
    ///
    /// A voter is removed only if the remaining voters can continue without it: see [`Self::may_remove`].
    pub async fn remove(&self, removal: Removal) -> Result<(), MembershipError> {
        let members = self.leadership().members;
        let node = BTreeSet::from([removal.id.0]);
        if !members.nodes.contains_key(&removal.id) {
            return Ok(());
        }
        if !members.is_voter(removal.id) {
            return self.change(ChangeMembers::RemoveNodes(node)).await;
        }
        let guard = self.lock_membership()?;
        self.may_remove(removal).await?;
        self.run_change(ChangeMembers::RemoveVoters(node), guard).await
    }

    /// Checks whether [`Self::remove`] would be allowed now, without changing anything.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Voters`] for the last voter, [`MembershipError::NoMajority`] if the group would
    /// lose its quorum, and [`MembershipError::NoFailureTolerance`] if it would lose it with one more failed
    /// voter.
    pub async fn may_remove(&self, removal: Removal) -> Result<(), MembershipError> {
        let now = self.leadership();
        if !now.is_leader {
            let leader = now.leader_node();
            return Err(MembershipError::NotLeader { leader });
        }
        if !now.members.is_voter(removal.id) {
            return Ok(());
        }
        check_voters(now.members.voters.len() - 1)?;
        self.check_removal(removal).await
    }

    /// Transfers leadership to the voter `to` and waits until it leads.
    ///
    /// The old leader accepts no proposals from then on. If `to` fails, the others elect a leader as they
    /// would after a crash.
    pub async fn transfer_leader(&self, to: NodeId, timeout: Duration) -> Result<(), MembershipError> {
        let now = self.leadership();
        if now.leader == Some(to) {
            return Ok(());
        }
        if !now.is_leader {
            return Err(MembershipError::NotLeader {
                leader: now.leader_node(),
            });
        }
        if !now.members.is_voter(to) {
            return Err(MembershipError::NotVoter(to));
        }
        self.wait_caught_up(to, timeout).await?;
        let vote = current_vote(&self.inner.raft)
            .await
            .ok_or(MembershipError::Stopped)?;
        self.inner
            .raft
            .trigger()
            .transfer_leader(to.0)
            .await
            .map_err(|_| MembershipError::Stopped)?;
        self.inner.barrier.note_transfer(vote);
        let mut leadership = self.watch_leadership();
        let transferred = leadership.wait_for(|now| now.leader == Some(to));
        match tokio::time::timeout(timeout, transferred).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(MembershipError::Stopped),
            Err(_) => Err(MembershipError::Timeout(timeout)),
        }
    }

    /// Waits until `id` has caught up with the current log. Only the leader has this information.
    async fn wait_caught_up(&self, id: NodeId, timeout: Duration) -> Result<(), MembershipError> {
        let goal = self.metrics().last_log_index;
        let mut receiver = self.inner.raft.metrics();
        let caught_up = async {
            loop {
                let metrics: Metrics = receiver.borrow_watched().clone();
                if !metrics.state.is_leader() {
                    return Err(MembershipError::NotLeader {
                        leader: self.leadership().leader_node(),
                    });
                }
                let matched = metrics
                    .replication
                    .iter()
                    .flatten()
                    .find(|(node, _)| **node == id.0);
                let matched = matched.and_then(|(_, matched)| matched.as_ref().map(|id| id.index));
                if id == self.inner.node || matched >= goal {
                    return Ok(());
                }
                receiver.changed().await.map_err(|_| MembershipError::Stopped)?;
            }
        };
        tokio::time::timeout(timeout, caught_up)
            .await
            .unwrap_or(Err(MembershipError::Timeout(timeout)))
    }

    async fn change(&self, changes: MembershipEdit) -> Result<(), MembershipError> {
        let guard = self.lock_membership()?;
        self.run_change(changes, guard).await
    }

    /// Returns the index of the latest membership entry, committed or not.
    fn membership_index(&self) -> Option<u64> {
        let log_id = *self.metrics().membership_config.log_id();
        log_id.map(|id| id.index)
    }

    /// Allows one change at a time, so that checks on the voters still hold when the change is made.
    fn lock_membership(&self) -> Result<ChangeGuard, MembershipError> {
        if self.leadership().members.is_changing() {
            return Err(MembershipError::InProgress);
        }
        let guard = Arc::clone(&self.inner.change_lock).try_lock_owned();
        guard.map_err(|_| MembershipError::InProgress)
    }

    /// Returns the condition under which a change may start: that the membership is still the current one, which is
    /// not joint. From a joint one openraft could go to three sets of voters, which no release can decode.
    async fn starting_point(&self) -> Result<Precondition<TypeConfig>, MembershipError> {
        let raft = &self.inner.raft;
        // openraft refuses every change until the leader has committed an entry of its own.
        let is_established = |metrics: &Metrics| {
            let committed_by = metrics.local_committed.map(|id| id.leader_id);
            !metrics.state.is_leader() || committed_by == Some(metrics.vote.leader_id)
        };
        let wait = raft.wait(Some(self.inner.election_timeout_max));
        let _established_or_refused = wait.metrics(is_established, "the leader's first commit").await;
        let current = raft.with_raft_state(|state| Arc::clone(state.membership_state.effective()));
        let current = current.await.map_err(|_| MembershipError::Stopped)?;
        match current.get_joint_config().len() > 1 {
            true => Err(MembershipError::InProgress),
            false => Ok(Precondition::LastMembershipLogId {
                last_membership_log_id: *current.log_id(),
            }),
        }
    }

    /// Runs a change to completion even if the caller is cancelled. A swap of voters can take two entries, and
    /// stopping between them would leave the group in joint consensus, needing two majorities for everything.
    async fn run_change(&self, changes: MembershipEdit, guard: ChangeGuard) -> Result<(), MembershipError> {
        let starting_point = self.starting_point().await?;
        let raft = self.inner.raft.clone();
        let before = self.membership_index();
        let change = tokio::spawn(async move {
            let keeps_former = matches!(changes, ChangeMembers::ReplaceAllVoters(_));
            let changed = raft
                .change_membership_if(changes, keeps_former, [starting_point])
                .await;
            drop(guard);
            changed.map(|response| response.log_id.index)
        });
        match change.await {
            Ok(Ok(index)) => {
                // Another task publishes the members, and the caller's next step is checked against them.
                let mut leadership = self.watch_leadership();
                let published = leadership.wait_for(|now| now.members.index >= Some(index));
                let _published_or_stopped = published.await.is_ok();
                Ok(())
            }
            // The first entry may be in the log even though the second was rejected because leadership
            // changed.
            Ok(Err(_)) if self.membership_index() != before => Err(MembershipError::Unknown),
            Ok(Err(error)) => Err(membership_error(error)),
            Err(_) => Err(MembershipError::Unknown),
        }
    }
}

fn check_voters(count: usize) -> Result<(), MembershipError> {
    if (1..=VOTERS_MAX).contains(&count) {
        Ok(())
    } else {
        Err(MembershipError::Voters(count))
    }
}

fn membership_error(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => MembershipError::NotLeader {
            leader: leader(forward.leader_id, forward.leader_node),
        },
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => MembershipError::Unknown,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => refused(error),
        RaftError::APIError(ClientWriteError::PreconditionFailed(_)) => MembershipError::InProgress,
        // A change that was started may be in the log.
        RaftError::Fatal(_) => MembershipError::Unknown,
    }
}

fn refused(error: ChangeMembershipError<LeaderId, u64>) -> MembershipError {
    match error {
        ChangeMembershipError::InProgress(_)
        | ChangeMembershipError::UncommittedLeaderLog(_)
        | ChangeMembershipError::UnsupportedMembershipTransition(_) => MembershipError::InProgress,
        // Only custom types of membership cause these.
        ChangeMembershipError::UnprovenReadWriteIntersection(_)
        | ChangeMembershipError::WriteVoterWithoutReceiveLogs(_)
        | ChangeMembershipError::UserDefined(_) => MembershipError::Unknown,
        ChangeMembershipError::EmptyMembership(_) => MembershipError::Voters(0),
        ChangeMembershipError::LearnerNotFound(error) => MembershipError::NotLearner(NodeId(error.node_id)),
        ChangeMembershipError::NodeMetadataChanged(_) => MembershipError::NodeChanged,
    }
}
