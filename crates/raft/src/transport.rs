//! The contract of the connections between nodes. Bytes in, bytes out: whoever implements it knows no Raft.

use std::time::Duration;

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{BoxStream, StreamExt};

use crate::{Node, watch};

type Chunks = BoxStream<'static, Result<Bytes, std::io::Error>>;

/// Which of the connections to a peer a message takes.
///
/// A heartbeat that waits behind a snapshot is a lost election, so the three classes share no connection, no
/// flow-control window and no queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Channel {
    /// Heartbeats, votes, read positions: small and urgent.
    Control,
    /// Streams of log entries.
    Append,
    /// Snapshots.
    Bulk,
}

/// What a unary call asks for; all calls take [`Channel::Control`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CallKind {
    /// A candidate asks for a vote.
    Vote,
    /// A follower asks whether it would get a vote.
    PreVote,
    /// The leader shows that it is alive.
    Heartbeat,
    /// The leader names its successor.
    TransferLeader,
    /// A follower asks for the position that a read must wait for, and says whom it follows.
    ReadPosition,
}

impl CallKind {
    /// The number that stands for the kind on the wire.
    pub fn number(self) -> u8 {
        match self {
            CallKind::Vote => 1,
            CallKind::PreVote => 2,
            CallKind::Heartbeat => 3,
            CallKind::TransferLeader => 4,
            CallKind::ReadPosition => 5,
        }
    }

    /// The kind that `number` stands for.
    pub fn from_number(number: u8) -> Option<Self> {
        const ALL: [CallKind; 5] = [
            CallKind::Vote,
            CallKind::PreVote,
            CallKind::Heartbeat,
            CallKind::TransferLeader,
            CallKind::ReadPosition,
        ];
        ALL.into_iter().find(|kind| kind.number() == number)
    }
}

/// Whom a message goes to.
#[derive(Clone, Debug)]
pub struct Target {
    /// The node's id.
    pub id: NodeId,
    /// Its address and key, as the membership has them.
    pub node: Node,
    /// The connection to take.
    pub channel: Channel,
}

/// Why a message did not get its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There is no connection to the node; worth a pause before the next attempt.
    #[error("the peer cannot be reached")]
    Unreachable,
    /// The connection broke or the answer is not one.
    #[error("the connection to the peer broke")]
    Broken,
    /// The peer refused: it has no such group, does not know this node, or is stopping.
    #[error("the peer refused the message")]
    Refused,
    /// The peer refused, because this node was removed from its cluster for good.
    #[error("the peer says that this node was removed")]
    Removed,
    /// No answer came in time.
    #[error("the peer did not answer in time")]
    Timeout,
}

/// Connections to peers.
///
/// ### To ensure correctness
///
/// - A message reaches the node whose id and key the target names, or none: the implementation checks the key.
/// - The requests of one append stream arrive in order, and its answers come back in the order of the requests.
/// - Every call ends: with an answer, or with an error soon after its timeout.
/// - What takes one [`Channel`] never waits for what takes another.
pub trait PeerTransport: Send + Sync + 'static {
    /// Sends one message and awaits its answer.
    fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>>;

    /// Opens a stream of log entries. It ends when `requests` ends and all answers came, or with an error.
    ///
    /// It is dropped when it makes no progress; dropping it must close the connection's stream.
    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        connect_timeout: Duration,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Result<Bytes, TransportError>>, TransportError>>;

    /// Sends a snapshot: `header`, then the chunks. The answer comes when the peer has installed or refused it.
    ///
    /// A chunk that is an error means that the snapshot cannot be read: nothing more is sent. `timeout` bounds
    /// silence, not the whole (see [`until_silent`]).
    fn send_snapshot(
        &self,
        to: Target,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, Result<Bytes, std::io::Error>>,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>>;
}

/// The chunks of a snapshot, and what ends when none of them was taken for `silence`.
///
/// How long a snapshot takes depends on its size and on the connection, so only silence says that it is stuck.
/// After the last chunk the peer has as long again to install it.
pub fn until_silent(chunks: Chunks, silence: Duration) -> (Chunks, BoxFuture<'static, ()>) {
    let (taken, mut watched) = watch::channel(());
    let chunks = chunks.inspect(move |_| taken.send_replace(()));
    let silent = async move {
        while let Ok(taken) = tokio::time::timeout(silence, watched.changed()).await {
            if taken.is_err() {
                // The chunks are gone, and what is left to come is the answer.
                return tokio::time::sleep(silence).await;
            }
        }
    };
    (chunks.boxed(), silent.boxed())
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    const SILENCE: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_may_take_as_long_as_it_goes_on() {
        let slow = stream::iter(0..5).then(|_| async {
            tokio::time::sleep(SILENCE / 2).await;
            Ok(Bytes::new())
        });
        let (chunks, silent) = until_silent(slow.boxed(), SILENCE);
        let taken = tokio::select! {
            taken = chunks.count() => taken,
            () = silent => 0,
        };
        assert_eq!(taken, 5);
    }

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_that_is_stuck_is_given_up() {
        let stuck = stream::iter([Ok(Bytes::new())]).chain(stream::pending());
        let (chunks, silent) = until_silent(stuck.boxed(), SILENCE);
        tokio::select! {
            _ = chunks.count() => panic!("it has no end"),
            () = silent => {}
        }
        let (chunks, silent) = until_silent(stream::empty().boxed(), SILENCE);
        drop(chunks);
        // Nobody answers.
        silent.await;
    }
}
