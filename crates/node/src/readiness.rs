//! Readiness: whether this node sees a quorum in each group that every node is in, and may hold keys. A running
//! node is useful to clients only then.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::health::{HealthState, Impairment};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control;
use eunoe_raft::RaftConfig;
use eunoe_types::{Fault, NodeId};
use tokio::time::Instant;

/// How often readiness is checked.
const INTERVAL: Duration = Duration::from_millis(500);

/// How long a group may lack a quorum because of an election: two election timeouts, since the first vote may
/// be split.
fn election_grace() -> Duration {
    2 * RaftConfig::default().election_timeout_max
}

/// Returns an impairment if suspended nodes leave these voters without a majority. A group ignores its
/// suspended voters.
fn stopped_by(suspended: &[NodeId], voters: &[NodeId]) -> Option<Impairment> {
    let count = voters.iter().filter(|voter| suspended.contains(voter)).count();
    let is_stopped = count > 0 && 2 * (voters.len() - count) <= voters.len();
    is_stopped.then_some(Impairment::Suspended {
        suspended: count,
        voters: voters.len(),
    })
}

/// Polls the groups for as long as they run, and reports to the readiness probe why the node cannot serve.
pub async fn watch(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let grace = election_grace();
    loop {
        // The groups are gone when the node is shutting down.
        let Ok(groups) = shared.groups() else {
            return Ok(());
        };
        let now = Instant::now();
        let observations = groups
            .local()
            .into_iter()
            .map(|group| (group.id(), group.time_since_quorum()));
        shared.quorums.observe(now, observations);
        let (is_sealed, suspended) = groups
            .control()
            .with_view(|view| Ok::<_, Fault>((control::is_sealed(view)?, control::suspended(view)?)))??;
        // With a replica table, a data group without a quorum is no better on any other node.
        let (needed, stopped) = {
            let common = groups.common();
            (
                Vec::from_iter(common.iter().map(|group| group.id())),
                common[1..]
                    .iter()
                    .find_map(|group| stopped_by(&suspended, &group.leadership().members.voters)),
            )
        };
        drop(groups);
        // The probe reports what a starting node is waiting for, unless one of the following applies.
        let is_starting = matches!(shared.health.get(), HealthState::Starting(_));
        let has_groups = !is_starting || shared.has_genesis();
        let lacks_quorum = shared
            .quorums
            .time_without_quorum(now)
            .into_iter()
            .any(|(group, elapsed)| elapsed > grace && needed.contains(&group));
        let unready = |why| Some(Impairment::Unready(why));
        let why = if is_sealed {
            unready("an operator sealed the cluster; run `eunoe cluster unseal` to unseal it")
        } else if stopped.is_some() {
            stopped
        } else if suspended.contains(&shared.config.node_id) {
            unready("the node is suspended: it may not be located where the placement policy allows")
        } else if lacks_quorum && has_groups {
            unready("this node sees no quorum in one of its groups")
        } else if !is_starting && shared.keyring.lease().left_ms() == 0 {
            unready("the node's key lease has expired")
        } else {
            None
        };
        if shared.health.impair(why)
            && let Some(why) = why
        {
            tracing::warn!(%why, "the node is not ready");
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_stops_when_unsuspended_voters_are_not_a_majority() {
        let voters = |count: u64| (1..=count).map(NodeId).collect::<Vec<_>>();
        let stopped = |all: u64, suspended: u64| {
            let why = stopped_by(&voters(suspended), &voters(all));
            why.map(|why| why.to_string())
        };
        for (all, suspended) in [(0, 1), (1, 0), (3, 0), (3, 1), (5, 2), (4, 1)] {
            assert_eq!(stopped(all, suspended), None, "{suspended} of {all}");
        }
        for (all, suspended) in [(1, 1), (2, 1), (3, 2), (4, 2), (5, 3)] {
            let why = stopped(all, suspended).unwrap();
            assert!(
                why.starts_with(&format!("{suspended} of {all} voters are suspended")),
                "{why}"
            );
        }
    }
}
