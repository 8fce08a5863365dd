//! Detects a rolled-back cluster from its backup destination. An erasure is DESTROYED only after the export of its
//! epoch, so a cluster that has undone one lacks that epoch, or has another one with its number.

use std::time::Duration;

use eunoe_backup::{Header, ListedBackupSet, sha256};
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind, GenesisRow};
use eunoe_types::Fault;
use tokio::time::{sleep, timeout};

use super::{Backups, INVENTORY_SETS};
use crate::api_error::{ApiError, ApiResult};
use crate::context::NodeContext;
use crate::health::HealthState;
use crate::node_error::NodeError;

/// How long a start waits for the destination, and the interval between comparisons.
const WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The key sets that are read before each write to the destination.
const WRITE_SETS: usize = 2;
const BEHIND: &str =
    "the backup destination has key trees of an epoch that the cluster lacks, so it was rolled back";

/// Compares the cluster with its destination until that has key trees, and none of a lost epoch. It calls `unseal`
/// the first time that it finds no rollback, also because the destination is empty or unreadable. After a later
/// finding, the node refuses clients but keeps the root key, of which it may have the last copy.
pub async fn watch(shared: &NodeContext, backups: &Backups, unseal: impl FnOnce()) -> Result<(), NodeError> {
    let mut unseal = Some(unseal);
    let mut sets = Vec::new();
    while !shared.has_genesis() {
        sleep(POLL_INTERVAL).await;
    }
    loop {
        match timeout(WAIT, backups.list_newest(BackupSetKind::Keys, INVENTORY_SETS)).await {
            Ok(Ok(listed)) => sets = listed,
            _ if unseal.is_some() => {
                tracing::warn!("cannot read the backup destination to check for a rollback")
            }
            Ok(Err(_)) | Err(_) => {}
        }
        let is_behind = match backups.is_behind(&sets).await {
            Ok(is_behind) => is_behind,
            Err(no_quorum) => {
                no_quorum.fault.map_or(Ok(()), Err)?;
                sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        publish(shared, is_behind);
        if let Some(unseal) = unseal.take_if(|_| !is_behind) {
            unseal();
        }
        if !is_behind && sets.iter().any(|set| set.manifest.is_some()) {
            return Ok(());
        }
        sleep(WAIT).await;
    }
}

fn publish(shared: &NodeContext, is_behind: bool) {
    if is_behind && !shared.rollback_evidence.is_behind_destination() {
        tracing::error!("this node serves no data, which may be erased: {BEHIND}");
    }
    match (is_behind, shared.health.get()) {
        (true, HealthState::Serving) => shared.health.set(HealthState::Starting(BEHIND)),
        (false, HealthState::Starting(BEHIND)) => shared.health.set(HealthState::Serving),
        _ => {}
    }
    shared.rollback_evidence.set_behind_destination(is_behind);
}

impl Backups {
    /// A rolled-back cluster's sets would hide the evidence, and their date would cover erasures that they lack.
    pub(super) async fn check_not_rolled_back(&self) -> ApiResult<()> {
        let sets = self.list_newest(BackupSetKind::Keys, WRITE_SETS).await?;
        match self.is_behind(&sets).await? {
            true => Err(ApiError::precondition("ROLLED_BACK", BEHIND)),
            false => Ok(()),
        }
    }

    async fn is_behind(&self, sets: &[ListedBackupSet]) -> ApiResult<bool> {
        let control = self.control();
        if !control.with_view(|view| has_lost_epoch(view, sets))?? {
            return Ok(false);
        }
        // The barrier follows the listing, so it covers every export in that.
        control.read_barrier(WAIT).await?;
        Ok(control.with_view(|view| has_lost_epoch(view, sets))??)
    }
}

/// Returns what identifies an epoch of this history: the hash of the leaf that started it.
pub(super) fn epoch_start(view: &dyn StateView, epoch: u64) -> Result<Option<[u8; 32]>, Fault> {
    let Some(index) = control::epoch_event(view, epoch)? else {
        return Ok(None);
    };
    Ok(control::event(view, index)?.map(|leaf| sha256(&leaf)))
}

fn has_lost_epoch(view: &dyn StateView, sets: &[ListedBackupSet]) -> Result<bool, Fault> {
    let Some((genesis, now)) = control::genesis(view)?.zip(control::epoch(view)?) else {
        return Ok(false);
    };
    let headers = sets
        .iter()
        .filter_map(|set| Some(set.manifest.as_ref()?.0.header));
    for set in headers.filter(|set| set.incarnation == genesis.incarnation) {
        if set.epoch > now.epoch || is_of_other_history(view, &genesis, &set)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether the cluster has reached a set's epoch on another way, for example while it could not compare.
fn is_of_other_history(view: &dyn StateView, genesis: &GenesisRow, set: &Header) -> Result<bool, Fault> {
    // A restore that was abandoned and repeated has started the incarnation's first epoch twice.
    let restored_at = genesis.former.last().map(|former| former.leaf);
    let previous_start = control::epoch_event(view, set.epoch.saturating_sub(1))?;
    if set.epoch_start.is_none() || previous_start < restored_at {
        return Ok(false);
    }
    Ok(set.epoch_start != epoch_start(view, set.epoch)?)
}
