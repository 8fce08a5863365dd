//! Exports each epoch's key trees to the backup destination before shares of the previous root are destroyed
//! (docs/design/erasure.md, rule R20). A restore therefore always has a root and its trees: a former one
//! before the export, and the current one after it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::{StateView, control};
use eunoe_types::Fault;
use tokio::time::Instant;

use crate::backup::{Backups, has_fetched};
use crate::context::NodeContext;
use crate::error::NodeError;
use crate::groups::wait_changed;

/// How often the leader polls without a change notification.
const INTERVAL: Duration = Duration::from_secs(2);
/// Delay after a failed export.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Maximum time that the next re-key waits for an export.
const EXPORT_WAIT_MAX: Duration = Duration::from_secs(30);
/// Minimum interval between two such waits.
const EXPORT_WAIT_INTERVAL: Duration = Duration::from_secs(300);
/// The directory, within the data directory, for files that drills fetch.
pub(super) const DRILL_DIR: &str = "drill";

/// Returns whether a drill's copy of old data is on this node's disk. Drills require a destination.
pub(crate) fn has_old_copy(shared: &NodeContext) -> bool {
    let config = &shared.config;
    config.backup.is_some() && has_fetched(&config.data_dir.join(DRILL_DIR))
}

/// Exports each epoch's key trees whenever this node leads the control group. Runs until the node shuts down.
pub async fn export(shared: Arc<NodeContext>, backups: Arc<Backups>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.custodian.watch();
    loop {
        changed.mark_unchanged();
        if control.leadership().is_leader && !control.with_view(is_exported)?? {
            match backups.export().await {
                Ok(created) => tracing::info!(epoch = created.header.epoch, "the key trees are exported"),
                Err(error) => {
                    if let Some(fault) = error.fault {
                        return Err(fault.into());
                    }
                    tracing::error!(
                        reason = error.reason,
                        "failed to export this epoch's key trees: {}; no share of a former root is \
                         destroyed until they are exported, and erasures stay REKEYED",
                        error.message
                    );
                    tokio::time::sleep(RETRY_DELAY).await;
                    continue;
                }
            }
        }
        wait_changed(&mut changed, INTERVAL).await;
    }
}

/// Decides whether the next re-key waits for the export of the current key trees. Vaults retain a former
/// share until the current epoch's trees are exported, so no erasure would complete if re-keys always
/// outpaced exports.
#[derive(Default)]
pub(crate) struct ExportWait {
    /// When the last wait started.
    last_wait: Option<Instant>,
}

impl ExportWait {
    /// Returns whether the next re-key should wait. It waits only occasionally, and for at most
    /// [`EXPORT_WAIT_MAX`]: erasing a large tenant takes thousands of re-keys, and a destination may be down.
    pub(crate) fn should_wait(&mut self, shared: &NodeContext) -> Result<bool, NodeError> {
        if shared.config.backup.is_none() || shared.groups()?.control().with_view(is_exported)?? {
            return Ok(false);
        }
        let now = Instant::now();
        let started = self
            .last_wait
            .filter(|started| now < *started + EXPORT_WAIT_INTERVAL);
        let started = *self.last_wait.insert(started.unwrap_or(now));
        Ok(now < started + EXPORT_WAIT_MAX)
    }
}

/// Returns the oldest epoch whose share of a former root may be retained. `None` if none is retained, because
/// the current key trees are exported or no destination is configured. A share that this node attested as
/// destroyed has reappeared through a rollback and is always destroyed.
pub(crate) fn oldest_retained_epoch(shared: &NodeContext) -> Result<Option<u64>, NodeError> {
    let has_destination = shared.config.backup.is_some();
    // A recovery holder exists only for restores and exports nothing itself, so its configuration may lack
    // the destination that the other nodes have.
    if !has_destination && !shared.config.recovery {
        return Ok(None);
    }
    let (groups, own) = (shared.groups()?, shared.config.node_id);
    let oldest = groups.control().with_view(|view| {
        let held = control::holder(view, own)?;
        let is_retained = control::awaits_export(view, has_destination)?;
        Ok::<_, Fault>(is_retained.then(|| held.map_or(0, |held| held.share)))
    });
    Ok(oldest??)
}

/// Returns whether the current epoch's key trees have been exported.
pub fn is_exported(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(!control::awaits_export(view, true)?)
}
