//! A client's RPCs: votes, heartbeats, leadership transfer and snapshots.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{DecodeError, NodeId};
use futures::future::BoxFuture;
use futures::stream::{BoxStream, Stream, StreamExt as _, TryStreamExt as _};
use openraft::errors::{
    ErrorSource, NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RPCTypes, RaftNetworkV2, StorageError};
use tokio::time::Instant;

use super::{Peer, Urgency, append_stream};
use crate::codec::{
    SnapshotHeader, conflict, decode_append_result, decode_snapshot_result, decode_transfer_result,
    decode_vote_response, encode_append, encode_header, encode_transfer, encode_vote_request,
};
use crate::state::{SnapshotDir, paced, snapshot_chunks};
use crate::types::{LogId, TypeConfig, Vote};
use crate::{CallKind, Channel, Target, TransportError, with_idle_timeout};

/// The rate at which a learner gets a data group's snapshot. No quorum waits for it.
const LEARNER_BYTES_PER_S: u64 = 64 << 20;

type RpcError = RPCError<TypeConfig>;
type SnapshotOf = openraft::alias::SnapshotOf<TypeConfig, SnapshotDir>;
type AppendResults<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>;

impl Peer {
    /// Makes a unary call. These are small and urgent, so they use the control channel whatever the client's
    /// own channel is.
    async fn call<T>(
        &self,
        kind: CallKind,
        action: RPCTypes,
        body: Bytes,
        timeout: Duration,
        decode: impl FnOnce(&[u8]) -> Result<T, DecodeError>,
    ) -> Result<T, RpcError> {
        let to = Target {
            channel: Channel::Control,
            ..self.target.clone()
        };
        let call = match kind == CallKind::Heartbeat {
            true => self
                .links
                .call(to, self.group, kind, body, Urgency::NextFrame, timeout),
            false => self.transport.call(to, self.group, kind, body, timeout),
        };
        // The transport should time out by itself. If it did not, openraft would wait indefinitely: it never
        // cancels a call.
        let answer = match tokio::time::timeout(timeout, call).await {
            Ok(answer) => answer.map_err(|error| self.rpc_error(error, action, timeout))?,
            Err(_) => return Err(self.rpc_error(TransportError::Timeout, action, timeout)),
        };
        decode(&answer).map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }

    /// Whether the peer had acknowledged the entry that it reports as missing.
    pub(super) fn has_lost(&self, vote: &Vote, missing: &LogId) -> bool {
        self.acknowledged
            .is_lost(self.group, self.target.id, vote, missing)
    }

    /// Whether a higher vote reported by a peer names this node. No peer can know of such a vote before this
    /// node does, so the response is either stale or false. Accepting it would make openraft lead in a term
    /// without an election.
    pub(super) fn names_this_node(&self, higher: &Vote) -> bool {
        higher.leader_id.node_id == self.node.0
    }

    /// Returns the vote to adopt when a peer reports a higher one. Unless it names a voter, it counts only as
    /// a candidate's. Otherwise a learner could become this node's leader by answering its request.
    pub(super) fn adoptable(&self, higher: Vote) -> Vote {
        let term = higher.leader_id.term;
        let named = higher.leader_id.node_id;
        match self.followers.is_voter(NodeId(named)) {
            true => higher,
            false => Vote::new(term, named),
        }
    }

