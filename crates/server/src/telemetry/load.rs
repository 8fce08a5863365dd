//! Measures the load of the last minute, which a node reports in the cluster's status.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::outcome::Load;
use eunoe_cluster::telemetry::metrics;
use eunoe_proto::cluster::NodeLoad;
use eunoe_store::LogEngine;

const INTERVAL: Duration = Duration::from_secs(5);
/// The samples that span a minute.
const SAMPLES: usize = 13;
/// Each power of two has four buckets, up to 2^32 microseconds.
const BUCKETS: usize = 128;

/// The number of calls since the start, by latency.
static CALLS: [AtomicU64; BUCKETS] = [const { AtomicU64::new(0) }; BUCKETS];

/// Returns whether the method with this path is work for a tenant, unlike the status call itself.
pub(super) fn is_counted(path: &str) -> bool {
    path.starts_with("/eunoe.") && !path.starts_with("/eunoe.cluster.")
}

/// Counts a call whose response has started.
pub(super) fn record(latency: Duration) {
    CALLS[bucket(latency)].fetch_add(1, Ordering::Relaxed);
}

fn bucket(latency: Duration) -> usize {
    let us = u32::try_from(latency.as_micros()).unwrap_or(u32::MAX).max(4);
    (4 * us.ilog2() + (us >> (us.ilog2() - 2) & 3)) as usize
}

/// Returns the upper bound of the bucket that has this share of the calls, in microseconds.
fn percentile(counts: &[u64], percent: u64) -> u64 {
    let wanted = (counts.iter().sum::<u64>() * percent).div_ceil(100);
    let mut seen = 0;
    let at = counts.iter().position(|count| {
        seen += count;
        seen >= wanted.max(1)
    });
    at.map_or(0, |at| ((5 + at as u64 % 4) << (at / 4)) / 4)
}

/// The node's work since its start.
#[derive(Clone, Copy)]
struct Totals {
    time: Instant,
    calls: [u64; BUCKETS],
    messages: u64,
    log_bytes: u64,
}

/// Updates the node's load for as long as it runs.
pub(crate) async fn sample(shared: Arc<NodeContext>, log: Arc<dyn LogEngine>) -> Result<(), NodeError> {
    let mut samples = VecDeque::new();
    loop {
        let now = Totals {
            time: Instant::now(),
            calls: CALLS.each_ref().map(|count| count.load(Ordering::Relaxed)),
            messages: metrics::appended(),
            log_bytes: log.stats().bytes,
        };
        samples.push_front(now);
        samples.truncate(SAMPLES);
        let then = samples[samples.len() - 1];
        let counts = Vec::from_iter(now.calls.iter().zip(then.calls).map(|(now, then)| now - then));
        let directory = shared.config.data_dir.clone();
        let disk = shared
            .blocking(move || rustix::fs::statvfs(directory).ok())
            .await
            .ok()
            .flatten();
        shared.set_load(Load(NodeLoad {
            period_ms: u64::try_from((now.time - then.time).as_millis()).unwrap_or(u64::MAX),
            calls: counts.iter().sum(),
            median_us: percentile(&counts, 50),
            p99_us: percentile(&counts, 99),
            messages: now.messages - then.messages,
            log_bytes: now.log_bytes.saturating_sub(then.log_bytes),
            disk_bytes: disk
                .as_ref()
                .map_or(0, |disk| disk.f_blocks.saturating_mul(disk.f_frsize)),
            disk_free_bytes: disk.map_or(0, |disk| disk.f_bavail.saturating_mul(disk.f_frsize)),
        }));
        tokio::time::sleep(INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_rounded_up_by_at_most_a_quarter() {
        assert_eq!(percentile(&[0; BUCKETS], 50), 0);
        for us in [4, 100, 1_024, 3_000, 7_000_000, u64::from(u32::MAX)] {
            let mut counts = [0; BUCKETS];
            counts[bucket(Duration::ZERO)] += 98;
            counts[bucket(Duration::from_micros(us))] += 2;
            assert_eq!(percentile(&counts, 50), 5);
            assert!((us..=us + us / 4).contains(&percentile(&counts, 99)), "{us}");
        }
    }
}
