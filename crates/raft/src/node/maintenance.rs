//! Bounds the log's size with snapshots and log purges, triggered by bytes.
//!
//! A group is snapshotted when enough was logged since its last snapshot, or when it pins the oldest file of
//! a log that is too large or under forced compaction. The log is then purged up to the snapshot, with two
//! exceptions: a tail that lets a briefly absent follower catch up without a snapshot, and the entries after
//! a snapshot that a follower is receiving or has just installed.
//!
//! A leader also keeps the entries that it is still sending to a slow follower. At the critical size it keeps
//! none of these, and the follower gets a snapshot.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use eunoe_store::LogEngine;
use eunoe_types::{GroupId, NodeId};
use tokio::time::MissedTickBehavior;

use super::Inner;
use crate::types::{LogId, Metrics};
use crate::{GroupHandle, RaftConfig};

/// For each group with a requested snapshot, the minimum index that it must cover.
type Pending = BTreeMap<GroupId, u64>;

/// Once the log exceeds this multiple of its size limit, the pins of snapshot receivers and slow followers
/// are ignored.
const CRITICAL_SIZE_FACTOR: u64 = 4;

/// Whether a group pins the oldest log file while that file should be freed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogPressure {
    /// The group does not pin it, or nothing needs to be freed.
    Normal,
    /// The group pins it.
    Pinning,
    /// The group pins it, and the disk may soon be full.
    Critical,
}

/// Maintains the log until the node is dropped.
pub(super) async fn run(node: Weak<Inner>, log: Arc<dyn LogEngine>, config: RaftConfig) {
    let mut pending = Pending::new();
    let mut ticks = tokio::time::interval(config.maintenance_interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let Some(node) = node.upgrade() else { return };
        let groups = node.handles();
        let is_compacting = node.files.is_compacting();
        // Do not hold the node across the calls below: it must be droppable while its groups are busy.
        drop(node);
        let bytes = log.disk_bytes();
        let limit = config.log_disk_bytes_max;
        let pinning = if is_compacting || bytes > limit {
            log.pinning_group()
        } else {
            None
        };
        for group in groups {
            let pressure = match pinning == Some(group.id()) {
                false => LogPressure::Normal,
                true if bytes <= limit.saturating_mul(CRITICAL_SIZE_FACTOR) => LogPressure::Pinning,
                true => LogPressure::Critical,
            };
            maintain(&group, pressure, &config, &mut pending).await;
        }
    }
}

async fn maintain(group: &GroupHandle, pressure: LogPressure, config: &RaftConfig, pending: &mut Pending) {
    let metrics = group.metrics();
    let index = |id: &Option<LogId>| id.as_ref().map(|id| id.index);
    let snapshot = index(&metrics.snapshot);
    if pending
        .get(&group.id())
        .is_some_and(|goal| snapshot >= Some(*goal))
    {
        pending.remove(&group.id());
    }
    if pending.contains_key(&group.id()) {
        // openraft ignores requests during a snapshot build, and that snapshot may cover less than required.
        let _ = group.trigger_snapshot().await;
    } else if wants_snapshot(group, &metrics, pressure, config) {
        request_snapshot(group, &metrics, pending).await;
    }
    let purged = index(&metrics.purged);
    let applied = index(&metrics.last_applied);
    let meter = &group.inner.meter;
    if metrics.state.is_leader() && meter.pins().is_purge_deferred() {
        if pressure != LogPressure::Critical {
            // openraft purges all that was requested or nothing. A follower with a constant lag would never
            // reach a goal that keeps moving.
            return;
        }
        if meter.pins().force_purge() {
            tracing::warn!(
                group = %group.id(),
                "the Raft log is too large to keep for a slow follower, which gets a snapshot instead"
            );
        }
    }
    // A pinning group purges all it can, except the entries after a snapshot in flight. Its receiver would
    // otherwise need another snapshot, repeatedly.
    let purgeable = match pressure {
        LogPressure::Normal => meter.purgeable(config.log_tail_bytes).min(snapshot),
        // Query the pins up to the applied index: a node that has reached the snapshot but not the later
        // entries is also still catching up from the log.
        LogPressure::Pinning => applied.map(|applied| meter.last_unpinned(applied)).min(snapshot),
        LogPressure::Critical => snapshot,
    };
    if let Some(upto) = purgeable.filter(|upto| Some(*upto) > purged) {
        // An error means that the group has stopped, which is handled elsewhere.
        let _ = group.trigger_purge(upto).await;
    }
}

