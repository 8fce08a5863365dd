//! Serves Raft messages from other nodes.

use std::sync::Arc;

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::stream::{self, BoxStream, Stream, StreamExt};
use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use tokio::sync::oneshot;

use super::fork::ForkCheck;
use super::{RaftNode, frames};
use crate::codec::{
    decode_append, decode_header, decode_stored_vote, decode_transfer, decode_vote_request,
    encode_append_result, encode_log_id, encode_snapshot_result, encode_transfer_result,
    encode_vote_response, name_transferring_leader,
};
use crate::group::{LeaderContact, Role, RoundError, Senders, current_vote};
use crate::network::ALL_GROUPS;
use crate::state::receive;
use crate::types::{TypeConfig, Vote};
use crate::{CallKind, GroupHandle, ReadError, ServeError};

/// A stream of responses.
pub(super) type Responses = BoxStream<'static, Result<Bytes, ServeError>>;

/// The authenticated sender of a message, and its recipient.
struct MessageOrigin {
    from: NodeId,
    to: NodeId,
    group: GroupId,
    senders: Arc<Senders>,
}

impl MessageOrigin {
    fn new(from: NodeId, handle: &GroupHandle) -> Self {
        Self {
            from,
            to: handle.node_id(),
            group: handle.id(),
            senders: Arc::clone(&handle.inner.senders),
        }
    }

    /// Rejects a vote that names a node other than the sender, or names the recipient. Candidates and leaders
    /// send only their own votes, and only to other nodes. openraft itself accepts a vote that names any
    /// node, including the recipient.
    fn check_name(&self, vote: &Vote) -> Result<(), ServeError> {
        let named = NodeId(vote.leader_id.node_id);
        if named == self.from && named != self.to {
            return Ok(());
        }
        tracing::error!(
            group = %self.group,
            node = %self.from,
            %named,
            "a node is impersonating another node or this one; its certificate and private key may be \
             compromised"
        );
        Err(ServeError::Impersonation)
    }

    /// Checks that `vote` is the sender's, and that the sender may lead.
    async fn check(&self, vote: Vote) -> Result<(), ServeError> {
        self.check_name(&vote)?;
        self.senders.check(vote, Role::Leader).await
    }

    /// Decodes and checks a request for a vote.
    async fn check_candidate(
        &self,
        body: &[u8],
        handle: &GroupHandle,
    ) -> Result<VoteRequest<TypeConfig>, ServeError> {
        let mut request = decode_vote_request(body)?;
        self.check_name(&request.vote)?;
        let last_log_id = request.last_log_id;
        self.senders
            .check(request.vote, Role::Candidate { last_log_id })
            .await?;
        let own = current_vote(&handle.inner.raft)
            .await
            .ok_or(ServeError::Stopped)?;
        name_transferring_leader(&mut request, own);
        match handle.inner.tombstone.is_after(request.last_log_id) {
            true => Err(ServeError::NotVoter),
            false => Ok(request),
        }
    }
}

/// The requests of an append stream, up to the first one that is rejected. Later ones cannot be trusted to be
/// in sequence.
struct CheckedAppends {
    requests: BoxStream<'static, Bytes>,
    origin: MessageOrigin,
    fork: ForkCheck,
    /// The vote of the last accepted request.
    accepted: Option<Vote>,
    leader_contact: LeaderContact,
    refusal: oneshot::Sender<ServeError>,
}

impl CheckedAppends {
    async fn next_accepted(mut self) -> Option<(AppendEntriesRequest<TypeConfig>, Self)> {
        let body = self.requests.next().await?;
        let checked = self.accept(body).await;
        match checked {
            Ok(request) => Some((request, self)),
            Err(error) => {
                let _unless_dropped = self.refusal.send(error);
                None
            }
        }
    }

    async fn accept(&mut self, body: Bytes) -> Result<AppendEntriesRequest<TypeConfig>, ServeError> {
        let request = decode_append(&body)?;
        // An accepted vote needs no second check: this node either still follows it, or has a higher vote,
        // and then openraft rejects the request.
        if self.accepted != Some(request.vote) || self.origin.senders.excludes(self.origin.from) {
            self.origin.check(request.vote).await?;
            self.accepted = Some(request.vote);
        }
        self.fork.check(&request).await?;
        self.leader_contact.note();
        Ok(request)
    }
}

impl RaftNode {
    fn serving(&self, group: GroupId) -> Result<GroupHandle, ServeError> {
        self.group(group).ok_or(ServeError::UnknownGroup)
    }

