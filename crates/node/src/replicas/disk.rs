//! Tracks whether the nodes' disks have space for more replicas and for new data.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control;
use eunoe_store::Volume;
use futures::future::join_all;

use crate::leadership::probe::voters_of;

/// A node whose disk is at least this full gets no replica. A purge rewrites the state, and needs the rest.
pub const DISK_PERCENT_MAX: u64 = 80;
const RESERVE_MIN: u64 = 2 << 30;
/// A development node shares its disk with other work.
const RESERVE_DEVELOPMENT: u64 = 192 << 20;
/// Headroom is rounded down to this. Less would admit so little each second that uploads stall instead of failing.
const GRANULARITY: u64 = 16 << 20;
const INTERVAL: Duration = Duration::from_secs(1);

/// Measures this node's disks until it stops.
pub(crate) async fn watch(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let config = &shared.config;
    // The simulator's nodes have no directory.
    if config.data_dir.as_os_str().is_empty() {
        return Ok(());
    }
    shared.spawn(probe_others(Arc::clone(&shared)));
    let default = config.development.then_some(RESERVE_DEVELOPMENT);
    let reserve = config.limits.disk_reserve_bytes.or(default);
    loop {
        let dirs = [LOG_DIR, STATE_DIR].map(|dir| config.data_dir.join(dir));
        let volumes = shared.blocking(move || dirs.map(|dir| Volume::of(&dir))).await?;
        let volumes = volumes.into_iter().flatten();
        shared.set_disk_is_full(!config.development && volumes.clone().any(is_full));
        // Measuring the states lists their files, so it is skipped while any reserve is far away.
        let stored = match volumes.clone().any(|volume| volume.available < 2 * RESERVE_MIN) {
            true => state_bytes(&shared).await?,
            false => 0,
        };
        let least = volumes
            .filter_map(|volume| headroom(volume, reserve, stored))
            .min();
        match (shared.own_headroom() == Some(0), least == Some(0)) {
            (false, true) => tracing::warn!("the disk has reached its reserve, so new data is refused"),
            (true, false) => tracing::info!("the disk has space for new data again"),
            (false, false) | (true, true) => {}
        }
        shared.headroom.record(config.node_id, least);
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Asks the members for their headroom, apart from the voters, which are called anyway.
async fn probe_others(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let own = shared.config.node_id;
    // The groups are gone when the node is shutting down.
    while let Ok(groups) = shared.groups() {
        let mut members = groups.control().with_view(control::admitted)??;
        let voters = voters_of(&groups);
        drop(groups);
        shared
            .headroom
            .retain(|node| node == own || members.contains(&node));
        members.retain(|node| *node != own && !voters.contains(node));
        let states = join_all(members.iter().map(|node| shared.peers.ping(*node))).await;
        for (node, state) in members.into_iter().zip(states) {
            shared
                .headroom
                .record(node, state.ok().and_then(|state| state.disk_headroom));
        }
        tokio::time::sleep(INTERVAL).await;
    }
    Ok(())
}

/// Returns the size of all states on this node.
async fn state_bytes(shared: &NodeContext) -> Result<u64, NodeError> {
    let groups = shared.groups().map(|groups| groups.local()).unwrap_or_default();
    // A replica that has just been closed has no size.
    let sum = move || groups.iter().filter_map(|group| group.state_bytes().ok()).sum();
    shared.blocking(sum).await
}

/// Returns the free bytes beyond the reserve, unless that is turned off. RocksDB compacts whatever space is left, so
/// a small reserve grows with the `stored` bytes: one copy for a compaction's output, and one that a snapshot retains.
fn headroom(volume: Volume, configured: Option<u64>, stored: u64) -> Option<u64> {
    let wanted = configured.unwrap_or(RESERVE_MIN.max(volume.size() / 10));
    let reserve = wanted.max(RESERVE_MIN.min(2 * stored)).min(volume.size() / 2);
    let left = volume.available.saturating_sub(reserve);
    (wanted > 0).then_some(left - left % GRANULARITY)
}

fn is_full(volume: Volume) -> bool {
    volume.used.saturating_mul(100 - DISK_PERCENT_MAX) >= volume.available.saturating_mul(DISK_PERCENT_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gib(used: u64, available: u64) -> Volume {
        Volume {
            used: used << 30,
            available: available << 30,
        }
    }

    #[test]
    fn a_disk_is_full_from_four_fifths() {
        assert_eq!([gib(79, 21), gib(80, 20)].map(is_full), [false, true]);
    }

    #[test]
    fn the_reserve_is_a_tenth_between_two_gib_and_half_the_volume() {
        for (volume, configured, expected) in [
            (gib(80, 20), None, Some(10)),
            (gib(95, 5), None, Some(0)),
            (gib(5, 5), None, Some(3)),
            (gib(0, 2), None, Some(1)),
            (gib(95, 5), Some(1), Some(4)),
            (gib(0, 100), Some(900), Some(50)),
            (gib(100, 0), Some(0), None),
        ] {
            let found = headroom(volume, configured.map(|it: u64| it << 30), 0);
            assert_eq!(found, expected.map(|it: u64| it << 30), "{volume:?}");
        }
    }

    #[test]
    fn a_small_reserve_grows_to_twice_the_states_and_at_most_two_gib() {
        let left = |reserve: u64, stored: u64| {
            headroom(gib(7, 3), Some(reserve << 20), stored << 20).map(|it| it >> 20)
        };
        assert_eq!(
            [64, 512, 6_000].map(|stored| left(256, stored)),
            [Some(2_816), Some(2_048), Some(1_024)]
        );
        assert_eq!(left(0, 512), None);
    }
}
