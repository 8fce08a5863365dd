//! Saves each decision within seconds, as a segment of the control group's log (docs/design/erasure.md#the-archive).

use std::sync::Arc;
use std::time::Duration;

use eunoe_backup::{Segment, SegmentName};
use eunoe_core::StateView;
use eunoe_core::control::{self, ArchiveRow, Command, ExportRow, GenesisRow, RecordArchive};
use eunoe_types::{Fault, GroupId};
use tokio::time::sleep;

use super::{BARRIER_TIMEOUT, Backups, api_error};
use crate::api_error::ApiResult;
use crate::node_error::NodeError;
use crate::telemetry::metrics;

/// How often the leader looks for unsaved decisions. It writes at most one segment in this time.
const INTERVAL: Duration = Duration::from_secs(1);
/// Delay after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// A longer log is saved as key trees instead.
const SEGMENT_BYTES_MAX: usize = 32 << 20;

/// Saves the decisions whenever this node leads. Runs until the node shuts down.
pub async fn run(backups: Arc<Backups>) -> Result<(), NodeError> {
    let mut pruned = None;
    loop {
        sleep(INTERVAL).await;
        if !backups.control().leadership().is_leader {
            pruned = None;
        } else if let Err(error) = Box::pin(backups.archive(&mut pruned)).await {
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
            self.save_decisions().await?;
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

    async fn save_decisions(&self) -> ApiResult<()> {
        let control = self.control();
        let Some(Progress { genesis, export, row }) = control.with_view(Progress::read)?? else {
            return Ok(());
        };
        let time = self.parts.groups.clock().date_or_own();
        control.read_barrier(BARRIER_TIMEOUT).await?;
        let last = control.applied().unwrap_or_default().index;
        let first = self.base_index(export).max(row.saved_index) + 1;
        self.check_site()?;
        self.check_directory_for_export().await?;
        if row.saved_index == 0 {
            // They are from an abandoned restore, whose incarnation had the same number.
            let removed = self.destination.remove_segments(&genesis, u64::MAX);
            removed.await.map_err(api_error)?;
        }
        let excerpt = self
            .parts
            .raft
            .log_excerpt(GroupId::CONTROL, first..=last, SEGMENT_BYTES_MAX);
        match excerpt.await {
            Some(entries) if entries.is_empty() => {}
            Some(entries) => {
                let bytes = entries.iter().map(|it| it.len() as u64).sum();
                let segment = Segment { saved: time, entries };
                let stored = self
                    .destination
                    .put_segment(SegmentName::new(&genesis, first, last), &segment);
                stored.await.map_err(api_error)?;
                metrics::count(&metrics::BACKUP_UPLOADED, bytes, &[]);
            }
            None => drop(self.export().await?),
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
