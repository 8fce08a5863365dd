//! A snapshot as a stream of chunks.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use eunoe_store::snapshot::{Chunks, SnapshotError};
use futures::stream::{self, BoxStream, StreamExt};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::SnapshotDir;
use crate::Blocking;
use crate::codec::SnapshotChunk;

/// Number of chunks that are read ahead.
const READ_AHEAD: usize = 2;

type Piece = Result<Bytes, io::Error>;

/// Streams the chunks of `snapshot`: its manifest, then its files. The stream ends after an error, which is
/// `InvalidData` if a file is corrupt. Must be called within a runtime.
pub(crate) fn snapshot_chunks(
    snapshot: SnapshotDir,
    chunk_bytes: usize,
    blocking: Blocking,
) -> BoxStream<'static, Piece> {
    let (tx, mut rx) = mpsc::channel(READ_AHEAD);
    // The task exits at the end of the snapshot or when the receiver is dropped. Until then it keeps the
    // directory from being deleted.
    tokio::spawn(read_all(snapshot, chunk_bytes.max(1), blocking, tx));
    stream::poll_fn(move |context| rx.poll_recv(context)).boxed()
}

/// Delays the chunks, so that they do not exceed a rate.
pub(crate) fn paced(chunks: BoxStream<'static, Piece>, bytes_per_s: u64) -> BoxStream<'static, Piece> {
    let mut due = Instant::now();
    let delayed = chunks.then(move |chunk| {
        let at = due;
        let bytes = chunk.as_ref().map_or(0, Bytes::len);
        // A pause earns only enough credit to make up for the timer's resolution.
        let earliest = Instant::now().checked_sub(Duration::from_millis(10));
        due = earliest.map_or(due, |earliest| due.max(earliest))
            + Duration::from_secs_f64(bytes as f64 / bytes_per_s as f64);
        async move {
            sleep_until(at).await;
            chunk
        }
    });
    delayed.boxed()
}

async fn read_all(snapshot: SnapshotDir, chunk_bytes: usize, blocking: Blocking, tx: mpsc::Sender<Piece>) {
    let mut read = blocking.run(move || next(pieces(snapshot, chunk_bytes))).await;
    loop {
        let (piece, rest) = match read {
            Ok(Some((piece, rest))) => (piece, rest),
            Ok(None) => return,
            Err(panicked) => {
                // Send an error so that the receiver does not mistake this for the end. It is harmless if the
                // receiver is gone.
                let _ = tx.send(Err(io::Error::other(panicked))).await;
                return;
            }
        };
        read = match tx.send(piece).await {
            Ok(()) => blocking.run(move || next(rest)).await,
            Err(_) => return,
        };
    }
}

/// Returns the next piece and the remaining iterator.
fn next<I: Iterator<Item = Piece>>(mut pieces: I) -> Option<(Piece, I)> {
    let piece = pieces.next()?;
    Some((piece, pieces))
}

fn pieces(snapshot: SnapshotDir, chunk_bytes: usize) -> impl Iterator<Item = Piece> + Send + 'static {
    let manifest = Bytes::from(snapshot.on_disk().manifest().encode());
    let parts = (0..manifest.len()).step_by(chunk_bytes).map(move |at| {
        let part = manifest.slice(at..manifest.len().min(at + chunk_bytes));
        Ok(SnapshotChunk::Manifest(part).encode())
    });
    let files = Chunks::new(snapshot, chunk_bytes).map(|chunk| {
        let chunk = chunk.map(|chunk| SnapshotChunk::Data(chunk).encode());
        chunk.map_err(|error| match error {
            SnapshotError::Refused(what) => io::Error::new(io::ErrorKind::InvalidData, what),
            SnapshotError::Fault(fault) => fault.into(),
        })
    });
    parts.chain(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn paced_chunks_keep_to_their_rate() {
        let chunks = stream::iter(0..100).map(|_| Ok(Bytes::from(vec![0; 100])));
        let passed = paced(chunks.boxed(), 1_000).take_until(tokio::time::sleep(Duration::from_millis(950)));
        assert_eq!(passed.count().await, 10);
    }
}
