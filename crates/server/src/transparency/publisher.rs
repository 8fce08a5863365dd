//! Periodic checkpoints. The control group's leader has the nodes and witnesses cosign new entries, so that
//! their view never lags far behind the transparency log.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::telemetry::metrics::{self, observe};
use eunoe_core::control;
use tokio::time::Instant;

use super::audit::AuditError;
use super::log::TransparencyLog;

/// How often the log is checked for new entries.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time since which entries have been waiting for a checkpoint that satisfies this cluster's policy.
#[derive(Default)]
struct UncosignedSince(Mutex<Option<Instant>>);

impl UncosignedSince {
    fn set(&self, since: Option<Instant>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = since;
    }

    fn start(&self, now: Instant) {
        let mut since = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.get_or_insert(now);
    }

    fn seconds(&self) -> f64 {
        let since = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.map_or(0.0, |since| since.elapsed().as_secs_f64())
    }
}

/// Publishes checkpoints for as long as the node runs. One is in progress at a time, bounded by the timeouts
/// for nodes and witnesses.
pub(crate) async fn publish(log: Arc<TransparencyLog>) -> Result<(), NodeError> {
    let waiting = Arc::new(UncosignedSince::default());
    let gauge = Arc::clone(&waiting);
    observe(&metrics::LOG_UNCOSIGNED, move |observed| {
        observed.set(gauge.seconds(), &[]);
    });
    let mut published = 0;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(leads) = log.leads() else {
            return Ok(());
        };
        if !leads {
            // Another node publishes. This one starts over when it leads again.
            waiting.set(None);
            published = 0;
            continue;
        }
        match step(&log, published, &waiting).await {
            Ok(size) => published = size,
            Err(AuditError::Fault(fault)) => return Err(fault.into()),
            Err(error) => {
                tracing::warn!(%error, "failed to publish a new checkpoint of the transparency log")
            }
        }
    }
}

/// Has the log cosigned if it has more than `published` entries. Returns the number of published entries.
async fn step(log: &TransparencyLog, published: u64, waiting: &UncosignedSince) -> Result<u64, AuditError> {
    if log.read(control::event_count).await? <= published {
        waiting.set(None);
        return Ok(published);
    }
    let now = Instant::now();
    waiting.start(now);
    let signed = log.sign().await?.ok_or(AuditError::NotYet)?;
    if log.own_policy().await?.verify(&signed).is_err() {
        return Err(AuditError::NotCosigned);
    }
    // Entries added in the meantime have been waiting since `now` at the earliest.
    let size = signed.checkpoint().size();
    let is_all = log.read(control::event_count).await? <= size;
    waiting.set((!is_all).then_some(now));
    Ok(size)
}
