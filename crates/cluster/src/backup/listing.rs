//! Lists the backup sets of this cluster. A former cluster with the same configuration has the same realm, and its
//! epochs and log indexes overlap, but none of its sets can be restored with these keys.

use eunoe_backup::{ListedBackupSet, SetManifest};
use eunoe_boxed::boxed;
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::Fault;

use super::{Backups, INVENTORY_SETS, api_error};
use crate::api_error::ApiResult;
use crate::context::backup_inventory::Listed;

/// Whether a set is from before this cluster's bootstrap. A recorded set is its own, whatever the clocks showed.
pub fn is_of_former_cluster(
    control: &dyn StateView,
    (set, sha256): &(SetManifest, [u8; 32]),
) -> Result<bool, Fault> {
    let is_earlier = control::genesis(control)?.is_some_and(|genesis| set.header.created < genesis.created);
    Ok(is_earlier && !control::has_backup(control, sha256)?)
}

impl Backups {
    /// Lists the cluster's backup sets, data before keys, newest first.
    #[boxed]
    pub async fn list(&self) -> ApiResult<Vec<(BackupSetKind, ListedBackupSet)>> {
        let mut all = Vec::new();
        for kind in BackupSetKind::ALL {
            let found = self.destination.list(kind).await.map_err(api_error)?;
            all.extend(self.own(found)?.into_iter().map(|set| (kind, set)));
        }
        Ok(all)
    }

    /// Lists at most `count` of them.
    pub(super) async fn list_newest(
        &self,
        kind: BackupSetKind,
        count: usize,
    ) -> ApiResult<Vec<ListedBackupSet>> {
        self.own(
            self.destination
                .list_newest(kind, count)
                .await
                .map_err(api_error)?,
        )
    }

    /// Lists the newest ones, with what a drill has found.
    pub(super) async fn listed(&self, kind: BackupSetKind) -> ApiResult<Listed> {
        Ok(Listed {
            sets: self.list_newest(kind, INVENTORY_SETS).await?,
            damage: self.destination.damage(kind).await.map_err(api_error)?,
        })
    }

    fn own(&self, found: Vec<ListedBackupSet>) -> ApiResult<Vec<ListedBackupSet>> {
        let mut own = Vec::new();
        for set in found {
            match &set.manifest {
                Some(complete)
                    if self
                        .control()
                        .with_view(|view| is_of_former_cluster(view, complete))?? => {}
                Some(_) | None => own.push(set),
            }
        }
        Ok(own)
    }
}
