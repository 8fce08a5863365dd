//! Membership and leadership changes, forwarded to the group's leader.

use std::time::Duration;

use eunoe_raft::{GroupHandle, MembershipError};
use eunoe_types::NodeId;
use eunoe_types::limits::VOTERS_MAX;
use tokio::time::Instant;

use super::wait_changed;
use crate::peer::calls::Peers;
use crate::peer::outcome::{ChangeOutcome, ChangeRefusal, GroupChange};

/// How long a learner may take to catch up before it is promoted to voter.
const PROMOTE_TIMEOUT: Duration = Duration::from_mins(2);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// A change with no response after this time is retried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(130);
/// How long a change waits for another to finish. One that takes longer may be waiting for a quorum that
/// never forms.
const IN_PROGRESS_MAX: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Why a group was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// The group's leader refused the change. It had no effect.
    #[error("the change was refused: {0}")]
    Refused(ChangeRefusal),
    /// The group's leader refused a retry, after an attempt whose outcome is unknown.
    #[error("the change was refused, but an earlier attempt may have succeeded: {0}")]
    RefusedAgain(ChangeRefusal),
    /// No leader accepted the change in time. It had no effect.
    #[error("no leader accepted the change in time")]
    NoLeader,
    /// The change may have taken effect, or may do so later. Retrying is safe.
    #[error("the outcome of the change is unknown")]
    Unknown,
}

/// Applies a change on this node, if it leads the group.
pub async fn change_locally(group: &GroupHandle, change: GroupChange) -> ChangeOutcome {
    let result = match change {
        GroupChange::AddLearner { id, node } => group.add_learner(id, node).await,
        GroupChange::Promote(id) => group.promote(id, PROMOTE_TIMEOUT).await,
        GroupChange::Remove(removal) => group.remove(removal).await,
        GroupChange::MayRemove(removal) => group.may_remove(removal).await,
        GroupChange::TransferLeader(id) => group.transfer_leader(id, TRANSFER_TIMEOUT).await,
    };
    match result {
        Ok(()) => ChangeOutcome::Done,
        Err(MembershipError::NotLeader { leader }) => ChangeOutcome::NotLeader(leader.map(|(id, _)| id)),
        Err(MembershipError::Stopped) => ChangeOutcome::NotLeader(None),
        Err(MembershipError::Unknown | MembershipError::Timeout(_)) => ChangeOutcome::Unknown,
        Err(error) => {
            let refusal = refusal(&error);
            if refusal != ChangeRefusal::InProgress {
                tracing::info!(group = %group.id(), %error, "membership change refused");
            }
            ChangeOutcome::Refused(refusal)
        }
    }
}

fn refusal(error: &MembershipError) -> ChangeRefusal {
    match error {
        MembershipError::InProgress => ChangeRefusal::InProgress,
        MembershipError::NoMajority => ChangeRefusal::NoMajority,
        MembershipError::NoFailureTolerance => ChangeRefusal::NoSpare,
        MembershipError::Unresponsive(_) => ChangeRefusal::Unresponsive,
        MembershipError::Voters(count) if *count > VOTERS_MAX => ChangeRefusal::TooManyVoters,
        MembershipError::Voters(_) => ChangeRefusal::LastVoter,
        MembershipError::NotLearner(_)
        | MembershipError::NotVoter(_)
        | MembershipError::NodeChanged
        | MembershipError::Initialized
        | MembershipError::NotMember
        | MembershipError::NotLeader { .. }
        | MembershipError::Stopped
        | MembershipError::Unknown
        | MembershipError::Timeout(_) => ChangeRefusal::Members,
    }
}

/// Applies a change on the group's leader, retrying until `within` has elapsed or this node's replica stops.
pub async fn change(
    group: &GroupHandle,
    peers: &Peers,
    change: &GroupChange,
    within: Duration,
) -> Result<(), ChangeError> {
    tokio::select! {
        biased;
        changed = retry(group, peers, change, within) => changed,
        // One attempt can take minutes, and the replica's deletion waits for this handle.
        () = group.stopped() => Err(ChangeError::Unknown),
    }
}

async fn retry(
    group: &GroupHandle,
    peers: &Peers,
    change: &GroupChange,
    within: Duration,
) -> Result<(), ChangeError> {
    let started = Instant::now();
    let deadline = started + within;
    let mut leadership = group.watch_leadership();
    let mut unknown = false;
    loop {
        leadership.mark_unchanged();
        match attempt(group, peers, change.clone()).await {
            ChangeOutcome::Done => return Ok(()),
            ChangeOutcome::Refused(ChangeRefusal::InProgress) if started.elapsed() < IN_PROGRESS_MAX => {}
            ChangeOutcome::Refused(refusal) if unknown => return Err(ChangeError::RefusedAgain(refusal)),
            ChangeOutcome::Refused(refusal) => return Err(ChangeError::Refused(refusal)),
            ChangeOutcome::Unknown => unknown = true,
            ChangeOutcome::NotLeader(_) | ChangeOutcome::Unreachable => {}
        }
        if Instant::now() >= deadline {
            return Err(if unknown {
                ChangeError::Unknown
            } else {
                ChangeError::NoLeader
            });
        }
        wait_changed(&mut leadership, RETRY_INTERVAL).await;
    }
}

async fn attempt(group: &GroupHandle, peers: &Peers, change: GroupChange) -> ChangeOutcome {
    let now = group.leadership();
    match now.leader {
        _ if now.is_leader => change_locally(group, change).await,
        Some(leader) => {
            peers
                .change_group(leader, group.id(), change, ATTEMPT_TIMEOUT)
                .await
        }
        None => ChangeOutcome::NotLeader(None),
    }
}

/// Transfers leadership of a group that this node leads to another up-to-date voter that is not in `barred`.
/// Returns the new leader.
pub async fn transfer_leadership(group: &GroupHandle, barred: &[NodeId]) -> Option<NodeId> {
    let here = group.node_id();
    let mut candidates: Vec<_> = group
        .status()
        .replication
        .into_iter()
        .filter(|replica| replica.node != here && !barred.contains(&replica.node))
        .filter(|replica| group.leadership().members.is_voter(replica.node))
        .collect();
    candidates.sort_by_key(|replica| (replica.lag, replica.node));
    for candidate in candidates {
        match group.transfer_leader(candidate.node, TRANSFER_TIMEOUT).await {
            Ok(()) => return Some(candidate.node),
            Err(error) => {
                tracing::info!(group = %group.id(), to = %candidate.node, %error, "leadership transfer failed");
            }
        }
    }
    None
}
