//! The quorum check before a membership change. It counts the voters that currently respond to the leader,
//! not those in the configuration: if voters are down, a change could produce a voter set that never has a
//! majority again.

use std::collections::BTreeSet;
use std::time::Duration;

use eunoe_types::NodeId;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use super::GroupHandle;
use crate::MembershipError;
use crate::types::Metrics;

/// A healthy voter answers a heartbeat within this time, even on a busy machine.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// A request to remove a node from a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removal {
    /// The node to remove.
    pub id: NodeId,
    /// Allows the removal even if it takes away the group's tolerance of one voter failure. No data is lost
    /// by that.
    pub allow_no_spare: bool,
}

impl Removal {
    /// A removal that must preserve a failure tolerance of at least one voter, if the group has it now.
    pub fn of(id: NodeId) -> Self {
        Self {
            id,
            allow_no_spare: false,
        }
    }
}

/// The voters that responded to the leader, including the leader itself.
struct Answered(BTreeSet<u64>);

impl Answered {
    /// Returns how many of these voters can fail without losing the majority, or `None` if they have no
    /// majority.
    fn spare(&self, voters: &BTreeSet<u64>) -> Option<usize> {
        let majority = voters.len() / 2 + 1;
        voters.intersection(&self.0).count().checked_sub(majority)
    }
}

impl GroupHandle {
    /// Checks that the group could continue without this voter. Only the leader can check this.
    ///
    /// # Errors
    ///
    /// [`MembershipError::NoMajority`] if too few of the other voters respond, and
    /// [`MembershipError::NoFailureTolerance`] if they could not tolerate another failure and the removal
    /// does not allow that.
    pub(super) async fn check_without(&self, removal: Removal) -> Result<(), MembershipError> {
        let sides = self.sides();
        let after = sides.last().cloned().unwrap_or_default();
        let after: BTreeSet<u64> = after.into_iter().filter(|id| *id != removal.id.0).collect();
        let asked = sides.iter().flatten().copied().collect();
        let answered = self.answered(&asked).await?;
        let Some(left) = answered.spare(&after) else {
            return Err(MembershipError::NoMajority);
        };
        let now = sides.iter().map(|side| answered.spare(side).unwrap_or_default());
        if left == 0 && now.min().unwrap_or_default() > 0 && !removal.allow_no_spare {
            return Err(MembershipError::NoSpare);
        }
        Ok(())
    }

    /// Checks that a learner responds. An unresponsive voter would count against every majority.
    pub(super) async fn check_answers(&self, id: NodeId) -> Result<(), MembershipError> {
        let answered = self.answered(&BTreeSet::from([id.0])).await?;
        if answered.0.contains(&id.0) {
            Ok(())
        } else {
            Err(MembershipError::Silent(id))
        }
    }

    /// Returns the voter set, or the old and new sets during a membership change.
    fn sides(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.metrics();
        metrics.membership_config.membership().get_joint_config().clone()
    }

    /// Returns which of these members answer a heartbeat sent after this call.
    async fn answered(&self, asked: &BTreeSet<u64>) -> Result<Answered, MembershipError> {
        let begun = Instant::now();
        let raft = &self.inner.raft;
        raft.trigger()
            .heartbeat()
            .await
            .map_err(|_| MembershipError::Stopped)?;
        let mut news = raft.metrics();
        loop {
            let metrics: Metrics = news.borrow_watched().clone();
            if !metrics.state.is_leader() {
                let leader = self.leadership().leader_node();
                return Err(MembershipError::NotLeader { leader });
            }
            let answered = answered_since(&metrics, begun);
            let left = ANSWER_MAX.saturating_sub(begun.elapsed());
            if asked.is_subset(&answered.0) || left.is_zero() {
                return Ok(answered);
            }
            if let Ok(Err(_)) = tokio::time::timeout(left, news.changed()).await {
                return Err(MembershipError::Stopped);
            }
        }
    }
}

/// Returns the leader and the members that answered a message it sent after `started`.
fn answered_since(metrics: &Metrics, begun: Instant) -> Answered {
    let is_new =
        |sent: &openraft::metrics::SerdeInstant<_>| openraft::Instant::elapsed(&**sent) <= begun.elapsed();
    let others = metrics.heartbeat.iter().flatten();
    let others = others.filter(|(_, sent)| sent.as_ref().is_some_and(is_new));
    let all = others.map(|(id, _)| *id).chain([metrics.id]);
    Answered(all.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_to_spare_are_those_that_answer_beyond_a_majority() {
        let answered = Answered([1, 2, 3].into());
        assert_eq!(answered.spare(&[1, 2, 3].into()), Some(1));
        assert_eq!(answered.spare(&[1, 2].into()), Some(0));
        assert_eq!(answered.spare(&[1, 2, 3, 4].into()), Some(0));
        assert_eq!(answered.spare(&[1, 4, 5].into()), None);
        assert_eq!(answered.spare(&[4].into()), None);
    }
}
