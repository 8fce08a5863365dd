//! Notices that a node's backup destination fails, or differs from the others'. Each node looks for the last recorded
//! export of the key trees at its own destination, so the result does not depend on how the destinations are spelled.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, ExportRow};
use tokio::time::{Instant, timeout};

use super::{BARRIER_TIMEOUT, Backups, api_error};
use crate::api_error::{ApiError, ApiResult};
use crate::context::NodeContext;
use crate::node_error::NodeError;

/// How often a node checks whether there is a new export.
const INTERVAL: Duration = Duration::from_secs(5);
/// How often it looks for the same export again.
const REPEAT_INTERVAL: Duration = Duration::from_mins(1);
/// The same while the export is missing. A file system's cache may hide a new one briefly.
const MISSING_INTERVAL: Duration = Duration::from_secs(15);

/// Keeps [`NodeContext::has_last_export`] and [`NodeContext::backup_inventory`] current. Runs until the node
/// shuts down.
pub async fn look_for_exports(shared: Arc<NodeContext>, backups: Arc<Backups>) -> Result<(), NodeError> {
    let mut last: Option<(ExportRow, Instant)> = None;
    let mut is_asked = false;
    loop {
        let recorded = backups.control().with_view(control::last_export)??;
        let was_missing = shared.has_last_export() == Some(false) && last.map(|(known, _)| known) == recorded;
        let interval = if was_missing {
            MISSING_INTERVAL
        } else {
            REPEAT_INTERVAL
        };
        if let Some(export) = recorded
            && (is_asked || last.is_none_or(|(known, at)| known != export || at.elapsed() >= interval))
        {
            last = Some((export, Instant::now()));
            // After a failed request, it is unknown what the destination has.
            let mut found = backups
                .find(export)
                .await
                .inspect_err(|error| _ = backups.note_failure(error))
                .ok();
            shared.set_backup_inventory(match found {
                Some(_) => backups.inventory().await.ok(),
                None => None,
            });
            // A superseded export may have been pruned, and a node that is cut off or removed hears of no newer one.
            if found == Some(false) && backups.control().read_barrier(BARRIER_TIMEOUT).await.is_err() {
                tracing::info!(
                    "without a quorum, this node cannot tell which export of the key trees is the last"
                );
                found = None;
            }
            if found != Some(false) || backups.control().with_view(control::last_export)?? == recorded {
                publish(&shared, export, found);
            }
            if found == Some(true) {
                backups.remember_volume().await;
            }
            if found == Some(true) || (found == Some(false) && was_missing) {
                replace_unusable(&shared, &backups).await?;
            }
        }
        if let Err(error) = backups.probe().await {
            backups.note_failure(&error);
            error.fault.map_or(Ok(()), Err)?;
        }
        is_asked = timeout(INTERVAL, backups.look_again.notified()).await.is_ok();
    }
}

impl Backups {
    /// Whether the destination has an export.
    async fn find(&self, export: ExportRow) -> ApiResult<bool> {
        let found = self.destination.has_export(export).await.map_err(api_error)?;
        if !found && let Err(error) = self.check_directory_for_export().await {
            self.note_failure(&error);
        }
        Ok(found)
    }

    /// Ends a failure if the destination works again. A leader with sets to save shows that by saving them.
    async fn probe(&self) -> ApiResult<()> {
        let health = &self.parts.health;
        let control = self.control();
        if !health.is_probe_due() {
            return Ok(());
        }
        let awaits_export = control.with_view(|view| control::awaits_export(view, true))??;
        if self.own_term()?.is_some() || (control.leadership().is_leader && awaits_export) {
            return Ok(());
        }
        self.check_for_export().await?;
        self.destination.probe().await.map_err(api_error)?;
        health.note_passed_probe();
        self.look_again.notify_one();
        Ok(())
    }
}

/// Exports the key trees again if it is this node's turn, and its destination has no sound ones that the vaults can
/// decrypt.
async fn replace_unusable(shared: &NodeContext, backups: &Backups) -> Result<(), NodeError> {
    let control = backups.control();
    let own = shared.config.node_id;
    let turn =
        control.with_view(|view| super::key_export::turn(view, own, control.leadership().leader))??;
    let is_missing = shared.has_last_export() == Some(false);
    let is_unusable = shared
        .backup_inventory()
        .is_some_and(|found| found.has_damaged_keys || (is_missing && found.keys_epoch.is_none()));
    if turn != Some(Duration::ZERO) || !is_unusable {
        return Ok(());
    }
    // The destination lacks the files that an export would copy.
    *backups.last_keys.lock().await = None;
    match Box::pin(backups.try_export()).await {
        Ok(_) => tracing::info!(
            "the backup destination had outdated or damaged key trees, so they are exported again"
        ),
        Err(ApiError {
            fault: Some(fault), ..
        }) => return Err(fault.into()),
        Err(error) => {
            backups.note_failure(&error);
            tracing::warn!("failed to export the key trees again: {}", error.message);
        }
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
