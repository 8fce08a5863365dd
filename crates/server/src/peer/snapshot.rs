//! The receiving side of a snapshot transfer.

use std::io;

use bytes::Bytes;
use eunoe_proto::peer::RaftSnapshotRequest;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::Streaming;

/// The chunks of a snapshot. The stream ends without an error only if the sender marked the last piece and
/// stayed admitted until then.
pub(super) fn chunks(
    pieces: Streaming<RaftSnapshotRequest>,
    refused: BoxFuture<'static, ()>,
) -> BoxStream<'static, io::Result<Bytes>> {
    let failed = |kind: io::ErrorKind| Some((Err(kind.into()), None));
    stream::unfold(Some((pieces, refused)), move |state| async move {
        let (mut pieces, mut refused) = state?;
        let piece = tokio::select! {
            biased;
            () = &mut refused => return failed(io::ErrorKind::PermissionDenied),
            piece = pieces.message() => piece,
        };
        match piece {
            Ok(Some(piece)) if piece.last => None,
            Ok(Some(piece)) => Some((Ok(piece.body), Some((pieces, refused)))),
            Ok(None) => failed(io::ErrorKind::UnexpectedEof),
            Err(_) => failed(io::ErrorKind::ConnectionReset),
        }
    })
    .boxed()
}
