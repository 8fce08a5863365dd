//! Reports to the control group whether this node has a backup destination.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, Command};
use eunoe_types::{Fault, NodeId};

use crate::context::NodeContext;
use crate::groups::wait_changed;
use crate::node_error::NodeError;

/// How often the node checks its report without a change notification.
const INTERVAL: Duration = Duration::from_secs(5);
/// Minimum delay between two reports.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Keeps this node's report equal to its configuration. Runs until the node shuts down.
pub async fn report_destination(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let own = shared.config.node_id;
    let has_destination = shared.config.backup.is_some();
    let mut changed = shared.control_changes.watch();
    loop {
        changed.mark_unchanged();
        let groups = shared.groups()?;
        if groups
            .control()
            .with_view(|view| is_due(view, own, has_destination))??
        {
            // The next iteration observes the outcome.
            let command = Command::ReportDestination(own, has_destination).encode();
            if let Err(error) = groups.propose_control(command.into()).await {
                tracing::warn!(%error, "failed to report this node's backup configuration; retrying");
            }
            tokio::time::sleep(RETRY_DELAY).await;
        } else {
            wait_changed(&mut changed, INTERVAL).await;
        }
    }
}

/// Returns whether the recorded report is outdated. Nodes of a cluster without backups report nothing.
fn is_due(view: &dyn StateView, own: NodeId, has_destination: bool) -> Result<bool, Fault> {
    Ok(control::is_admitted(view, own)?
        && control::reported_destination(view, own)? != Some(has_destination)
        && (has_destination || control::uses_backups(view)?))
}
