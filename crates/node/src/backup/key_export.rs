//! The key trees of each epoch go to the backup destination before shares of the root before are destroyed (erasure.md R20):
//! until then a restore has a former root and its trees, from then on the current one and its trees, and never neither.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::{StateView, control};
use eunoe_types::Fault;
use tokio::time::Instant;

use crate::backup::{Backups, has_fetched};
use crate::context::Shared;
use crate::error::NodeError;
use crate::groups::news;

/// How often the leader looks although nothing seems to have changed.
const INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a destination did not do what it was asked.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// For so long at most the next epoch waits for an export.
const EPOCH_WAITS: Duration = Duration::from_secs(30);
/// From one such wait to the next.
const WAITS_APART: Duration = Duration::from_secs(300);
/// Where drills put what they fetch, in the data directory.
pub(super) const DRILL_DIR: &str = "drill";

/// Whether a drill's copy of old data is on this node's disk. There are no drills without a destination.
pub(crate) fn has_old_copy(shared: &Shared) -> bool {
    let config = &shared.config;
    config.backup.is_some() && has_fetched(&config.data_dir.join(DRILL_DIR))
}

/// Exports the key trees of each epoch, whenever this node leads the control group. Ends with the node.
pub async fn export(shared: Arc<Shared>, backups: Arc<Backups>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.custodian.watch();
    loop {
        changed.mark_unchanged();
        if control.leadership().is_leader && !control.with_view(is_exported)?? {
            match backups.export().await {
                Ok(made) => tracing::info!(epoch = made.header.epoch, "the key trees are exported"),
                Err(error) => {
                    if let Some(fault) = error.fault {
                        return Err(fault.into());
                    }
                    tracing::error!(
                        reason = error.reason,
                        "the key trees of this epoch are not exported: {}; no share of a former root is destroyed before \
                         they are, and erasures stay REKEYED",
                        error.message
                    );
                    tokio::time::sleep(RETRY_PAUSE).await;
                    continue;
                }
            }
        }
        news(&mut changed, INTERVAL).await;
    }
}

/// Whether the next epoch waits for the export of the key trees of this one. Vaults keep a former share until those of the current epoch
/// are outside, so that no erasure would end where epochs are always faster than exports.
#[derive(Default)]
pub(crate) struct Exports {
    /// When an epoch began to wait last.
    waited: Option<Instant>,
}

impl Exports {
    /// An epoch waits now and then, and for [`EPOCH_WAITS`] at most: a large tenant takes thousands of them, and a destination may be
    /// away.
    pub(crate) fn are_awaited(&mut self, shared: &Shared) -> Result<bool, NodeError> {
        if shared.config.backup.is_none() || shared.groups()?.control().with_view(is_exported)?? {
            return Ok(false);
        }
        let now = Instant::now();
        let begun = self.waited.filter(|begun| now < *begun + WAITS_APART);
        let begun = *self.waited.insert(begun.unwrap_or(now));
        Ok(now < begun + EPOCH_WAITS)
    }
}

/// From which epoch on a share of a former root is kept; none if no such share is: the key trees of the current epoch are
/// exported, or no destination is configured. A share that this node said to be destroyed came back, and goes in any case.
pub(crate) fn keeps_from(shared: &Shared) -> Result<Option<u64>, NodeError> {
    let has_destination = shared.config.backup.is_some();
    // A recovery holder is there for restores alone, and saves nothing itself: its configuration may lack what the others have.
    if !has_destination && !shared.config.recovery {
        return Ok(None);
    }
    let (groups, own) = (shared.groups()?, shared.config.node_id);
    let said = groups.control().with_view(|view| {
        let held = control::holder(view, own)?;
        let is_kept = control::awaits_export(view, has_destination)?;
        Ok::<_, Fault>(is_kept.then(|| held.map_or(0, |held| held.share)))
    });
    Ok(said??)
}

/// Whether the key trees of the current epoch are outside of the cluster.
pub fn is_exported(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(!control::awaits_export(view, true)?)
}
