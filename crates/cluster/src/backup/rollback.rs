//! Detects a rolled-back cluster from its backup destination. An erasure is DESTROYED only after the export of its
//! epoch, so a cluster that has undone one is behind that export.

use std::time::Duration;

use eunoe_backup::Header;
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::Fault;
use tokio::time::{sleep, timeout};

use super::{Backups, INVENTORY_SETS};
use crate::context::NodeContext;
use crate::node_error::NodeError;

/// How long a start waits for the destination, and the interval between comparisons.
const WAIT: Duration = Duration::from_secs(3);

/// Waits for as long as the destination has a later epoch than the cluster. An unreadable destination does not
/// start the wait, and does not end it.
pub async fn wait_unless_current(shared: &NodeContext, backups: &Backups) -> Result<(), NodeError> {
    let (control, evidence) = (backups.control(), &shared.rollback_evidence);
    let mut sets = Vec::new();
    loop {
        let listing = backups
            .destination
            .list_newest(BackupSetKind::Keys, INVENTORY_SETS);
        match timeout(WAIT, listing).await {
            Ok(Ok(listed)) => {
                sets = listed
                    .into_iter()
                    .filter_map(|set| Some(set.manifest?.0.header))
                    .collect()
            }
            Ok(Err(_)) | Err(_) => {
                tracing::warn!("cannot read the backup destination to check for a rollback")
            }
        }
        // The barrier follows the listing, so that it covers every export in it.
        let is_current =
            control.with_view(|view| is_behind(view, &sets))?? && control.read_barrier(WAIT).await.is_ok();
        if !control.with_view(|view| is_behind(view, &sets))?? {
            evidence.set_behind_destination(false);
            return Ok(());
        }
        if is_current && shared.has_genesis() && !evidence.is_behind_destination() {
            tracing::error!(
                "this node stays sealed: the backup destination has key trees of a later epoch, so the cluster was \
                 rolled back and could serve erased data"
            );
            evidence.set_behind_destination(true);
        }
        sleep(if is_current { WAIT } else { WAIT / 10 }).await;
    }
}

fn is_behind(view: &dyn StateView, sets: &[Header]) -> Result<bool, Fault> {
    let (Some(genesis), Some(own)) = (control::genesis(view)?, control::epoch(view)?) else {
        // A node that has applied nothing yet must catch up first.
        return Ok(!sets.is_empty());
    };
    // Earlier sets are those of a former cluster with the same configuration.
    let is_own = |set: &&Header| {
        (set.realm, set.incarnation) == (genesis.realm, genesis.incarnation) && set.created >= genesis.created
    };
    Ok(sets.iter().filter(is_own).any(|set| set.epoch > own.epoch))
}