    /// Serves a unary call from a peer. `from` is the sender, as identified by its certificate.
    pub async fn handle_call(
        &self,
        from: NodeId,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
    ) -> Result<Bytes, ServeError> {
        let handle = self.serving(group)?;
        let raft = &handle.inner.raft;
        let origin = MessageOrigin::new(from, &handle);
        match kind {
            CallKind::Vote => {
                let request = origin.check_candidate(&body, &handle).await?;
                let response = raft.vote(request).await;
                Ok(encode_vote_response(&response.map_err(stopped)?))
            }
            CallKind::PreVote => {
                let request = origin.check_candidate(&body, &handle).await?;
                let response = raft.pre_vote(request).await;
                Ok(encode_vote_response(&response.map_err(stopped)?))
            }
            CallKind::Heartbeat => {
                let request = decode_append(&body)?;
                origin.check(request.vote).await?;
                ForkCheck::new(self, &handle).check(&request).await?;
                handle.inner.leader_contact.note();
                let result = raft.append_entries(request).await.map_err(stopped)?;
                Ok(encode_append_result(&result))
            }
            CallKind::TransferLeader => {
                let request = decode_transfer(&body)?;
                origin.check(*request.from_leader()).await?;
                let result = raft.handle_transfer_leader(request).await;
                Ok(encode_transfer_result(&result.map_err(|_| ServeError::Stopped)?))
            }
            CallKind::IsVoter => {
                let vote = decode_stored_vote(&body)?;
                Ok(encode_log_id(&handle.inner.senders.confirm(vote).await?))
            }
            CallKind::ReadPosition => match handle.position_for(from, decode_stored_vote(&body)?).await {
                Ok(id) => Ok(encode_log_id(&id)),
                Err(RoundError::NoLeader) => Err(ReadError::Timeout.into()),
                Err(RoundError::Overloaded) => Err(ReadError::Overloaded.into()),
                Err(RoundError::Stopped) => Err(ServeError::Stopped),
            },
        }
    }

    /// Serves a stream of append requests from node `from`, in order. The responses end with the requests or
    /// with an error. One such stream is the link of that node, and carries frames.
    pub fn handle_append_stream(
        &self,
        from: NodeId,
        group: GroupId,
        requests: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Responses, ServeError> {
        match group {
            ALL_GROUPS => Ok(frames::serve(self, from, requests.boxed())),
            _ => self.serve_appends(from, group, requests.boxed()),
        }
    }

    pub(super) fn serve_appends(
        &self,
        from: NodeId,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
    ) -> Result<Responses, ServeError> {
        let handle = self.serving(group)?;
        // Do not capture the group handle: a stream that a peer keeps open must not keep the group alive.
        let raft = handle.inner.raft.clone();
        let (refusal, mut refused) = oneshot::channel();
        let appends = CheckedAppends {
            requests,
            origin: MessageOrigin::new(from, &handle),
            fork: ForkCheck::new(self, &handle),
            accepted: None,
            leader_contact: handle.inner.leader_contact.clone(),
            refusal,
        };
        let accepted = stream::unfold(appends, CheckedAppends::next_accepted);
        let responses = raft.stream_append(accepted).map(|result| match result {
            Ok(result) => Ok(encode_append_result(&result)),
            Err(_) => Err(ServeError::Stopped),
        });
        // A rejection, if any, was sent before the responses end.
        let last = stream::once(async move { refused.try_recv().ok().map(Err) });
        Ok(responses.chain(last.filter_map(std::future::ready)).boxed())
    }

    /// Receives a snapshot from node `from`: its header, then its chunks. It is verified before it is passed
    /// to openraft.
    pub async fn handle_snapshot(
        &self,
        from: NodeId,
        group: GroupId,
        header: Bytes,
        chunks: impl Stream<Item = Result<Bytes, std::io::Error>> + Send + Unpin + 'static,
    ) -> Result<Bytes, ServeError> {
        let handle = self.serving(group)?;
        let header = decode_header(&header)?;
        let origin = MessageOrigin::new(from, &handle);
        origin.check(header.vote).await?;
        let snapshot = receive(&handle.inner.snapshots, &header.meta, chunks).await?;
        // The sender may have been removed during the transfer.
        origin.check(header.vote).await?;
        let snapshot = openraft::Snapshot {
            meta: header.meta,
            snapshot,
        };
        let response = handle
            .inner
            .raft
            .install_full_snapshot(header.vote, snapshot)
            .await;
        Ok(encode_snapshot_result(
            &response.map_err(|_| ServeError::Stopped)?.vote,
        ))
    }
}

fn stopped(_: RaftError<TypeConfig>) -> ServeError {
    ServeError::Stopped
}

#[cfg(test)]
#[path = "serve_test.rs"]
mod tests;
