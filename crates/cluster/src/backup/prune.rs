//! Prunes backup sets that will never be restored: data older than the operator keeps, key trees whose root
//! is destroyed, and leftovers of aborted backups. The sets that a restore would use now are never pruned,
//! and neither are scheduled sets.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_backup::{Header, ListedBackupSet, SetManifest};
use eunoe_boxed::boxed;
use eunoe_core::control::{self, BackupSetKind, GenesisRow};
use eunoe_types::{Fault, TimeMs};

use super::{Backups, api_error, can_decrypt};
use crate::api_error::{ApiError, ApiResult};

impl Backups {
    /// Removes unusable backup sets and keeps the `keep` newest of the others. `removed` counts the removed
    /// ones. A retry continues with those that remain.
    ///
    /// # Errors
    ///
    /// FAILED_PRECONDITION `NO_BACKUP` if there is no restorable backup, in which case nothing is removed.
    #[boxed]
    pub async fn prune(&self, keep: usize, removed: &AtomicU64) -> ApiResult<()> {
        if self.is_loading() {
            return Err(crate::groups::RemoteError::Unloaded.into());
        }
        self.check_not_rolled_back().await?;
        let mut done = BTreeSet::new();
        loop {
            let read = |view: &dyn eunoe_core::StateView| {
                Ok::<_, Fault>((control::genesis(view)?, control::last_export(view)?))
            };
            let (genesis, exported) = self.control().with_view(read)??;
            let mut found = without(self.list().await?, &done);
            if found.iter().any(|(_, set)| set.has_unknown_realm)
                && self.destination.is_shared().await.map_err(api_error)?
            {
                found.retain(|(_, set)| !set.has_unknown_realm);
            }
            let now = self.parts.groups.clock().expiry_time();
            let prunable = genesis
                .zip(exported)
                .and_then(|(genesis, exported)| prunable(&found, &genesis, exported.epoch, keep, now));
            let prunable = prunable.ok_or_else(|| {
                ApiError::precondition(
                    "NO_BACKUP",
                    "the destination has no restorable data with key trees; nothing is removed until it \
                     does",
                )
            })?;
            if prunable.is_empty() {
                return Ok(());
            }
            for (kind, name) in prunable {
                self.destination.remove(kind, name).await.map_err(api_error)?;
                tracing::info!(set = kind.name(), name, "removed a backup set");
                removed.fetch_add(1, Ordering::Relaxed);
                done.insert((kind, name.to_owned()));
            }
        }
    }
}

/// Omits the backup sets that this call has removed, so that it ends if the destination still lists them.
fn without(
    mut found: Vec<(BackupSetKind, ListedBackupSet)>,
    removed: &BTreeSet<(BackupSetKind, String)>,
) -> Vec<(BackupSetKind, ListedBackupSet)> {
    found.retain(|(kind, set)| !removed.contains(&(*kind, set.name.clone())));
    found
}

/// Returns the backup sets that can be removed, or `None` if there is nothing to restore from. `exported` is
/// the epoch whose key trees the control group has recorded as saved. Vaults hold its root or a later one,
/// but no earlier one.
fn prunable<'a>(
    found: &'a [(BackupSetKind, ListedBackupSet)],
    genesis: &GenesisRow,
    exported: u64,
    keep: usize,
    now: TimeMs,
) -> Option<Vec<(BackupSetKind, &'a str)>> {
    let complete = |expected_kind: BackupSetKind| {
        let of_kind = found.iter().filter(move |(kind, _)| *kind == expected_kind);
        of_kind.filter_map(|(_, set)| set.manifest.as_ref().map(|(manifest, _)| manifest))
    };
    let epoch = |keys: &SetManifest| (keys.header.incarnation, keys.header.epoch);
    let current = (genesis.incarnation, exported);
    let current_keys = complete(BackupSetKind::Keys)
        .filter(|keys| epoch(keys) == current)
        .max_by_key(|keys| keys.recency())?;
    let restorable = complete(BackupSetKind::Data)
        .filter(|data| can_decrypt(&current_keys.header, &data.header, genesis))
        .max_by_key(|data| data.recency())?;

    let mut kept: BTreeSet<(BackupSetKind, String)> = [current_keys, restorable]
        .map(|set| (set.header.kind, set.header.name()))
        .into_iter()
        .collect();
    for kind in BackupSetKind::ALL {
        let mut sets: Vec<&SetManifest> = complete(kind)
            .filter(|set| set.shared.is_none() && (kind == BackupSetKind::Data || epoch(set) >= current))
            .collect();
        sets.sort_by_key(|set| Reverse(set.recency()));
        kept.extend(sets.iter().take(keep).map(|set| (kind, set.header.name())));
    }
    let is_prunable = |(kind, set): &&(BackupSetKind, ListedBackupSet)| match set.manifest {
        Some(_) => !kept.contains(&(*kind, set.name.clone())),
        None => set.is_removed || is_abandoned(found, *kind, &set.name, now),
    };
    let prunable = found
        .iter()
        .filter(|(_, set)| !set.is_scheduled)
        .filter(is_prunable);
    Some(prunable.map(|(kind, set)| (*kind, set.name.as_str())).collect())
}

/// Whether an unfinished backup set is abandoned: its node, which writes one at a time, started a later one
/// of the same kind. A set dated in the future is no evidence, because the node's clock has since been set
/// back. An entry without a valid set name is never abandoned.
fn is_abandoned(
    found: &[(BackupSetKind, ListedBackupSet)],
    kind: BackupSetKind,
    name: &str,
    now: TimeMs,
) -> bool {
    let of_kind = found
        .iter()
        .filter(|(other, set)| *other == kind && !set.is_scheduled);
    let mut started = of_kind.filter_map(|(_, set)| Header::parse_name(&set.name));
    let set = Header::parse_name(name);
    set.is_some_and(|(at, node)| started.any(|(later, by)| by == node && later > at && later <= now))
}

#[cfg(test)]
#[path = "prune_test.rs"]
pub(super) mod tests;
