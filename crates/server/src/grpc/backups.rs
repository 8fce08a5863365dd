//! Backups as reported to operators: backup sets, drills and the export of the key trees.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_backup::{ListedBackupSet, SetManifest};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::backup::{Backups, CreatedBackup, DrillReport};
use eunoe_cluster::health::Faults;
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_proto::cluster as proto;
use eunoe_types::Fault;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::Status;

use super::status::to_status;

/// Interval between progress updates of a long call. A stream that is idle for too long is treated as broken.
const TICK: Duration = Duration::from_secs(1);

/// Returns the backup subsystem, if the node has a destination.
pub(super) fn configured(backups: Option<&Arc<Backups>>) -> ApiResult<Arc<Backups>> {
    backups.cloned().ok_or_else(|| {
        ApiError::precondition(
            "NO_DESTINATION",
            "this node's configuration has no backup destination ([backup])",
        )
    })
}

/// Streams the progress of `work`, then its result. The work is cancelled when the stream is dropped.
pub(super) fn progress_stream<T: Send + 'static>(
    work: BoxFuture<'static, ApiResult<T>>,
    counter: Arc<AtomicU64>,
    progress: fn(u64) -> T,
    faults: Faults,
) -> BoxStream<'static, Result<T, Status>> {
    stream::unfold(Some((work, counter)), move |state| {
        let faults = faults.clone();
        async move {
            let (mut work, counter) = state?;
            match tokio::time::timeout(TICK, &mut work).await {
                Ok(done) => Some((done.map_err(|error| to_status(&error, &faults)), None)),
                Err(_) => {
                    let update = progress(counter.load(Ordering::Relaxed));
                    Some((Ok(update), Some((work, counter))))
                }
            }
        }
    })
    .boxed()
}

fn kind(kind: BackupSetKind) -> proto::BackupKind {
    match kind {
        BackupSetKind::Data => proto::BackupKind::Data,
        BackupSetKind::Keys => proto::BackupKind::Keys,
    }
}

fn set(manifest: &SetManifest, sha256: &[u8; 32]) -> proto::BackupSet {
    let header = &manifest.header;
    proto::BackupSet {
        name: header.name(),
        kind: kind(header.kind).into(),
        complete: true,
        manifest_sha256: bytes::Bytes::copy_from_slice(sha256),
        epoch: header.epoch,
        incarnation: header.incarnation.0,
        created_ms: header.created.0,
        node_id: header.node.0,
        bytes: manifest.bytes(),
        damaged: false,
        scheduled: manifest.shared.is_some(),
        oldest_part_ms: Some(manifest.saved().0).filter(|saved| *saved < header.created.0),
    }
}

pub(super) fn created_set(created: &CreatedBackup) -> proto::BackupSet {
    set(&created.written.manifest, &created.written.sha256)
}

pub(super) fn found_set((of, found): &(BackupSetKind, ListedBackupSet)) -> proto::BackupSet {
    match &found.manifest {
        Some((manifest, sha256)) => set(manifest, sha256),
        None => proto::BackupSet {
            name: found.name.clone(),
            kind: kind(*of).into(),
            damaged: found.is_damaged,
            scheduled: found.is_scheduled,
            ..Default::default()
        },
    }
}

pub(super) fn drill_result(report: &DrillReport, survival: proto::Survival) -> proto::DrillResult {
    let sets = report.sets.iter().map(|(manifest, sha256)| set(manifest, sha256));
    proto::DrillResult {
        sets: sets.collect(),
        rows: report.rows,
        keys_opened: report.keys_opened,
        conversations: report.conversations,
        messages: report.messages,
        erased_conversations: report.erased,
        took_ms: report.took_ms,
        survival: Some(survival),
    }
}

/// Returns the state of the key export, if the cluster uses backups.
pub(super) fn status(view: &dyn StateView) -> Result<Option<proto::BackupStatus>, Fault> {
    if !control::uses_backups(view)? {
        return Ok(None);
    }
    let ids = |has_destination: bool| -> Result<Vec<u64>, Fault> {
        let nodes = control::nodes_by_destination(view, has_destination)?;
        Ok(nodes.into_iter().map(|node| node.0).collect())
    };
    let copies = control::VaultCopies::read(view)?;
    let mut uncopied = control::root(view)?.map_or_else(Vec::new, |root| root.sharing.holders);
    uncopied.retain(|node| copies.is_offered && !copies.exported.contains(node));
    let archive = control::ArchiveRow::read(view)?;
    Ok(Some(proto::BackupStatus {
        unsaved_decisions: archive.unsaved(),
        unsaved_since_ms: (archive.unsaved() > 0).then_some(archive.unsaved_since.0),
        uses_vault_copies: copies.may_suffice(),
        vault_copies_exported: copies.is_offered && copies.exported.len() >= copies.threshold,
        without_vault_copy: uncopied.into_iter().map(|node| node.0).collect(),
        awaits_export: control::awaits_export(view, false)?,
        with_destination: ids(true)?,
        without_destination: ids(false)?,
    }))
}
