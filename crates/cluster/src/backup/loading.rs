//! Loads data groups from a backup set: those of a realm that is restored onto many nodes (ADR 0040), and one that is
//! recovered (ADR 0051).

use eunoe_backup::SetManifest;
use eunoe_core::ShardMap;
use eunoe_core::control::{self, BackupSetKind, GroupPhase};
use eunoe_raft::LogEnd;
use eunoe_types::{ErrorCode, Fault, GroupId, TimeMs};

use super::{Backups, INVENTORY_SETS, api_error};
use crate::api_error::{ApiError, ApiResult};
use crate::groups::RemoteError;

/// A group's part of a backup set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedPart {
    /// The set's name.
    pub name: String,
    /// The SHA-256 of its manifest.
    pub manifest: [u8; 32],
    /// The part's last entry.
    pub end: LogEnd,
    /// It has every write that was acknowledged before this time.
    pub saved: TimeMs,
}

impl Backups {
    /// Returns the furthest part of this incarnation that has a group's current shards, or that of the set `name`.
    pub async fn find_part(&self, group: GroupId, name: Option<&str>) -> ApiResult<Option<SavedPart>> {
        let count = name.map_or(INVENTORY_SETS, |_| usize::MAX);
        let listed = self.list_newest(BackupSetKind::Data, count).await?;
        let genesis = self.control().with_view(control::genesis)??;
        let shards = self.parts.groups.shards();
        let genesis = genesis.ok_or_else(|| Fault::broken("a realm with groups has no genesis"))?;
        let is_usable = |SetManifest { header, splits, .. }: &SetManifest| {
            let then = ShardMap::after(header.data_groups, splits.iter().copied());
            then.is_some_and(|then| then.shards(group) == shards.shards(group))
                && genesis.includes_entry(header.incarnation, header.control_index)
                && name.map_or(header.incarnation == genesis.incarnation, |name| {
                    name == header.name()
                })
        };
        let sets = listed.into_iter().filter_map(|set| set.manifest);
        let parts = sets
            .filter(|(set, _)| is_usable(set))
            .filter_map(|(set, manifest)| {
                let part = set.parts.iter().find(|part| part.group == group)?;
                Some(SavedPart {
                    name: set.header.name(),
                    manifest,
                    end: eunoe_raft::applied_end(&part.snapshot.meta).ok()??,
                    saved: set.saved_of(group),
                })
            });
        Ok(parts.max_by_key(|part| (part.end, part.saved)))
    }

    /// Gives this node a group's state from the backup set with this manifest. `applied` returns the position for the
    /// index of the part's last entry.
    pub async fn load_part(
        &self,
        group: GroupId,
        manifest: [u8; 32],
        applied: impl FnOnce(u64) -> Result<Vec<u8>, Fault>,
    ) -> ApiResult<()> {
        let set = self
            .destination
            .with_hash(BackupSetKind::Data, manifest)
            .await
            .map_err(api_error)?;
        let found = set
            .as_ref()
            .and_then(|set| Some((set, set.parts.iter().find(|it| it.group == group)?)));
        let (set, part) = found.ok_or_else(|| {
            let message = "this node's backup destination lacks the backup set that is being restored";
            ApiError::new(ErrorCode::Unavailable, "BACKUP_DESTINATION", message)
        })?;
        let fetch = |into: std::path::PathBuf| async move {
            let fetched = self.destination.fetch_part(set, part, &into, &|_| ()).await;
            fetched.map(|snapshot| snapshot.state_dir())
        };
        self.parts
            .raft
            .load_group(group, applied(part.index)?, fetch)
            .await?
            .map_err(api_error)
    }

    /// Whether a group may still need a backup set, which must then not be pruned.
    pub(super) fn is_loading(&self) -> bool {
        let table = self.parts.groups.table();
        table.is_some_and(|table| table.has_phase(GroupPhase::Unloaded))
    }

    /// Fails while a restored backup set is the only copy of some groups.
    pub(super) fn check_loaded(&self) -> ApiResult<()> {
        if self
            .parts
            .groups
            .table()
            .is_none_or(|table| table.source.is_none())
        {
            return Ok(());
        }
        Err(RemoteError::Unloaded.into())
    }
}
