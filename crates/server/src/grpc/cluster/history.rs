//! The load of the whole cluster in the last hour, for the console's graphs. Every node samples all nodes, so any
//! one can answer, and the past of a lost node is not lost with it.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::env;
use eunoe_cluster::node_error::NodeError;
use eunoe_proto::cluster::{GetLoadHistoryResponse, LoadSample, NodeLoad};

use super::{Cluster, survival};

const INTERVAL_SECONDS: u32 = 15;
const SAMPLES_MAX: usize = 3_600 / INTERVAL_SECONDS as usize;

/// The latest samples, oldest first.
#[derive(Default)]
pub(super) struct History(Mutex<VecDeque<LoadSample>>);

impl History {
    fn add(&self, sample: LoadSample) {
        let mut samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(sample);
    }

    fn samples(&self) -> Vec<LoadSample> {
        let samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        samples.iter().copied().collect()
    }
}

/// Adds up the rates, and takes the worst node's latency and disk.
fn summed_up(loads: &[NodeLoad]) -> LoadSample {
    let called = loads.iter().filter(|load| load.calls > 0);
    let disks = loads.iter().filter_map(NodeLoad::disk_used_percent);
    LoadSample {
        messages_per_second: loads.iter().map(|load| load.per_second(load.messages)).sum(),
        p99_us: called.map(|load| load.p99_us).max(),
        disk_used_percent: disks.reduce(f64::max),
        ..LoadSample::default()
    }
}

impl Cluster {
    /// Takes samples for as long as the node runs.
    pub(crate) async fn record_history(self) -> Result<(), NodeError> {
        loop {
            tokio::time::sleep(Duration::from_secs(INTERVAL_SECONDS.into())).await;
            // The graphs then have a gap. The next status call reports the cause.
            let Ok(probed) = self.probe_all().await else {
                continue;
            };
            let loads = probed.iter().filter_map(|(_, state)| state.as_ref()?.load);
            let inventory = self.context.shared.backup_inventory();
            let saved = inventory.and_then(|found| found.data_saved);
            self.history.add(LoadSample {
                time: Some(timestamp(env::now())),
                backup_age_seconds: saved.map(|saved| survival::age_seconds(saved.0)),
                ..summed_up(&Vec::from_iter(loads.map(|load| load.0)))
            });
        }
    }

    pub(super) async fn load_history(&self) -> ApiResult<GetLoadHistoryResponse> {
        Ok(GetLoadHistoryResponse {
            samples: self.history.samples(),
            interval_seconds: INTERVAL_SECONDS,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_the_sum_of_the_rates_and_the_worst_node() {
        let load = |calls, p99_us, disk_free_bytes| NodeLoad {
            period_ms: 60_000,
            calls,
            messages: 30 * calls,
            p99_us,
            disk_bytes: 200,
            disk_free_bytes,
            ..NodeLoad::default()
        };
        let sample = summed_up(&[load(1, 700, 150), load(4, 300, 20), load(0, 0, 100)]);
        assert_eq!(
            (
                sample.messages_per_second,
                sample.p99_us,
                sample.disk_used_percent
            ),
            (2.5, Some(700), Some(90.0))
        );
        let idle = summed_up(&[NodeLoad::default()]);
        assert_eq!((idle.p99_us, idle.disk_used_percent), (None, None));
    }

    #[test]
    fn only_the_last_hour_is_kept() {
        let history = History::default();
        for number in 0..250 {
            history.add(LoadSample {
                p99_us: Some(number),
                ..LoadSample::default()
            });
        }
        let kept = Vec::from_iter(history.samples().iter().filter_map(|it| it.p99_us));
        assert_eq!(kept, Vec::from_iter(10..250));
    }
}
