//! Deletes the scheduled sets that are not kept.

use eunoe_backup::{Header, SeriesContents, UploadId};
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::Fault;

use super::retention::{self, Rule};
use crate::api_error::ApiResult;
use crate::backup::{Backups, api_error};

/// Why a leader prunes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pruning {
    /// An export has made earlier key trees useless.
    Keys,
    /// It is the turn of all sets.
    All,
    /// The destination has failed, and may be full. The newest set need not be this leader's.
    ForRoom,
}

impl Backups {
    /// Reads the sets of a kind, and returns them with the last manifest that this process has sent in its term.
    async fn contents(
        &self,
        kind: BackupSetKind,
        own: UploadId,
    ) -> ApiResult<(SeriesContents, Option<UploadId>)> {
        let no_export = self.last_keys.lock().await;
        let index = self.destination.series_index(kind, own.cluster).await;
        let sent = self.sent.lock().await.get(&kind).copied();
        drop(no_export);
        let contents = self.destination.series_contents(index.map_err(api_error)?).await;
        Ok((
            contents.map_err(api_error)?,
            sent.filter(|sent| sent.is_of_same_term(own)),
        ))
    }

    pub(super) async fn prune_scheduled(&self, own: UploadId, pruning: Pruning) -> ApiResult<()> {
        let read =
            |view: &dyn StateView| Ok::<_, Fault>(control::genesis(view)?.zip(control::last_export(view)?));
        let Some((genesis, export)) = self.control().with_view(read)?? else {
            return Ok(());
        };
        let destination = &self.destination;
        let now = self.parts.groups.clock().expiry_time();
        // New sets are worth more than the many recent ones.
        let keeps_recent = pruning != Pruning::ForRoom || !self.parts.health.is_short_of_room();
        let rule = Rule { now, keeps_recent };
        let (keys, sent) = self.contents(BackupSetKind::Keys, own).await?;
        let Some(kept_keys) = retention::kept_keys(&keys.headers(), genesis.incarnation, export, rule) else {
            return Ok(());
        };
        let removal = |contents: SeriesContents, sent: Option<UploadId>, kept: &[Header]| match pruning {
            Pruning::Keys | Pruning::All => contents.removal(sent?, kept, now),
            Pruning::ForRoom => sent
                .and_then(|sent| contents.clone().removal(sent, kept, now))
                .or_else(|| Some(contents.removal_without_own(kept, now))),
        };
        let mut removals = Vec::from_iter(removal(keys, sent, &kept_keys));
        if pruning != Pruning::Keys && !self.is_loading() {
            let (data, sent) = self.contents(BackupSetKind::Data, own).await?;
            let kept = retention::kept_data(&data.headers(), &kept_keys, &genesis, rule);
            removals.extend(removal(data, sent, &kept));
        }
        self.confirm_term(own).await?;
        // An export that was recorded meanwhile may be among the sets that were not kept.
        if self.control().with_view(control::last_export)?? == Some(export) {
            for removal in removals {
                destination.remove_scheduled(removal).await.map_err(api_error)?;
            }
        }
        Ok(())
    }
}
