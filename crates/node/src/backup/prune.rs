//! Prunes backup sets that will never be restored: data older than the operator keeps, key trees whose root
//! is destroyed, and leftovers of aborted backups. The sets that a restore would use now are never pruned.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_backup::{Found, Header, SetManifest};
use eunoe_core::control::{self, GenesisRow, SetKind};
use eunoe_types::{Fault, TimeMs};

use super::{Backups, api_error, opens};
use crate::api_error::{ApiError, ApiResult};
use crate::env;

impl Backups {
    /// Removes unusable backup sets and keeps the `keep` newest of the others. `removed` counts the removed
    /// ones. A retry continues with those that remain.
    ///
    /// # Errors
    ///
    /// FAILED_PRECONDITION `NO_BACKUP` if there is no restorable backup, in which case nothing is removed.
    pub async fn prune(&self, keep: usize, removed: &AtomicU64) -> ApiResult<()> {
        loop {
            let read = |view: &dyn eunoe_core::StateView| {
                Ok::<_, Fault>((control::genesis(view)?, control::last_export(view)?))
            };
            let (genesis, exported) = self.control().with_view(read)??;
            let found = self.list().await?;
            let useless = genesis
                .zip(exported)
                .and_then(|(genesis, exported)| useless(&found, &genesis, exported.epoch, keep, env::now()));
            let useless = useless.ok_or_else(|| {
                ApiError::precondition(
                    "NO_BACKUP",
                    "the destination has no restorable data with key trees; nothing is removed until it \
                     does",
                )
            })?;
            if useless.is_empty() {
                return Ok(());
            }
            for (kind, name) in useless {
                self.destination.remove(kind, name).await.map_err(api_error)?;
                tracing::info!(set = kind.name(), name, "removed a backup set");
                removed.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

/// Returns the backup sets that can be removed, or `None` if there is nothing to restore from. `exported` is
/// the epoch whose key trees the control group has recorded as saved. Vaults hold its root or a later one,
/// but no earlier one.
fn useless<'a>(
    found: &'a [(SetKind, Found)],
    genesis: &GenesisRow,
    exported: u64,
    keep: usize,
    now: TimeMs,
) -> Option<Vec<(SetKind, &'a str)>> {
    let complete = |wanted: SetKind| {
        let of_kind = found.iter().filter(move |(kind, _)| *kind == wanted);
        of_kind.filter_map(|(_, set)| set.manifest.as_ref().map(|(manifest, _)| manifest))
    };
    let epoch = |keys: &SetManifest| (keys.header.incarnation, keys.header.epoch);
    let current = (genesis.incarnation, exported);
    let opened = complete(SetKind::Keys)
        .filter(|keys| epoch(keys) == current)
        .max_by_key(|keys| keys.reach())?;
    let restorable = complete(SetKind::Data)
        .filter(|data| opens(&opened.header, &data.header, genesis))
        .max_by_key(|data| data.reach())?;

    let mut kept: BTreeSet<(SetKind, String)> = [opened, restorable]
        .map(|set| (set.header.kind, set.header.name()))
        .into_iter()
        .collect();
    for kind in SetKind::ALL {
        let mut sets: Vec<&SetManifest> = complete(kind)
            .filter(|set| kind == SetKind::Data || epoch(set) >= current)
            .collect();
        sets.sort_by_key(|set| Reverse(set.reach()));
        kept.extend(sets.iter().take(keep).map(|set| (kind, set.header.name())));
    }
    let may_go = |(kind, set): &&(SetKind, Found)| match set.manifest {
        Some(_) => !kept.contains(&(*kind, set.name.clone())),
        None => set.is_removed || is_abandoned(found, *kind, &set.name, now),
    };
    let useless = found.iter().filter(may_go);
    Some(useless.map(|(kind, set)| (*kind, set.name.as_str())).collect())
}

/// Whether an unfinished backup set is abandoned: its node, which writes one at a time, started a later one
/// of the same kind. A set dated in the future is no evidence, because the node's clock has since been set
/// back. An entry without a valid set name is never abandoned.
fn is_abandoned(found: &[(SetKind, Found)], kind: SetKind, name: &str, now: TimeMs) -> bool {
    let of_kind = found.iter().filter(|(other, _)| *other == kind);
    let mut begun = of_kind.filter_map(|(_, set)| Header::of_name(&set.name));
    let set = Header::of_name(name);
    set.is_some_and(|(at, node)| begun.any(|(later, by)| by == node && later > at && later <= now))
}

#[cfg(test)]
#[path = "prune_test.rs"]
mod tests;
