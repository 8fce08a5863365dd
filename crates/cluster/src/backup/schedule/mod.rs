//! Scheduled backups (ADR 0050). The control group's leader saves the data, saves the key trees, and prunes.

mod pruning;
mod retention;

use std::sync::Arc;
use std::time::Duration;

use eunoe_backup::{Base, Header, Part, Reuse, SetManifest, Shared, SharedPart, UploadId, WrittenBackupSet};
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::{Fault, GroupId, TimeMs};
use tokio::time::{Instant, sleep_until};

use self::pruning::Pruning;
pub(super) use self::retention::HOUR_MS;
use super::{BARRIER_TIMEOUT, Backups, CreatedBackup, api_error, count_uploaded};
use crate::api_error::{ApiError, ApiResult};
use crate::backup::SetPosition;
use crate::node_error::NodeError;

/// How often another node checks whether it has become the leader.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Rounds between two prunings, each of which reads all manifests. A new epoch prunes the key trees earlier.
const PRUNE_ROUNDS: u64 = 10;

/// Backs the cluster up at the configured interval, whenever this node leads. Runs until the node shuts down.
pub async fn run(backups: Arc<Backups>) -> Result<(), NodeError> {
    let Some(interval) = backups.parts.interval else {
        return Ok(());
    };
    let mut round = 0u64;
    let mut pruned_epoch = None;
    loop {
        let started = Instant::now();
        let Some(own) = backups.own_term()? else {
            sleep_until(started + POLL_INTERVAL).await;
            continue;
        };
        let mut leadership = backups.control().watch_leadership();
        let has_ended = async {
            leadership
                .wait_for(|it| !it.is_leader || it.term != own.term)
                .await
                .is_ok()
        };
        let work = Box::pin(backups.run_round(own, round.is_multiple_of(PRUNE_ROUNDS), &mut pruned_epoch));
        tokio::select! {
            done = work => if let Err(error) = done {
                error.fault.map_or(Ok(()), Err)?;
                tracing::warn!(reason = error.reason, "a scheduled backup failed: {}", error.message);
            },
            _ = has_ended => {}
        }
        round += 1;
        sleep_until(started + interval).await;
    }
}

impl Backups {
    /// Returns this node's term, if it leads the control group and backs the cluster up at an interval.
    pub(super) fn own_term(&self) -> Result<Option<UploadId>, Fault> {
        let leadership = self.control().leadership();
        if self.parts.interval.is_none() || !leadership.is_leader {
            return Ok(None);
        }
        self.control().with_view(|view: &dyn StateView| {
            Ok(control::genesis(view)?.map(|genesis| UploadId {
                cluster: genesis.created.0,
                incarnation: genesis.incarnation.0.into(),
                term: leadership.term,
                number: 0,
            }))
        })?
    }

    /// Fails unless this node has led in that term at some moment of the call.
    async fn confirm_term(&self, own: UploadId) -> ApiResult<()> {
        self.control().leader_barrier(BARRIER_TIMEOUT).await?;
        match self.own_term()?.is_some_and(|now| now.is_of_same_term(own)) {
            true => Ok(()),
            false => Err(ApiError::unavailable(
                "NO_QUORUM",
                "the control group has another leader",
            )),
        }
    }

    /// Saves and prunes. After a failure of the destination it prunes what it can, because that may be full.
    async fn run_round(&self, own: UploadId, prunes: bool, pruned_epoch: &mut Option<u64>) -> ApiResult<()> {
        let health = &self.parts.health;
        let failures = health.failures();
        self.check_for_export()
            .await
            .inspect_err(|error| self.note_error(error))?;
        let saved = self.save_and_prune(own, prunes, pruned_epoch).await;
        if let Err(error) = &saved {
            self.note_error(error);
        }
        match health.failures() == failures {
            // A group without a quorum is no failure of the destination.
            true => health.note_saved(failures),
            false => return saved.and(Box::pin(self.prune_scheduled(own, Pruning::ForRoom)).await),
        }
        saved
    }

    /// The key trees are saved and pruned even if the data is not, because they have the erasure requests.
    async fn save_and_prune(
        &self,
        own: UploadId,
        prunes: bool,
        pruned_epoch: &mut Option<u64>,
    ) -> ApiResult<()> {
        // Erasures wait for the key trees, and new data cannot be restored without them. So they get the room first.
        if self.parts.health.is_short_of_room() {
            Box::pin(self.save_scheduled_keys(own)).await?;
        }
        let data = Box::pin(self.save_data(Some(own), &count_uploaded)).await;
        Box::pin(self.save_scheduled_keys(own)).await?;
        let exported = self
            .control()
            .with_view(control::last_export)??
            .map(|it| it.epoch);
        if prunes || exported != *pruned_epoch {
            let pruning = if prunes { Pruning::All } else { Pruning::Keys };
            Box::pin(self.prune_scheduled(own, pruning)).await?;
            *pruned_epoch = exported;
        }
        data.map(drop)
    }

