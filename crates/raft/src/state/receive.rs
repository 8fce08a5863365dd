//! Receives a snapshot from a peer. It is written, synced and verified before it is passed to openraft,
//! because an error during openraft's installation stops the group.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_store::snapshot::MANIFEST_BYTES_MAX;
use eunoe_store::{Incoming, SnapshotError};
use eunoe_types::{DecodeError, Fault};
use futures::{Stream, StreamExt};
use tokio::sync::OwnedMutexGuard;

use super::{SnapshotDir, Snapshots};
use crate::codec::{SnapshotChunk, decode_chunk};
use crate::types::SnapshotMeta;
use crate::{Blocking, Panicked, ServeError};

/// A transfer is aborted after this long without a chunk, so that another can start.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a snapshot in bytes.
const SNAPSHOT_BYTES_MAX: u64 = 1 << 40;

/// Receives the chunks of a snapshot and checks that it matches `meta`.
pub(crate) async fn receive(
    snapshots: &Arc<Snapshots>,
    meta: &SnapshotMeta,
    mut chunks: impl Stream<Item = Result<Bytes, io::Error>> + Unpin,
) -> Result<SnapshotDir, ServeError> {
    let mode = snapshots.blocking();
    let mut transfer = Transfer {
        snapshots: Arc::clone(snapshots),
        manifest: Vec::new(),
        incoming: None,
        _guard: Arc::clone(&snapshots.receiving).lock_owned().await,
    };
    let directory = snapshots.root().to_string_lossy().into_owned();
    tracing::info!(directory, "receiving a snapshot from the leader");
    while let Some(chunk) = next(&mut chunks).await? {
        let chunk = decode_chunk(&chunk)?;
        transfer = blocking(mode, move || {
            transfer.accept(chunk)?;
            Ok(transfer)
        })
        .await?;
    }
    let arrived = blocking(mode, move || transfer.finish()).await?;
    if arrived.meta() != *meta {
        return Err(ServeError::Snapshot(Fault::broken(
            "the snapshot's position differs from its header",
        )));
    }
    Ok(arrived)
}

/// A partly received snapshot. It owns the transfer lock, so the lock is held until all writes have finished,
/// even if the receiving task is cancelled.
struct Transfer {
    snapshots: Arc<Snapshots>,
    manifest: Vec<u8>,
    incoming: Option<Incoming>,
    /// Declared last, so that an abandoned snapshot is deleted before the lock is released.
    _guard: OwnedMutexGuard<()>,
}

impl Transfer {
    fn accept(&mut self, chunk: SnapshotChunk) -> Result<(), ServeError> {
        match chunk {
            SnapshotChunk::Manifest(part) => {
                let is_late = self.incoming.is_some();
                if is_late || self.manifest.len() + part.len() > MANIFEST_BYTES_MAX {
                    return Err(DecodeError::Range.into());
                }
                self.manifest.extend_from_slice(&part);
                Ok(())
            }
            SnapshotChunk::Data(data) => self.incoming()?.write(&data).map_err(refused),
        }
    }

    /// Returns the snapshot being written. The manifest must be complete by the first call.
    fn incoming(&mut self) -> Result<&mut Incoming, ServeError> {
        match &mut self.incoming {
            Some(incoming) => Ok(incoming),
            none => {
                let root = self.snapshots.root();
                let name = self.snapshots.arriving_name();
                let manifest = std::mem::take(&mut self.manifest);
                let started = Incoming::start(root, &name, &manifest, SNAPSHOT_BYTES_MAX);
                Ok(none.insert(started.map_err(refused)?))
            }
        }
    }

    fn finish(mut self) -> Result<SnapshotDir, ServeError> {
        self.incoming()?;
        let incoming = self.incoming.take().ok_or(DecodeError::Truncated)?;
        let snapshot = incoming.finish().map_err(refused)?;
        self.snapshots.arrived(snapshot).map_err(ServeError::Snapshot)
    }
}

fn refused(error: SnapshotError) -> ServeError {
    match error {
        SnapshotError::Refused(reason) => ServeError::Snapshot(Fault::broken(reason)),
        SnapshotError::Fault(fault) => ServeError::Snapshot(fault),
    }
}

async fn next(
    chunks: &mut (impl Stream<Item = Result<Bytes, io::Error>> + Unpin),
) -> Result<Option<Bytes>, io::Error> {
    match tokio::time::timeout(IDLE_TIMEOUT, chunks.next()).await {
        Ok(chunk) => chunk.transpose(),
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}

async fn blocking<T: Send + 'static>(
    mode: Blocking,
    run: impl FnOnce() -> Result<T, ServeError> + Send + 'static,
) -> Result<T, ServeError> {
    match mode.run(run).await {
        Ok(result) => result,
        Err(Panicked) => Err(ServeError::Stopped),
    }
}
