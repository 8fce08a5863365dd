//! Exports each epoch's key trees to the backup destination before shares of the previous root are destroyed
//! (docs/design/erasure.md, rule R20). A restore therefore always has a root and its trees: a former one
//! before the export, and the current one after it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::{StateView, control};
use eunoe_types::{Fault, NodeId};
use tokio::time::Instant;

use crate::backup::{BARRIER_TIMEOUT, Backups, has_fetched};
use crate::context::NodeContext;
use crate::groups::wait_changed;
use crate::node_error::NodeError;

/// How often a node polls without a change notification.
const INTERVAL: Duration = Duration::from_secs(2);
/// Delay after a failed export.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// If the leader has no destination, how long a node waits for each node that should export before it.
const TURN: Duration = Duration::from_secs(10);
/// Maximum time that the next re-key waits for an export.
const EXPORT_WAIT_MAX: Duration = Duration::from_secs(30);
/// Minimum interval between two such waits.
const EXPORT_WAIT_INTERVAL: Duration = Duration::from_mins(5);
/// The directory, within the data directory, for files that drills fetch.
pub(super) const DRILL_DIR: &str = "drill";

/// Returns whether a drill's copy of old data is on this node's disk. Drills require a destination.
pub fn has_old_copy(shared: &NodeContext) -> bool {
    let config = &shared.config;
    config.backup.is_some() && has_fetched(&config.data_dir.join(DRILL_DIR))
}

/// Exports each epoch's key trees whenever it is this node's turn. Runs until the node shuts down.
pub async fn export(shared: Arc<NodeContext>, backups: Arc<Backups>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.control_changes.watch();
    let mut due_since: Option<Instant> = None;
    loop {
        changed.mark_unchanged();
        let leader = control.leadership().leader;
        let delay = control.with_view(|view| export_delay(view, shared.config.node_id, leader))??;
        due_since = delay.map(|_| due_since.unwrap_or_else(Instant::now));
        if due_since
            .zip(delay)
            .is_some_and(|(since, delay)| since.elapsed() >= delay)
        {
            match backups.export().await {
                Ok(created) => {
                    tracing::info!(epoch = created.header.epoch, "the key trees are exported");
                    // A follower that has not applied the record yet would export again, which is harmless.
                    let _applied_or_not = control.read_barrier(BARRIER_TIMEOUT).await;
                }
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

/// Returns how long this node, which has a destination, waits before it exports. `None` if it does not.
/// The control group's leader exports. If it has no destination, the nodes that have one take turns in the
/// order of their ids, because any of them may be down.
fn export_delay(
    view: &dyn StateView,
    own: NodeId,
    leader: Option<NodeId>,
) -> Result<Option<Duration>, Fault> {
    if !control::awaits_export(view, true)? && !control::VaultCopies::read(view)?.need_export() {
        return Ok(None);
    }
    turn(view, own, leader)
}

/// Like [`export_delay`], whether or not an export is due.
pub(super) fn turn(
    view: &dyn StateView,
    own: NodeId,
    leader: Option<NodeId>,
) -> Result<Option<Duration>, Fault> {
    match leader {
        Some(leader) if leader == own => Ok(Some(Duration::ZERO)),
        Some(leader) if control::reported_destination(view, leader)? == Some(false) => {
            // A suspended node cannot record an export.
            let suspended = control::suspended(view)?;
            let mut exporters = control::nodes_by_destination(view, true)?;
            exporters.retain(|node| !suspended.contains(node));
            let turn = (0u32..).zip(exporters).find(|(_, node)| *node == own);
            Ok(turn.map(|(earlier, _)| TURN * earlier))
        }
        Some(_) | None => Ok(None),
    }
}

/// Returns whether this node has a destination to export to. A recovery holder exports nothing.
pub fn can_export(shared: &NodeContext) -> bool {
    shared.config.backup.is_some() && !shared.config.recovery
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
        let awaits_export = |view: &dyn StateView| control::awaits_export(view, can_export(shared));
        if !shared.groups()?.control().with_view(awaits_export)?? {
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
