//! Saves each decision within seconds, as a segment of the control group's log (docs/design/erasure.md#the-archive).

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use eunoe_backup::{Segment, SegmentName};
use eunoe_core::StateView;
use eunoe_core::control::{self, ArchiveRow, BackupSetKind, Command, ExportRow, GenesisRow, RecordArchive};
use eunoe_types::{Fault, GroupId, TimeMs};
use tokio::time::{sleep, timeout};

use super::{BARRIER_TIMEOUT, Backups, api_error, count_uploaded, key_export};
use crate::api_error::{ApiError, ApiResult};
use crate::node_error::NodeError;

/// How often the leader looks for unsaved decisions. It writes at most one segment in this time.
const INTERVAL: Duration = Duration::from_secs(1);
/// Delay after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// A longer log is saved as key trees instead.
const SEGMENT_BYTES_MAX: usize = 32 << 20;

/// Saves the decisions whenever this node is the first to export, as a leader is, or that node has not. Runs until the
/// node shuts down.
pub async fn run(backups: Arc<Backups>) -> Result<(), NodeError> {
    let mut pruned = None;
    // The number of decisions at each of the last two looks, and when this node last saved them for the leader.
    let mut counted = [0; 2];
    let mut saved_instead = 0;
    loop {
        sleep(INTERVAL).await;
        let row = backups.control().with_view(ArchiveRow::read)??;
        let is_late = counted[0] > row.saved_decisions.max(saved_instead);
        counted = [counted[1], row.decisions];
        let leader = backups.control().leadership().leader;
        let turn = backups
            .control()
            .with_view(|view| key_export::turn(view, backups.parts.node, leader))??;
        let saved = if turn == Some(Duration::ZERO) {
            Box::pin(backups.archive(&mut pruned)).await
        } else {
            pruned = None;
            match is_late {
                true => Box::pin(backups.save_applied())
                    .await
                    .map(|()| saved_instead = row.decisions),
                false => Ok(()),
            }
        };
        if let Err(error) = saved {
            backups.note_error(&error);
            tracing::warn!(
                reason = error.reason,
                "failed to save the latest decisions: {}",
                error.message
            );
            error.fault.map_or(Ok(()), Err)?;
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Saves the last decisions of a node that stops. The others may be gone already.
pub async fn finish(backups: &Backups, limit: Duration) {
    if !matches!(timeout(limit, Box::pin(backups.save_applied())).await, Ok(Ok(()))) {
        tracing::warn!(
            "failed to save the latest decisions; a restore loses them, unless another node saves them"
        );
    }
}

/// The part of the state that a round reads.
struct Progress {
    genesis: GenesisRow,
    export: ExportRow,
    row: ArchiveRow,
}

impl Progress {
    /// `None` before the incarnation's first export, which no segment could continue.
    fn read(view: &dyn StateView) -> Result<Option<Self>, Fault> {
        let row = ArchiveRow::read(view)?;
        let both = control::genesis(view)?.zip(control::last_export(view)?);
        Ok(both.map(|(genesis, export)| Self { genesis, export, row }))
    }
}

impl Backups {
    /// Saves what is unsaved, and deletes the segments that key trees have replaced. `pruned` is the index up to which
    /// this leader has deleted them.
    async fn archive(&self, pruned: &mut Option<u64>) -> ApiResult<()> {
        let Some(Progress { genesis, export, row }) = self.control().with_view(Progress::read)?? else {
            return Ok(());
        };
        if row.unsaved() > 0 {
            self.save_decisions(&genesis, export, row).await?;
        }
        let base = self.base_index(export);
        // An idle cluster has no later segment, and makes no request.
        if row.saved_index > 0 && pruned.is_none_or(|last| last < base.min(row.saved_index)) {
            self.check_site()?;
            let removed = self.destination.remove_segments(&genesis, base);
            removed.await.map_err(api_error)?;
            *pruned = Some(base);
        }
        Ok(())
    }

    /// Returns the index of the newest key trees that this node knows a restore could decrypt.
    fn base_index(&self, export: ExportRow) -> u64 {
        let newest = self.newest_keys.borrow().filter(|set| set.epoch == export.epoch);
        newest.map_or(0, |set| set.control_index).max(export.index)
    }

    /// Saves the unsaved decisions that this node has applied. It needs no quorum, and records nothing.
    async fn save_applied(&self) -> ApiResult<()> {
        let progress = self.control().with_view(Progress::read)??;
        let Some(Progress { genesis, export, row }) = progress.filter(|it| it.row.unsaved() > 0) else {
            return Ok(());
        };
        // The row is from a view, which may be ahead of what is announced as applied.
        let _announced_or_slow = self.control().wait_announced(INTERVAL).await;
        let last = self.control().applied().unwrap_or_default().index;
        self.check_site()?;
        self.check_directory_for_export().await?;
        // Only their writer knows of scheduled key trees.
        let newest = self.list_newest(BackupSetKind::Keys, 1).await?.pop();
        let newest = newest.and_then(|set| Some(set.manifest?.0.header));
        let newest = newest.filter(|it| (it.incarnation, it.epoch) == (genesis.incarnation, export.epoch));
        let first = newest
            .map_or(0, |it| it.control_index)
            .max(export.index)
            .max(row.saved_index)
            + 1;
        match self
            .put_excerpt(&genesis, first..=last, row.unsaved_since)
            .await?
        {
            true => Ok(()),
            false => Err(ApiError::unavailable(
                "NO_QUORUM",
                "only a leader can save so long a log",
            )),
        }
    }

    /// Uploads a segment. Returns false if the log lacks some of these entries, or they are too many.
    async fn put_excerpt(
        &self,
        genesis: &GenesisRow,
        indexes: RangeInclusive<u64>,
        saved: TimeMs,
    ) -> ApiResult<bool> {
        let name = SegmentName::new(genesis, *indexes.start(), *indexes.end());
        let excerpt = self
            .parts
            .raft
            .log_excerpt(GroupId::CONTROL, indexes, SEGMENT_BYTES_MAX);
        let Some(entries) = excerpt.await else {
            return Ok(false);
        };
        if !entries.is_empty() {
            let bytes = entries.iter().map(|it| it.len() as u64).sum();
            let segment = Segment { saved, entries };
            self.destination
                .put_segment(name, &segment)
                .await
                .map_err(api_error)?;
            count_uploaded(bytes);
        }
        Ok(true)
    }

    async fn save_decisions(
        &self,
        genesis: &GenesisRow,
        export: ExportRow,
        row: ArchiveRow,
    ) -> ApiResult<()> {
        let control = self.control();
        let time = self.parts.groups.clock().date_or_own();
        control.read_barrier(BARRIER_TIMEOUT).await?;
        let last = control.applied().unwrap_or_default().index;
        let first = self.base_index(export).max(row.saved_index) + 1;
        self.check_site()?;
        self.check_directory_for_export().await?;
        if row.saved_index == 0 {
            // They are from an abandoned restore, whose incarnation had the same number.
            let removed = self.destination.remove_segments(genesis, u64::MAX);
            removed.await.map_err(api_error)?;
        }
        if !self.put_excerpt(genesis, first..=last, time).await? {
            self.export().await?;
        }
        let record = Command::RecordArchive(RecordArchive {
            index: last,
            decisions: row.decisions,
            time,
        });
        self.parts.groups.propose_control(record.encode().into()).await?;
        Ok(())
    }
}
