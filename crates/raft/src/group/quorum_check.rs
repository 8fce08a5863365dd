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
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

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

/// What shows that a member responds.
#[derive(Clone, Copy, PartialEq)]
enum Evidence {
    /// It answers a heartbeat. It does that even while its disk hangs.
    Heartbeat,
    /// It also has the leader's entries, or is storing them.
    Progress,
}

/// The voters that responded to the leader, including the leader itself.
struct ResponsiveVoters(BTreeSet<u64>);

impl ResponsiveVoters {
    /// Returns how many of these voters can fail without losing the majority, or `None` if they have no
    /// majority.
    fn failure_tolerance(&self, voters: &BTreeSet<u64>) -> Option<usize> {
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
    pub(super) async fn check_removal(&self, removal: Removal) -> Result<(), MembershipError> {
        let voter_configs = self.voter_configs();
        let after = voter_configs.last().cloned().unwrap_or_default();
        let after: BTreeSet<u64> = after.into_iter().filter(|id| *id != removal.id.0).collect();
        let targets = voter_configs.iter().flatten().copied().collect();
        let responsive = self.responsive(&targets, Evidence::Progress).await?;
        let Some(remaining) = responsive.failure_tolerance(&after) else {
            return Err(MembershipError::NoMajority);
        };
        let now = voter_configs
            .iter()
            .map(|config| responsive.failure_tolerance(config).unwrap_or_default());
        if remaining == 0 && now.min().unwrap_or_default() > 0 && !removal.allow_no_spare {
            return Err(MembershipError::NoFailureTolerance);
        }
        Ok(())
    }

    /// Checks that a learner responds. An unresponsive voter would count against every majority.
    pub(super) async fn check_responsive(&self, id: NodeId) -> Result<(), MembershipError> {
        let responsive = self
            .responsive(&BTreeSet::from([id.0]), Evidence::Heartbeat)
            .await?;
        if responsive.0.contains(&id.0) {
            Ok(())
        } else {
            Err(MembershipError::Unresponsive(id))
        }
    }

    /// Returns the voter set, or the old and new sets during a membership change.
    fn voter_configs(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.metrics();
        metrics.membership_config.membership().get_joint_config().clone()
    }

    /// Returns which of these members answer a heartbeat sent after this call.
    async fn responsive(
        &self,
        targets: &BTreeSet<u64>,
        evidence: Evidence,
    ) -> Result<ResponsiveVoters, MembershipError> {
        let started = Instant::now();
        let before = self.metrics();
        let raft = &self.inner.raft;
        raft.trigger()
            .heartbeat()
            .await
            .map_err(|_| MembershipError::Stopped)?;
        let mut metrics_rx = raft.metrics();
        loop {
            let metrics: Metrics = metrics_rx.borrow_watched().clone();
            if !metrics.state.is_leader() {
                let leader = self.leadership().leader_node();
                return Err(MembershipError::NotLeader { leader });
            }
            let mut responsive = responsive_since(&metrics, started);
            if evidence == Evidence::Progress {
                responsive
                    .0
                    .retain(|id| *id == metrics.id || stores_entries(*id, &before, &metrics));
            }
            let remaining = RESPONSE_TIMEOUT.saturating_sub(started.elapsed());
            if targets.is_subset(&responsive.0) || remaining.is_zero() {
                return Ok(responsive);
            }
            if let Ok(Err(_)) = tokio::time::timeout(remaining, metrics_rx.changed()).await {
                return Err(MembershipError::Stopped);
            }
        }
    }
}

/// Returns the leader and the members that answered a message it sent after `started`.
fn responsive_since(metrics: &Metrics, started: Instant) -> ResponsiveVoters {
    let is_new =
        |sent: &openraft::metrics::SerdeInstant<_>| openraft::Instant::elapsed(&**sent) <= started.elapsed();
    let others = metrics.heartbeat.iter().flatten();
    let others = others.filter(|(_, sent)| sent.as_ref().is_some_and(is_new));
    let all = others.map(|(id, _)| *id).chain([metrics.id]);
    ResponsiveVoters(all.collect())
}

/// Whether a member now has the entries that the leader had before, or at least more than it had itself.
fn stores_entries(id: u64, before: &Metrics, now: &Metrics) -> bool {
    let matched = |metrics: &Metrics| {
        let last = *metrics.replication.as_ref()?.get(&id)?;
        last.map(|last| last.index)
    };
    matched(now) >= before.last_log_index || matched(now) > matched(before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_tolerance_counts_responsive_voters_beyond_a_majority() {
        let responsive = ResponsiveVoters([1, 2, 3].into());
        assert_eq!(responsive.failure_tolerance(&[1, 2, 3].into()), Some(1));
        assert_eq!(responsive.failure_tolerance(&[1, 2].into()), Some(0));
        assert_eq!(responsive.failure_tolerance(&[1, 2, 3, 4].into()), Some(0));
        assert_eq!(responsive.failure_tolerance(&[1, 4, 5].into()), None);
        assert_eq!(responsive.failure_tolerance(&[4].into()), None);
    }
}
