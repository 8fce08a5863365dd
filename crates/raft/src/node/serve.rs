//! Other nodes' messages.

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::stream::{self, BoxStream, Stream, StreamExt};
use openraft::errors::RaftError;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::oneshot;

use super::RaftNode;
use crate::codec::{
    decode_append, decode_header, decode_stored_vote, decode_transfer, decode_vote_request,
    encode_append_result, encode_log_id, encode_snapshot_result, encode_transfer_result,
    encode_vote_response,
};
use crate::group::RoundError;
use crate::state::machine::GroupRaft;
use crate::state::receive;
use crate::types::{TypeConfig, Vote};
use crate::{CallKind, GroupHandle, ReadError, ServeError};

/// A stream of answers.
type Answers = BoxStream<'static, Result<Bytes, ServeError>>;

/// Who says something, and to whom.
#[derive(Clone, Copy)]
struct Speaker {
    from: NodeId,
    to: NodeId,
    group: GroupId,
}

impl Speaker {
    fn new(from: NodeId, handle: &GroupHandle) -> Self {
        Self {
            from,
            to: handle.node_id(),
            group: handle.id(),
        }
    }

    /// Refuses a vote that names another node than the one that speaks. Candidates and leaders speak for themselves, and to others alone;
    /// openraft believes a vote whomever it names, the node that hears it included.
    fn may_say(self, vote: &Vote) -> Result<(), ServeError> {
        let named = NodeId(vote.leader_id.node_id);
        if named == self.from && named != self.to {
            return Ok(());
        }
        tracing::error!(
            group = %self.group,
            node = %self.from,
            %named,
            "a node speaks as another one, or as this one: somebody else may have its certificate and the key of that"
        );
        Err(ServeError::Impersonation)
    }

    /// Reads a request to append, if it is the speaker's.
    fn append(self, body: &Bytes) -> Result<AppendEntriesRequest<TypeConfig>, ServeError> {
        let request = decode_append(body)?;
        self.may_say(&request.vote)?;
        Ok(request)
    }
}

impl RaftNode {
    fn serving(&self, group: GroupId) -> Result<GroupHandle, ServeError> {
        self.group(group).ok_or(ServeError::UnknownGroup)
    }

    /// Answers one call of a peer. `from` is the node that sent it, as its certificate says.
    pub async fn handle_call(
        &self,
        from: NodeId,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
    ) -> Result<Bytes, ServeError> {
        let handle = self.serving(group)?;
        let (raft, speaker) = (&handle.inner.raft, Speaker::new(from, &handle));
        match kind {
            CallKind::Vote => {
                let request = decode_vote_request(&body)?;
                speaker.may_say(&request.vote)?;
                let response = raft.vote(request).await;
                Ok(encode_vote_response(&response.map_err(stopped)?))
            }
            CallKind::PreVote => {
                let request = decode_vote_request(&body)?;
                speaker.may_say(&request.vote)?;
                let response = raft.pre_vote(request).await;
                Ok(encode_vote_response(&response.map_err(stopped)?))
            }
            CallKind::Heartbeat => {
                let request = speaker.append(&body)?;
                handle.inner.heard.note();
                heartbeat(raft, request).await
            }
            CallKind::TransferLeader => {
                let request = decode_transfer(&body)?;
                speaker.may_say(request.from_leader())?;
                let result = raft.handle_transfer_leader(request).await;
                Ok(encode_transfer_result(&result.map_err(|_| ServeError::Stopped)?))
            }
            CallKind::ReadPosition => {
                // Earlier releases send no vote.
                let vote = (!body.is_empty()).then(|| decode_stored_vote(&body));
                match handle.position_for(from, vote.transpose()?).await {
                    Ok(id) => Ok(encode_log_id(&id)),
                    Err(RoundError::NoLeader) => Err(ReadError::Timeout.into()),
                    Err(RoundError::Overloaded) => Err(ReadError::Overloaded.into()),
                    Err(RoundError::Stopped) => Err(ServeError::Stopped),
                }
            }
        }
    }

    /// Answers a stream of append requests of the node `from`, in their order. It ends with the requests or with an error.
    pub fn handle_append_stream(
        &self,
        from: NodeId,
        group: GroupId,
        requests: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Answers, ServeError> {
        let handle = self.serving(group)?;
        // Not the group: a stream that a peer keeps open must not keep that.
        let (raft, heard) = (handle.inner.raft.clone(), handle.inner.heard.clone());
        let speaker = Speaker::new(from, &handle);
        let (refusal, mut refused) = oneshot::channel();
        let requests = requests.map(move |bytes| speaker.append(&bytes));
        let taken = requests.scan(Some(refusal), move |refusal, request| {
            let request = request.inspect(|_| heard.note());
            // Nothing after a request that is refused can be trusted to be where it belongs.
            let request = request.map_err(|error| refusal.take().map(|refusal| refusal.send(error)));
            std::future::ready(request.ok())
        });
        let answers = raft.stream_append(taken).map(|result| match result {
            Ok(result) => Ok(encode_append_result(&result)),
            Err(_) => Err(ServeError::Stopped),
        });
        // If there is one, it was sent before the answers end.
        let last = stream::once(async move { refused.try_recv().ok().map(Err) });
        Ok(answers.chain(last.filter_map(std::future::ready)).boxed())
    }

    /// Takes a snapshot from the node `from`: its header, then its chunks. It is verified before openraft hears of it.
    pub async fn handle_snapshot(
        &self,
        from: NodeId,
        group: GroupId,
        header: Bytes,
        chunks: impl Stream<Item = Result<Bytes, std::io::Error>> + Send + Unpin + 'static,
    ) -> Result<Bytes, ServeError> {
        let handle = self.serving(group)?;
        let header = decode_header(&header)?;
        Speaker::new(from, &handle).may_say(&header.vote)?;
        let snapshot = receive(&handle.inner.snapshots, &header.meta, chunks).await?;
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

/// Answers what a stream of this one request would: openraft's answer to a single one does not say how far the log matches.
async fn heartbeat(raft: &GroupRaft, request: AppendEntriesRequest<TypeConfig>) -> Result<Bytes, ServeError> {
    let previous = request.prev_log_id;
    let last = request.entries.last().map(|entry| entry.log_id).or(previous);
    let response = raft.append_entries(request).await.map_err(stopped)?;
    Ok(encode_append_result(&response.into_stream_result(previous, last)))
}

fn stopped(_: RaftError<TypeConfig>) -> ServeError {
    ServeError::Stopped
}

#[cfg(test)]
#[path = "serve_test.rs"]
mod tests;
