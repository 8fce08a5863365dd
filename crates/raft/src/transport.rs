//! The contract of the connections between nodes. It deals only in bytes, so an implementation needs no
//! knowledge of Raft.

use std::time::Duration;

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{BoxStream, StreamExt};

use crate::{Node, watch};

type Chunks = BoxStream<'static, Result<Bytes, std::io::Error>>;

/// The connection to a peer that a message uses.
///
/// A heartbeat queued behind a snapshot would trigger an election, so the three classes share no connection,
/// flow-control window or queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Channel {
    /// Heartbeats, votes, read positions: small and urgent.
    Control,
    /// Streams of log entries.
    Append,
    /// Snapshots.
    Bulk,
}

/// The kind of a unary call. All unary calls use [`Channel::Control`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CallKind {
    /// A candidate asks for a vote.
    Vote,
    /// A follower asks whether it would get a vote.
    PreVote,
    /// The leader signals that it is alive.
    Heartbeat,
    /// The leader names its successor.
    TransferLeader,
    /// A follower requests the position that a read must wait for, and sends its vote.
    ReadPosition,
    /// A node asks whether the sender of a vote is a voter. The response is the log id of the membership that
    /// lists it, or a refusal. If the peer's release lacks this call, the transport returns no bytes.
    IsVoter,
}

impl CallKind {
    /// Returns the kind's number on the wire.
    pub fn number(self) -> u8 {
        match self {
            CallKind::Vote => 1,
            CallKind::PreVote => 2,
            CallKind::Heartbeat => 3,
            CallKind::TransferLeader => 4,
            CallKind::ReadPosition => 5,
            CallKind::IsVoter => 6,
        }
    }

    /// Whether only a candidate or a leader makes this call.
    pub fn needs_voter(self) -> bool {
        match self {
            CallKind::Vote | CallKind::PreVote | CallKind::Heartbeat | CallKind::TransferLeader => true,
            CallKind::ReadPosition | CallKind::IsVoter => false,
        }
    }

    /// Returns the kind with this wire number.
    pub fn from_number(number: u8) -> Option<Self> {
        const ALL: [CallKind; 6] = [
            CallKind::Vote,
            CallKind::PreVote,
            CallKind::Heartbeat,
            CallKind::TransferLeader,
            CallKind::ReadPosition,
            CallKind::IsVoter,
        ];
        ALL.into_iter().find(|kind| kind.number() == number)
    }
}

/// The destination of a message.
#[derive(Clone, Debug)]
pub struct Target {
    /// The node's id.
    pub id: NodeId,
    /// Its address and key, from the membership.
    pub node: Node,
    /// The connection to use.
    pub channel: Channel,
}

/// The reason why a message got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There is no connection to the node. Back off before the next attempt.
    #[error("the peer cannot be reached")]
    Unreachable,
    /// The connection broke or the response is malformed.
    #[error("the connection to the peer broke")]
    Broken,
    /// The peer refused: it has no such group, does not know this node, or is stopping.
    #[error("the peer refused the message")]
    Refused,
    /// The peer refused because this node was permanently removed from the cluster.
    #[error("the peer reports that this node was removed")]
    Removed,
    /// No response arrived in time.
    #[error("the peer did not answer in time")]
    Timeout,
}

/// Connections to peers.
///
/// ### To ensure correctness
///
/// - A message reaches only the node with the target's id and key: the implementation checks the key.
/// - The requests of one append stream arrive in order, and the responses return in request order.
/// - Every call completes, either with a response or with an error soon after its timeout.
/// - Traffic on one [`Channel`] never waits for traffic on another.
pub trait PeerTransport: Send + Sync + 'static {
    /// Sends one message and awaits the response.
    fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>>;

    /// Opens a stream of log entries. It ends when `requests` has ended and all responses have arrived, or
    /// with an error.
    ///
    /// The highest group id stands for all groups. Admit a peer to it only if it may join every group.
    ///
    /// The caller drops it if it makes no progress, and ends `requests`. That must close the connection's stream.
    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        connect_timeout: Duration,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Result<Bytes, TransportError>>, TransportError>>;

    /// Sends a snapshot: `header`, then the chunks. The response arrives when the peer has installed or
    /// rejected it.
    ///
    /// An error in `chunks` means that the snapshot cannot be read, and nothing more is sent. `timeout`
    /// limits idle time, not the whole transfer (see [`with_idle_timeout`]).
    fn send_snapshot(
        &self,
        to: Target,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, Result<Bytes, std::io::Error>>,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>>;
}

/// Wraps a snapshot's chunks, and returns a future that completes when no chunk has been consumed for
/// `idle_timeout`.
///
/// A transfer's duration depends on its size and the connection, so only idle time shows that it is stuck.
/// After the last chunk the peer has the same time again to install the snapshot.
pub fn with_idle_timeout(chunks: Chunks, idle_timeout: Duration) -> (Chunks, BoxFuture<'static, ()>) {
    let (consumed, mut watched) = watch::channel(());
    let chunks = chunks.inspect(move |_| consumed.send_replace(()));
    let idle = async move {
        while let Ok(consumed) = tokio::time::timeout(idle_timeout, watched.changed()).await {
            if consumed.is_err() {
                // The chunk stream was dropped, so only the response is outstanding.
                return tokio::time::sleep(idle_timeout).await;
            }
        }
    };
    (chunks.boxed(), idle.boxed())
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn a_transfer_that_makes_progress_does_not_time_out() {
        let slow = stream::iter(0..5).then(|_| async {
            tokio::time::sleep(IDLE_TIMEOUT / 2).await;
            Ok(Bytes::new())
        });
        let (chunks, idle) = with_idle_timeout(slow.boxed(), IDLE_TIMEOUT);
        let consumed = tokio::select! {
            consumed = chunks.count() => consumed,
            () = idle => 0,
        };
        assert_eq!(consumed, 5);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stuck_transfer_times_out() {
        let stuck = stream::iter([Ok(Bytes::new())]).chain(stream::pending());
        let (chunks, idle) = with_idle_timeout(stuck.boxed(), IDLE_TIMEOUT);
        tokio::select! {
            _ = chunks.count() => panic!("the stream never ends"),
            () = idle => {}
        }
        let (chunks, idle) = with_idle_timeout(stream::empty().boxed(), IDLE_TIMEOUT);
        drop(chunks);
        // No response arrives.
        idle.await;
    }
}
