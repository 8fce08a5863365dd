//! The nodes' final resource usage, and the limits that it stays within if nothing grows without bound.

use std::collections::BTreeMap;

use eunoe_tests::cluster::Usage;

use super::LASTING;
use super::sampler::History;

pub(super) const MIB: u64 = 1 << 20;
/// Allowed memory growth after the first third of the run. The caches fill late and are limited to 256 MiB
/// for blocks, 128 MiB for memtables and 32 MiB for the newest Raft log entries. The rest allows for memory
/// that the allocator retains.
const MEMORY_MORE: u64 = (256 + 128 + 32 + 100) * MIB;
/// Allowed growth in open files: the tables of larger databases, and connections from nodes that started
/// later.
const FILES_MORE: u64 = 400;
/// Allowance for temporary disk usage: snapshots, and files that are being compacted.
const DISK_MORE: u64 = 256 * MIB;
/// Allowed disk usage per message: twice what these short messages used in a half-hour run.
const DISK_OF_MESSAGE: u64 = 600;

/// The nodes' final usage of one resource, and its limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Level {
    pub(super) what: &'static str,
    /// The usage, by node.
    pub(super) is: BTreeMap<u64, u64>,
    pub(super) at_most: u64,
}

impl Level {
    pub(super) fn is_kept(&self) -> bool {
        self.is.values().all(|is| *is <= self.at_most)
    }
}

/// Computes the usage and limits for these nodes from all their samples and the number of messages stored.
/// The early usage of the long-running node is the baseline for all, because the others were restarted
/// repeatedly and some joined late.
pub(super) fn levels(history: &History, nodes: &[u64], messages: u64) -> Vec<Level> {
    let lasting = &history[&LASTING];
    let early = &lasting[..=lasting.len() / 3];
    let most = |value: fn(&Usage) -> u64| early.iter().map(value).max().unwrap();
    // Use the minimum over the late samples, which excludes transient usage. A node that has just joined may
    // have no samples.
    let stays = |value: fn(&Usage) -> u64| -> BTreeMap<u64, u64> {
        let looks = nodes.iter().filter_map(|node| Some((*node, history.get(node)?)));
        let late = looks.map(|(node, looks)| (node, &looks[looks.len() * 9 / 10..]));
        late.map(|(node, late)| (node, late.iter().map(value).min().unwrap()))
            .collect()
    };
    vec![
        Level {
            what: "MiB of memory",
            is: stays(|usage| usage.memory_bytes / MIB),
            at_most: (most(|usage| usage.memory_bytes) + MEMORY_MORE) / MIB,
        },
        Level {
            what: "open files",
            is: stays(|usage| usage.open_files),
            at_most: most(|usage| usage.open_files) + FILES_MORE,
        },
        Level {
            what: "MiB on disk",
            is: stays(|usage| usage.disk_bytes / MIB),
            at_most: (lasting[0].disk_bytes + DISK_MORE + messages * DISK_OF_MESSAGE) / MIB,
        },
    ]
}

/// Half an hour of samples in which `count` gives the MiB of memory, the MiB on disk and the number of open
/// files.
fn half_an_hour(count: impl Fn(u64) -> u64) -> Vec<Usage> {
    let look = |number| Usage {
        memory_bytes: count(number) * MIB,
        open_files: count(number),
        disk_bytes: count(number) * MIB,
    };
    (0..360).map(look).collect()
}

/// Whether memory, open files and disk are within their limits for a cluster with this history.
fn are_kept(history: &History, messages: u64) -> Vec<bool> {
    let nodes: Vec<u64> = history.keys().copied().collect();
    let levels = levels(history, &nodes, messages);
    levels.iter().map(Level::is_kept).collect()
}

#[test]
fn caches_may_fill_early_or_late_and_what_never_stops_growing_is_seen() {
    let are_kept = |looks| are_kept(&History::from([(LASTING, looks)]), 0);
    assert!(are_kept(half_an_hour(|look| 80 + (3 * look).min(416)))[0]);
    assert!(are_kept(half_an_hour(|look| 80 + (3 * look).saturating_sub(400).min(416)))[0]);
    assert_eq!(are_kept(half_an_hour(|look| 80 + 3 * look)), [false; 3]);
}

#[test]
fn a_disk_may_grow_with_the_messages_and_no_faster() {
    let history = History::from([(LASTING, half_an_hour(|look| 65 + 2 * look))]);
    assert!(are_kept(&history, 2_400_000)[2]);
    assert!(!are_kept(&history, 240_000)[2]);
}

#[test]
fn one_node_that_grows_is_seen_among_others_and_one_that_was_never_looked_at_is_none() {
    let mut history = History::from([(LASTING, half_an_hour(|_| 80)), (3, half_an_hour(|_| 90))]);
    assert_eq!(are_kept(&history, 0), [true; 3]);
    history.insert(4, half_an_hour(|look| 80 + 3 * look));
    assert_eq!(are_kept(&history, 0), [false; 3]);
    assert_eq!(levels(&history, &[LASTING, 3, 5], 0)[0].is.len(), 2);
}