fn wants_snapshot(
    group: &GroupHandle,
    metrics: &Metrics,
    pressure: LogPressure,
    config: &RaftConfig,
) -> bool {
    let frees = match pressure {
        LogPressure::Normal => false,
        // While entries covered by the last snapshot are still pinned, another snapshot would free nothing.
        LogPressure::Pinning => metrics.purged >= metrics.snapshot,
        LogPressure::Critical => true,
    };
    // openraft does not resume a deferred log purge when it stops leading, and ignores a repeated request. It
    // does resume it after a snapshot, for which the next leader's first entry is enough.
    let resumes_purge = !metrics.state.is_leader() && group.inner.meter.pins().is_purge_deferred();
    let has_new_entries = metrics.last_applied > metrics.snapshot;
    let due_bytes = staggered(config.snapshot_log_bytes, group.node_id(), group.id());
    has_new_entries && (frees || resumes_purge || group.inner.meter.since_snapshot() >= due_bytes)
}

/// Lowers a threshold by up to a quarter. All replicas of all groups grow alike, and would otherwise build their
/// snapshots together.
fn staggered(bytes: u64, node: NodeId, group: GroupId) -> u64 {
    let step = (node.0 % 16 * 5 + u64::from(group.0)) % 16;
    bytes - bytes / 64 * step
}

async fn request_snapshot(group: &GroupHandle, metrics: &Metrics, pending: &mut Pending) {
    let Some(applied) = metrics.last_applied.as_ref() else {
        return;
    };
    group.inner.meter.snapshot_requested();
    if group.trigger_snapshot().await.is_ok() {
        pending.insert(group.id(), applied.index);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::peers_test::single_node;

    const GROUP: GroupId = GroupId(1);
    const TIMEOUT: Duration = Duration::from_mins(1);

    #[test]
    fn the_replicas_of_a_default_cluster_have_different_thresholds() {
        let replicas = (1..=3).flat_map(|node| (0..5).map(move |group| (NodeId(node), GroupId(group))));
        let all =
            std::collections::BTreeSet::from_iter(replicas.map(|(node, group)| staggered(64, node, group)));
        assert_eq!(all.len(), 15);
        assert!(all.iter().all(|bytes| (49..=64).contains(bytes)));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_snapshot_is_requested_until_it_covers_the_goal() {
        let (node, group, _dir) = single_node(NodeId(1), GROUP).await;
        let applied = group.applied().unwrap().index;
        // Simulate a request that openraft ignored: no snapshot is being built.
        let mut pending = Pending::from([(GROUP, applied)]);
        let built = async {
            while !pending.is_empty() {
                maintain(&group, LogPressure::Normal, &RaftConfig::fast(), &mut pending).await;
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, built).await.expect("a snapshot");
        let snapshot = group.status().snapshot.map(|at| at.index);
        assert!(snapshot >= Some(applied));
        node.shutdown().await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn log_pins_are_honoured_until_the_log_size_is_critical() {
        let (node, group, _dir) = single_node(NodeId(1), GROUP).await;
        let newest = group.applied().unwrap().index;
        let _pin = group.inner.meter.pins().pin_after(newest - 1);
        let purged = || group.status().purged.map(|at| at.index);
        for (pressure, upto) in [
            (LogPressure::Pinning, newest - 1),
            (LogPressure::Critical, newest),
        ] {
            let mut pending = Pending::new();
            let purging = async {
                while purged() < Some(upto) {
                    maintain(&group, pressure, &RaftConfig::fast(), &mut pending).await;
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            };
            tokio::time::timeout(TIMEOUT, purging).await.expect("a purge");
            assert_eq!(purged(), Some(upto), "{pressure:?}");
        }
        node.shutdown().await;
    }
}