    pub(super) fn rpc_error(&self, error: TransportError, action: RPCTypes, timeout: Duration) -> RpcError {
        match error {
            TransportError::Timeout => {
                let id = self.node.0;
                let target = self.target.id.0;
                RPCError::Timeout(Timeout {
                    action,
                    id,
                    target,
                    timeout,
                })
            }
            // Back off from a peer that refuses, as from an unreachable one.
            TransportError::Unreachable | TransportError::Refused | TransportError::Removed => {
                RPCError::Unreachable(Unreachable::new(&error))
            }
            TransportError::Broken => RPCError::Network(NetworkError::new(&error)),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotDir;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let body = encode_append(&rpc);
        // openraft suggests one heartbeat interval. Over a slower link, no response would ever confirm the leader.
        let timeout = match sabotage::is(Sabotage::ShortHeartbeatTimeout) {
            true => option.hard_ttl(),
            false => self.append_timeout,
        };
        let action = RPCTypes::AppendEntries;
        let sent_at = Instant::now();
        let result = self
            .call(CallKind::Heartbeat, action, body, timeout, decode_append_result)
            .await?;
        match result {
            Ok(matched) => {
                self.acknowledged
                    .note(self.target.id, &rpc.vote, matched, sent_at);
                Ok(Ok(matched))
            }
            Err(AppendError::Conflict { .. }) => match rpc.prev_log_id {
                // There can be no conflict before the first entry, and openraft panics if one is reported.
                None => Err(self.rpc_error(TransportError::Broken, action, timeout)),
                Some(missing) if self.has_lost(&rpc.vote, &missing) => {
                    Err(self.rpc_error(TransportError::Unreachable, action, timeout))
                }
                Some(missing) => Ok(Err(conflict(missing))),
            },
            Err(AppendError::HigherVote(higher)) if self.names_this_node(&higher) => {
                Err(self.rpc_error(TransportError::Unreachable, action, timeout))
            }
            Err(AppendError::HigherVote(higher)) => Ok(Err(AppendError::HigherVote(self.adoptable(higher)))),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<AppendResults<'s>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.target.channel == Channel::Control {
            // A heartbeat is a single request and response, and must not queue behind entries.
            return openraft::network::stream_append_sequential(self, input, option);
        }
        Box::pin(append_stream::open(self, input))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let body = encode_vote_request(&rpc);
        self.call(
            CallKind::Vote,
            RPCTypes::Vote,
            body,
            option.hard_ttl(),
            decode_vote_response,
        )
        .await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let body = encode_vote_request(&rpc);
        self.call(
            CallKind::PreVote,
            RPCTypes::PreVote,
            body,
            option.hard_ttl(),
            decode_vote_response,
        )
        .await
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let body = encode_transfer(&req);
        let timeout = option.hard_ttl();
        self.call(
            CallKind::TransferLeader,
            RPCTypes::TransferLeader,
            body,
            timeout,
            decode_transfer_result,
        )
        .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let timeout = option.hard_ttl();
        // Pin the log after the snapshot. Otherwise the peer could need another snapshot as soon as it has
        // this one.
        let last = snapshot.meta.last_log_id.map(|last| last.index);
        let _pin = last.map(|last| self.pins.pin_after(last));
        let header = encode_header(&SnapshotHeader {
            vote,
            meta: snapshot.meta,
        });
        // Hold the snapshot until the peer has it: a node does not count as purged of data that is in flight
        // to another.
        let in_flight = snapshot.snapshot.clone();
        let chunks = snapshot_chunks(snapshot.snapshot, self.snapshot_chunk_bytes, self.blocking);
        let is_corrupt = Arc::new(AtomicBool::new(false));
        let found = Arc::clone(&is_corrupt);
        let note = move |error: &io::Error| {
            found.store(error.kind() == io::ErrorKind::InvalidData, Ordering::Relaxed)
        };
        let chunks = chunks.inspect_err(note).boxed();
        let is_move = !self.group.is_control() && !self.followers.is_voter(self.target.id);
        let chunks = if is_move {
            paced(chunks, LEARNER_BYTES_PER_S)
        } else {
            chunks
        };
        let (chunks, idle) = with_idle_timeout(chunks, timeout);
        let sent = self
            .transport
            .send_snapshot(self.target.clone(), self.group, header, chunks, timeout);
        let answer = tokio::select! {
            biased;
            closed = cancel => Err(closed),
            answer = sent => Ok(answer),
            () = idle => Ok(Err(TransportError::Timeout)),
        };
        drop(in_flight);
        if is_corrupt.load(Ordering::Relaxed) {
            // Every later snapshot would have the same table file, so another node must lead.
            let cause = io::Error::other("a file of the snapshot does not match its hash");
            return Err(StorageError::read_snapshot(None, ErrorSource::from_error(&cause)).into());
        }
        let answer = answer
            .map_err(StreamingError::Closed)?
            .map_err(|error| self.rpc_error(error, RPCTypes::InstallSnapshot, timeout))?;
        let peer_vote = decode_snapshot_result(&answer)
            .map_err(|error| StreamingError::Network(NetworkError::new(&error)))?;
        if peer_vote > vote && self.names_this_node(&peer_vote) {
            let error = self.rpc_error(TransportError::Unreachable, RPCTypes::InstallSnapshot, timeout);
            return Err(error.into());
        }
        if let Some(last) = last {
            self.pins.received(self.target.id, last);
        }
        Ok(SnapshotResponse::new(match peer_vote > vote {
            true => self.adoptable(peer_vote),
            false => peer_vote,
        }))
    }
}
