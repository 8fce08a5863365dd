//! Loads the data groups of a realm that is restored onto many nodes (ADR 0040).

use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::{ErrorCode, Fault, GroupId};

use super::{Backups, api_error};
use crate::api_error::{ApiError, ApiResult};
use crate::groups::RemoteError;

impl Backups {
    /// Gives this node a group's state from the backup set that the table names, with itself as the only member.
    pub async fn load_part(&self, group: GroupId) -> ApiResult<()> {
        let source = self.parts.groups.table().and_then(|table| table.source.clone());
        let listed = self
            .destination
            .list(BackupSetKind::Data)
            .await
            .map_err(api_error)?;
        let mut sets = listed.into_iter().filter_map(|set| set.manifest);
        let set = source.and_then(|source| sets.find(|(_, hash)| *hash == source.manifest));
        let found = set
            .as_ref()
            .and_then(|(set, _)| Some((set, set.parts.iter().find(|it| it.group == group)?)));
        let (set, part) = found.ok_or_else(|| {
            let message = "this node's backup destination lacks the backup set that is being restored";
            ApiError::new(ErrorCode::Unavailable, "BACKUP_DESTINATION", message)
        })?;
        let row = self
            .control()
            .with_view(|view| control::node(view, self.parts.node))??;
        let row =
            row.ok_or_else(|| Fault::broken("the replica table names a node that was never admitted"))?;
        let node = eunoe_raft::Node {
            address: row.peer_address,
            spki_sha256: row.spki_sha256,
        };
        let applied = eunoe_raft::single_member_applied(part.index, row.id, node).map_err(Fault::from)?;
        let fetch = |into: std::path::PathBuf| async move {
            let fetched = self.destination.fetch_part(set, part, &into, &|_| ()).await;
            fetched.map(|snapshot| snapshot.state_dir())
        };
        self.parts
            .raft
            .load_group(group, applied, fetch)
            .await?
            .map_err(api_error)
    }

    /// Fails while a backup set is the only copy of some groups.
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
