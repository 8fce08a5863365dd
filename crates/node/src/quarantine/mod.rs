//! Keeps a node whose disk lost acknowledged entries from ever voting again (ADR 0043).

mod attestation;
mod receive;
mod rollbacks;
mod send;

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::share_cleanup;
use eunoe_cluster::health::HealthState;
use eunoe_cluster::node_error::NodeError;
use eunoe_proto::peer::ReportRollbackRequest as Report;

pub(crate) use receive::receive;
pub use rollbacks::{RollbackFile, Rollbacks};
pub(crate) use send::{announce_quarantines, report_findings};

/// How long a quarantined node still answers reports, so that its peers learn of it and it learns its attestation.
const EXIT_DELAY: Duration = Duration::from_secs(3);

/// Stores a report.
async fn store(shared: &NodeContext, rollbacks: &Arc<Rollbacks>, report: Report) -> Result<(), NodeError> {
    let node = eunoe_types::NodeId(report.node_id);
    if report.quarantined && !rollbacks.is_quarantined(node) {
        tracing::error!(%node, "a node is quarantined, because its disk was rolled back; replace it");
    }
    let rollbacks = Arc::clone(rollbacks);
    Ok(shared.blocking(move || rollbacks.add(report)).await??)
}

/// Waits until this node is quarantined, destroys the shares that the rollback brought back, and returns the reason to
/// exit. Newer shares stay, because the cluster or a restore may need them.
pub(crate) async fn leave(shared: &NodeContext, rollbacks: &Rollbacks) -> NodeError {
    let own = shared.config.node_id;
    rollbacks.until_quarantined().await;
    shared.health.set(HealthState::Faulted("the node is quarantined"));
    tokio::join!(send::announce(shared, own), tokio::time::sleep(EXIT_DELAY));
    let epoch = rollbacks
        .reports()
        .get(&own)
        .map_or(0, |report| report.attested_epoch);
    let vault = Arc::clone(&shared.vault);
    let destroyed = shared
        .blocking(move || share_cleanup::destroy_before(&*vault, epoch))
        .await;
    if let Err(error) = destroyed.and_then(|destroyed| Ok(destroyed?)) {
        tracing::error!(%error, "old shares are not destroyed; start the node again once its vault responds");
    }
    NodeError::Quarantined(own)
}
