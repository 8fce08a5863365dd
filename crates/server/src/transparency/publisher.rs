//! Checkpoints that nobody asks for: whoever leads the control group has what the log gained signed by the nodes and the
//! witnesses, so that what they saw is never much older than the log.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_core::control;
use eunoe_node::error::NodeError;
use eunoe_node::telemetry::metrics::{self, observe};
use tokio::time::Instant;

use super::audit::Unpublished;
use super::log::PublicLog;

/// How often it is looked whether the log grew.
const INTERVAL: Duration = Duration::from_secs(10);

/// Since when entries wait for a checkpoint that this cluster's policy takes.
#[derive(Default)]
struct Waiting(Mutex<Option<Instant>>);

impl Waiting {
    fn set(&self, since: Option<Instant>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = since;
    }

    fn begin(&self, now: Instant) {
        let mut since = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.get_or_insert(now);
    }

    fn seconds(&self) -> f64 {
        let since = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.map_or(0.0, |since| since.elapsed().as_secs_f64())
    }
}

/// Publishes for as long as the node runs. One checkpoint at a time is under way, and each takes so long at most as the nodes
/// and the witnesses are waited for.
pub(crate) async fn publish(log: Arc<PublicLog>) -> Result<(), NodeError> {
    let waiting = Arc::new(Waiting::default());
    let shown = Arc::clone(&waiting);
    observe(&metrics::LOG_UNCOSIGNED, move |observed| {
        observed.set(shown.seconds(), &[]);
    });
    let mut published = 0;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(leads) = log.leads() else {
            return Ok(());
        };
        if !leads {
            // Another node does it, and this one begins anew when it leads again.
            waiting.set(None);
            published = 0;
            continue;
        }
        match step(&log, published, &waiting).await {
            Ok(size) => published = size,
            Err(Unpublished::Fault(fault)) => return Err(fault.into()),
            Err(error) => tracing::warn!(%error, "the transparency log gets no new checkpoint"),
        }
    }
}

/// Has the log signed if it has more entries than `published`. Says how many are published then.
async fn step(log: &PublicLog, published: u64, waiting: &Waiting) -> Result<u64, Unpublished> {
    if log.read(control::event_count).await? <= published {
        waiting.set(None);
        return Ok(published);
    }
    let now = Instant::now();
    waiting.begin(now);
    let signed = log.sign().await?.ok_or(Unpublished::NotYet)?;
    if log.own_policy().await?.verify(&signed).is_err() {
        return Err(Unpublished::NotCosigned);
    }
    // What came meanwhile waits since then at most.
    let size = signed.checkpoint().size();
    let is_all = log.read(control::event_count).await? <= size;
    waiting.set((!is_all).then_some(now));
    Ok(size)
}
