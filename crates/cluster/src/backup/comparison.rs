//! Notices that the nodes' backup destinations differ. Each node looks for the last recorded export of the
//! key trees at its own destination, so the result does not depend on how the destinations are spelled.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, ExportRow};
use tokio::time::{Instant, sleep};

use super::Backups;
use crate::api_error::ApiError;
use crate::context::NodeContext;
use crate::node_error::NodeError;

/// How often a node checks whether there is a new export.
const INTERVAL: Duration = Duration::from_secs(5);
/// How often it looks for the same export again.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// The same while the export is missing. A file system's cache may hide a new one briefly.
const MISSING_INTERVAL: Duration = Duration::from_secs(15);

/// Keeps [`NodeContext::has_last_export`] and [`NodeContext::backup_inventory`] current. Runs until the node
/// shuts down.
pub async fn look_for_exports(shared: Arc<NodeContext>, backups: Arc<Backups>) -> Result<(), NodeError> {
    let mut last: Option<(ExportRow, Instant)> = None;
    loop {
        let recorded = backups.control().with_view(control::last_export)??;
        let was_missing = shared.has_last_export() == Some(false) && last.map(|(known, _)| known) == recorded;
        let interval = if was_missing {
            MISSING_INTERVAL
        } else {
            REPEAT_INTERVAL
        };
        if let Some(export) = recorded
            && last.is_none_or(|(known, at)| known != export || at.elapsed() >= interval)
        {
            last = Some((export, Instant::now()));
            // After a failed request, it is unknown what the destination has.
            let found = backups.destination.has_export(export).await.ok();
            shared.set_backup_inventory(backups.inventory().await.ok());
            // An export that was superseded in the meantime may have been pruned.
            if found != Some(false) || backups.control().with_view(control::last_export)?? == recorded {
                publish(&shared, export, found);
            }
            match found {
                Some(true) => backups.remember_volume().await,
                Some(false) if was_missing => replace_outdated(&shared, &backups).await?,
                Some(false) | None => {}
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Exports the key trees again if it is this node's turn, and the vaults can decrypt none that its destination has.
async fn replace_outdated(shared: &NodeContext, backups: &Backups) -> Result<(), NodeError> {
    let control = backups.control();
    let own = shared.config.node_id;
    let turn =
        control.with_view(|view| super::key_export::turn(view, own, control.leadership().leader))??;
    let is_outdated = shared
        .backup_inventory()
        .is_some_and(|found| found.keys_epoch.is_none());
    if turn != Some(Duration::ZERO) || !is_outdated {
        return Ok(());
    }
    // The destination lacks the files that an export would copy.
    *backups.last_keys.lock().await = None;
    match backups.export().await {
        Ok(_) => tracing::info!("the backup destination had outdated key trees, so they are exported again"),
        Err(ApiError {
            fault: Some(fault), ..
        }) => return Err(fault.into()),
        Err(error) => tracing::warn!("failed to export the key trees again: {}", error.message),
    }
    Ok(())
}

fn publish(shared: &NodeContext, export: ExportRow, found: Option<bool>) {
    let was_missing = shared.has_last_export() == Some(false);
    shared.set_has_last_export(found);
    match found {
        Some(false) if !was_missing => tracing::warn!(
            epoch = export.epoch,
            "this node's backup destination lacks the last export of the key trees; all nodes must use \
             the same destination"
        ),
        Some(true) if was_missing => {
            tracing::info!("this node's backup destination has the last export of the key trees");
        }
        Some(_) | None => {}
    }
}