    /// Deletes the files of an attempt that its set does not name. On a volume with little room, they would take it
    /// from the next attempt. A later pruning includes them if this fails.
    pub(super) async fn discard(&self, kind: BackupSetKind, upload: UploadId, sent: Option<&SetManifest>) {
        if let Err(error) = self.destination.discard_attempt(kind, upload, sent).await {
            tracing::debug!(%error, "failed to delete the files of a failed backup");
        }
    }

    /// Reads the newest set, and returns it with the id and the time of the next.
    pub(super) async fn start_scheduled(
        &self,
        kind: BackupSetKind,
        own: UploadId,
    ) -> ApiResult<(Base, UploadId, TimeMs)> {
        let base = self
            .destination
            .base(kind, own.cluster)
            .await
            .map_err(api_error)?;
        let now = self.parts.groups.clock().date_or_own();
        let age_max = u64::try_from(self.parts.reupload_after.as_millis()).unwrap_or(u64::MAX);
        // A second copy of an old file must not take the room of a new set.
        let since = match self.parts.health.is_short_of_room() {
            true => TimeMs(0),
            false => TimeMs(now.0.saturating_sub(age_max)),
        };
        let base = base.reusing(Reuse {
            since,
            damage: self.destination.damage(kind).await.map_err(api_error)?,
        });
        let last = base.latest.max(self.sent.lock().await.get(&kind).copied());
        let last = last.filter(|last| last.is_of_same_term(own));
        let number = last.map_or(0, |last| last.number.saturating_add(1)).max(now.0);
        Ok((base, UploadId { number, ..own }, now))
    }

    pub(super) async fn publish(
        &self,
        header: Header,
        upload: UploadId,
        parts: Vec<(Part, SharedPart)>,
        splits: Vec<GroupId>,
    ) -> ApiResult<WrittenBackupSet> {
        let (parts, shared) = parts.into_iter().unzip();
        let shared = Shared {
            upload,
            finished: self.parts.groups.clock().date_or_own(),
            parts: shared,
        };
        let set = SetManifest {
            header,
            parts,
            splits,
            shared: Some(shared),
            stale: Vec::new(),
        };
        self.confirm_term(upload).await?;
        self.sent.lock().await.insert(header.kind, upload);
        let written = self.destination.publish(set).await.map_err(api_error)?;
        tracing::debug!(
            set = header.kind.name(),
            name = written.name,
            "a scheduled backup set is complete"
        );
        Ok(written)
    }

    /// Saves the key trees, unless the newest set has them as they are.
    pub(super) async fn save_scheduled_keys(&self, own: UploadId) -> ApiResult<CreatedBackup> {
        let kind = BackupSetKind::Keys;
        let group = GroupId::CONTROL;
        let node = self.parts.node;
        let _one_at_a_time = self.last_keys.lock().await;
        let (base, upload, created) = self.start_scheduled(kind, own).await?;
        let (epoch, pinned) = self.pin_keys().await?;
        let is_current = |set: &&SetManifest| {
            set.shared
                .as_ref()
                .is_some_and(|it| it.upload.is_of_same_term(own))
                && set.header.control_index == pinned.index()
                && base.is_sound()
        };
        if let Some(set) = base.set.as_ref().filter(is_current) {
            let header = set.header;
            let written = WrittenBackupSet::of(set.clone());
            return Ok(CreatedBackup { header, written });
        }
        let stored = base.stored_by(node);
        let uploaded = self
            .destination
            .upload_files(kind, upload, pinned.files(), &stored, &count_uploaded);
        if let Err(error) = uploaded.await {
            self.discard(kind, upload, None).await;
            return Err(api_error(error));
        }
        let part = Part {
            group,
            index: pinned.index(),
            snapshot: pinned.files().manifest().clone(),
        };
        let shared = base.describe(&part, upload, node, created);
        let header = self.header(
            kind,
            SetPosition {
                epoch,
                control_index: part.index,
                created,
            },
        )?;
        // Key trees in an empty mount point would make it pass for the destination.
        self.check_directory_for_export().await?;
        let written = self
            .publish(header, upload, vec![(part, shared)], Vec::new())
            .await?;
        self.newest_keys.send_replace(Some(header));
        self.remember_volume().await;
        Ok(CreatedBackup { header, written })
    }
}
