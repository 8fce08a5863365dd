//! The nodes' final resource usage, and the limits that it stays within if nothing grows without bound.

use std::collections::BTreeMap;

use eunoe_tests::cluster::Usage;

use super::LONG_RUNNING;
use super::sampler::History;

pub(super) const MIB: u64 = 1 << 20;
/// Allowed memory growth after the first third of the run. The caches fill late and are limited to 256 MiB
/// for blocks, 128 MiB for memtables and 32 MiB for the newest Raft log entries. The rest allows for memory
/// that the allocator retains.
const MEMORY_GROWTH_MAX: u64 = (256 + 128 + 32 + 100) * MIB;
/// Allowed growth in open files: the tables of larger databases, and connections from nodes that started
/// later.
const OPEN_FILES_GROWTH_MAX: u64 = 400;
/// Allowance for temporary disk usage: snapshots, and files that are being compacted.
const TRANSIENT_DISK_MAX: u64 = 256 * MIB;
/// Allowed disk usage per message: twice what these short messages used in a half-hour run.
const DISK_PER_MESSAGE: u64 = 600;

/// The nodes' final usage of one resource, and its limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResourceLevel {
    pub(super) resource: &'static str,
    /// The usage, by node.
    pub(super) usage_by_node: BTreeMap<u64, u64>,
    pub(super) limit: u64,
}

impl ResourceLevel {
    pub(super) fn is_within_limit(&self) -> bool {
        self.usage_by_node.values().all(|usage| *usage <= self.limit)
    }
}

/// Computes the usage and limits for these nodes from all their samples and the number of messages stored.
/// The early usage of the long-running node is the baseline for all, because the others were restarted
/// repeatedly and some joined late.
pub(super) fn levels(history: &History, nodes: &[u64], messages: u64) -> Vec<ResourceLevel> {
    let long_running = &history[&LONG_RUNNING];
    let early = &long_running[..=long_running.len() / 3];
    let early_max = |value: fn(&Usage) -> u64| early.iter().map(value).max().unwrap();
    // Use the minimum over the late samples, which excludes transient usage. A node that has just joined may
    // have no samples.
    let final_usage = |value: fn(&Usage) -> u64| -> BTreeMap<u64, u64> {
        let samples = nodes.iter().filter_map(|node| Some((*node, history.get(node)?)));
        let late = samples.map(|(node, samples)| (node, &samples[samples.len() * 9 / 10..]));
        late.map(|(node, late)| (node, late.iter().map(value).min().unwrap()))
            .collect()
    };
    vec![
        ResourceLevel {
            resource: "MiB of memory",
            usage_by_node: final_usage(|usage| usage.memory_bytes / MIB),
            limit: (early_max(|usage| usage.memory_bytes) + MEMORY_GROWTH_MAX) / MIB,
        },
        ResourceLevel {
            resource: "open files",
            usage_by_node: final_usage(|usage| usage.open_files),
            limit: early_max(|usage| usage.open_files) + OPEN_FILES_GROWTH_MAX,
        },
        ResourceLevel {
            resource: "MiB on disk",
            usage_by_node: final_usage(|usage| usage.disk_bytes / MIB),
            limit: (long_running[0].disk_bytes + TRANSIENT_DISK_MAX + messages * DISK_PER_MESSAGE) / MIB,
        },
    ]
}

/// Half an hour of samples in which `count` gives the MiB of memory, the MiB on disk and the number of open
/// files.
fn half_an_hour(count: impl Fn(u64) -> u64) -> Vec<Usage> {
    let sample = |number| Usage {
        memory_bytes: count(number) * MIB,
        open_files: count(number),
        disk_bytes: count(number) * MIB,
    };
    (0..360).map(sample).collect()
}

/// Whether memory, open files and disk are within their limits for a cluster with this history.
fn within_limits(history: &History, messages: u64) -> Vec<bool> {
    let nodes: Vec<u64> = history.keys().copied().collect();
    let levels = levels(history, &nodes, messages);
    levels.iter().map(ResourceLevel::is_within_limit).collect()
}

#[test]
fn caches_may_fill_early_or_late_but_unbounded_growth_is_detected() {
    let within_limits = |samples| within_limits(&History::from([(LONG_RUNNING, samples)]), 0);
    assert!(within_limits(half_an_hour(|sample| 80 + (3 * sample).min(416)))[0]);
    assert!(
        within_limits(half_an_hour(
            |sample| 80 + (3 * sample).saturating_sub(400).min(416)
        ))[0]
    );
    assert_eq!(within_limits(half_an_hour(|sample| 80 + 3 * sample)), [false; 3]);
}

#[test]
fn a_disk_may_grow_with_the_messages_and_no_faster() {
    let history = History::from([(LONG_RUNNING, half_an_hour(|sample| 65 + 2 * sample))]);
    assert!(within_limits(&history, 2_400_000)[2]);
    assert!(!within_limits(&history, 240_000)[2]);
}

#[test]
fn one_growing_node_is_detected_and_an_unsampled_node_is_ignored() {
    let mut history = History::from([(LONG_RUNNING, half_an_hour(|_| 80)), (3, half_an_hour(|_| 90))]);
    assert_eq!(within_limits(&history, 0), [true; 3]);
    history.insert(4, half_an_hour(|sample| 80 + 3 * sample));
    assert_eq!(within_limits(&history, 0), [false; 3]);
    assert_eq!(
        levels(&history, &[LONG_RUNNING, 3, 5], 0)[0].usage_by_node.len(),
        2
    );
}
