//! The peer gRPC service. Raft messages go to the groups, and all other requests to the [`PeerHandler`].

use std::sync::Arc;

use bytes::Bytes;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_cluster::peer::handler::PeerHandler;
use eunoe_cluster::peer::inbound::RaftInbound;
use eunoe_cluster::peer::outcome::{
    ChangeOutcome, OrderedCommands, ProposeOutcome, RefusedGrant, RootMaterial, RootPart,
};
use eunoe_cluster::telemetry::attribute::Attribute;
use eunoe_cluster::telemetry::trace::{self, Stage};
use eunoe_crypto::{DeferredShare, HandOver, possession};
use eunoe_proto::peer as proto;
use eunoe_proto::peer::peer_service_server::{PeerService, PeerServiceServer};
use eunoe_proto::peer::propose_response::Outcome;
use eunoe_proto::peer::{
    ChangeGroupRequest, ChangeGroupResponse, DescribeReplicasRequest, DescribeReplicasResponse, DrainRequest,
    DrainResponse, EchoRequest, EchoResponse, FindCandidatesRequest, FindCandidatesResponse, FollowRequest,
    FollowResponse, InstallRootRequest, InstallRootResponse, JudgeNodeRequest, JudgeNodeResponse,
    MeasureUsageRequest, MeasureUsageResponse, OpenHandOverRequest, OpenHandOverResponse, PingRequest,
    PingResponse, PossessRequest, PossessResponse, ProposeRequest, ProposeResponse, QueryRequest,
    QueryResponse, RaftAppendRequest, RaftAppendResponse, RaftCallRequest, RaftCallResponse,
    RaftSnapshotRequest, RaftSnapshotResponse, RelayTypingRequest, RelayTypingResponse, ReleaseRootRequest,
    ReleaseRootResponse, RenewLeaseRequest, RenewLeaseResponse, RetireRequest, RetireResponse,
    UploadPartRequest, UploadPartResponse,
};
use eunoe_raft::CallKind;
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use eunoe_vault::Slot;
use futures::future::{BoxFuture, ready};
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};

use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Response, Status, Streaming};

use super::authorise::{AdmittedOnly, authenticated, authorise_group, identity, recovery_holder, suspended};
use super::changes::read_change;
use super::replica::{serve_changes, serve_group};
use super::share_transfers::{PendingTransfers, decrypted};
use super::snapshot::chunks;
use super::{PEER_MESSAGE_BYTES_MAX, ping, status};

/// Maximum number of rows in a proof-of-possession request.
const POSSESSION_ROWS_MAX: usize = 64;

/// The peer service of a node.
pub struct PeerServer<R, H> {
    own: NodeId,
    raft: Arc<R>,
    handler: Arc<H>,
    directory: PeerDirectory,
    transfers: PendingTransfers,
}

/// [`PeerServer`] wrapped for serving with tonic.
pub(super) type PeerGrpc<R, H> = InterceptedService<PeerServiceServer<PeerServer<R, H>>, AdmittedOnly>;

impl<R: RaftInbound, H: PeerHandler> PeerServer<R, H> {
    /// Creates the service of node `own`, for a listener whose connections carry a [`PeerIdentity`].
    pub fn new(own: NodeId, raft: R, handler: Arc<H>, directory: PeerDirectory) -> PeerGrpc<R, H> {
        let admitted = AdmittedOnly(directory.clone());
        let service = PeerServiceServer::new(Self {
            own,
            raft: Arc::new(raft),
            handler,
            directory,
            transfers: PendingTransfers::default(),
        })
        .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
        InterceptedService::new(service, admitted)
    }
}

impl<R, H> PeerServer<R, H> {
    /// Returns the caller's identity unless it is a recovery holder, which leads no group and serves no
    /// operator.
    fn full_node<T>(&self, request: &Request<T>) -> Result<PeerIdentity, Status> {
        let peer = identity(request)?;
        match self.directory.is_recovery_holder(peer.node) {
            true => Err(recovery_holder()),
            false => Ok(peer),
        }
    }

    /// Returns the caller's id if it may request changes on this node. A suspended node may request them only
    /// from itself.
    fn authorise_change<T>(&self, request: &Request<T>) -> Result<NodeId, Status> {
        let node = self.full_node(request)?.node;
        let is_suspended = self.directory.get(node).is_some_and(|entry| entry.suspended);
        if is_suspended && node != self.own {
            return Err(suspended());
        }
        Ok(node)
    }
}

/// The methods of the plain calls, with the signature that `async_trait` would give them.
macro_rules! plain_methods {
    ($($(#[$doc:meta])* $call:ident($request:ident) -> $response:ident, else $refusal:literal;)*) => {$(
        fn $call<'this: 'call, 'call>(
            &'this self,
            request: Request<proto::$request>,
        ) -> BoxFuture<'call, Result<Response<proto::$response>, Status>>
        where
            Self: 'call,
        {
            Box::pin(async move {
                let from = identity(&request)?.node;
                let response = self.handler.$call(from, request.into_inner()).await;
                response.map(Response::new).ok_or_else(|| Status::aborted($refusal))
            })
        }
    )*};
}

#[tonic::async_trait]
impl<R: RaftInbound, H: PeerHandler> PeerService for PeerServer<R, H> {
    eunoe_cluster::plain_peer_calls!(plain_methods);

    async fn raft_call(
        &self,
        request: Request<RaftCallRequest>,
    ) -> Result<Response<RaftCallResponse>, Status> {
        let peer = identity(&request)?;
        let RaftCallRequest { group, kind, body } = request.into_inner();
        let group = GroupId(group);
        authorise_group(&self.directory, &peer, group)?;
        let kind = u8::try_from(kind).ok().and_then(CallKind::from_number);
        let kind = kind.ok_or_else(|| Status::invalid_argument("unknown kind of call"))?;
        if kind.needs_voter() && self.directory.is_recovery_holder(peer.node) {
            return Err(recovery_holder());
        }
        let answer = self.raft.call(peer.node, group, kind, body).await;
        let body = answer.map_err(|error| status::of_raft(&error))?;
        Ok(Response::new(RaftCallResponse { body }))
    }

    type RaftAppendStream = BoxStream<'static, Result<RaftAppendResponse, Status>>;

    /// Responds immediately, so that the peer knows that it is connected. The group id arrives with the first
    /// request, whenever that is sent.
    async fn raft_append(
        &self,
        request: Request<Streaming<RaftAppendRequest>>,
    ) -> Result<Response<Self::RaftAppendStream>, Status> {
        let peer = self.full_node(&request)?;
        let mut requests = request.into_inner();
        let raft = Arc::clone(&self.raft);
        let directory = self.directory.clone();
        let answers = async move {
            let Some(first) = requests.message().await? else {
                return Ok(stream::empty().boxed());
            };
            let group = GroupId(first.group);
            authorise_group(&directory, &peer, group)?;
            let refused = directory.until_rejected(peer, group);
            // An error that breaks the request stream also breaks the response stream, so ending the stream
            // is enough here.
            let others = requests
                .map_ok(|request| request.body)
                .take_while(|body| ready(body.is_ok()));
            let bodies = stream::once(ready(first.body)).chain(others.filter_map(|body| ready(body.ok())));
            let answers = raft.append(peer.node, group, bodies.take_until(refused).boxed());
            let answers = answers.map_err(|error| status::of_raft(&error))?;
            Ok::<_, Status>(answers.map_err(|error| status::of_raft(&error)).boxed())
        };
        let answers = stream::once(answers)
            .try_flatten()
            .map_ok(|body| RaftAppendResponse { body });
        Ok(Response::new(answers.boxed()))
    }

    async fn raft_snapshot(
        &self,
        request: Request<Streaming<RaftSnapshotRequest>>,
    ) -> Result<Response<RaftSnapshotResponse>, Status> {
        let peer = self.full_node(&request)?;
        let mut pieces = request.into_inner();
        let Some(first) = pieces.message().await? else {
            return Err(Status::invalid_argument("a snapshot must start with its header"));
        };
        let group = GroupId(first.group);
        authorise_group(&self.directory, &peer, group)?;
        let chunks = chunks(pieces, self.directory.until_rejected(peer, group));
        let answer = self.raft.snapshot(peer.node, group, first.body, chunks).await;
        let body = answer.map_err(|error| status::of_raft(&error))?;
        Ok(Response::new(RaftSnapshotResponse { body }))
    }

    async fn propose(&self, request: Request<ProposeRequest>) -> Result<Response<ProposeResponse>, Status> {
        let peer = identity(&request)?;
        let parent = trace::remote(request.metadata());
        let ProposeRequest { group, command } = request.into_inner();
        let from = peer.node;
        let group = GroupId(group);
        authorise_group(&self.directory, &peer, group)?;
        let proposed = self.handler.propose(from, group, command);
        let labels = [Attribute::Group(group)];
        let outcome = match trace::under(parent, Stage::ProposeForwarded, &labels, proposed).await {
            ProposeOutcome::Reply(reply) => Outcome::Reply(reply),
            ProposeOutcome::NotLeader(leader) => Outcome::NotLeader(leader.unwrap_or_default().0),
            ProposeOutcome::Unreachable => Outcome::NotLeader(0),
            ProposeOutcome::Overloaded => Outcome::Overloaded(true),
            ProposeOutcome::Unknown => Outcome::Unknown(true),
        };
        Ok(Response::new(ProposeResponse {
            outcome: Some(outcome),
        }))
    }

    async fn propose_in_order(
        &self,
        request: Request<proto::ProposeInOrderRequest>,
    ) -> Result<Response<proto::ProposeInOrderResponse>, Status> {
        let peer = identity(&request)?;
        let parent = trace::remote(request.metadata());
        let request = request.into_inner();
        let commands = OrderedCommands {
            group: GroupId(request.group),
            data: request.data_command,
            control: request.control_command,
        };
        authorise_group(&self.directory, &peer, commands.group)?;
        authorise_group(&self.directory, &peer, GroupId::CONTROL)?;
        let labels = [Attribute::Group(commands.group)];
        let proposed = self.handler.propose_in_order(peer.node, commands);
        let replies = trace::under(parent, Stage::ProposeForwarded, &labels, proposed).await;
        let response = replies.map(|replies| proto::ProposeInOrderResponse {
            data_reply: Some(replies.data),
            control_reply: replies.control,
        });
        Ok(Response::new(response.unwrap_or_default()))
    }

    async fn query(&self, request: Request<QueryRequest>) -> Result<Response<QueryResponse>, Status> {
        let group = request.get_ref().group;
        serve_group(
            &self.directory,
            group,
            request,
            "this node cannot answer the query",
            |_, it| self.handler.query(it),
        )
        .await
    }

    async fn describe_replicas(
        &self,
        _request: Request<DescribeReplicasRequest>,
    ) -> Result<Response<DescribeReplicasResponse>, Status> {
        Ok(Response::new(self.handler.describe_replicas().await))
    }

    async fn measure_usage(
        &self,
        request: Request<MeasureUsageRequest>,
    ) -> Result<Response<MeasureUsageResponse>, Status> {
        let group = request.get_ref().group;
        serve_group(
            &self.directory,
            group,
            request,
            "this node cannot measure the group",
            |_, it| self.handler.measure_usage(it),
        )
        .await
    }

    async fn find_candidates(
        &self,
        request: Request<FindCandidatesRequest>,
    ) -> Result<Response<FindCandidatesResponse>, Status> {
        let group = request.get_ref().group;
        serve_group(
            &self.directory,
            group,
            request,
            "this node cannot search the group",
            |_, it| self.handler.find_candidates(it),
        )
        .await
    }

    async fn upload_part(
        &self,
        request: Request<UploadPartRequest>,
    ) -> Result<Response<UploadPartResponse>, Status> {
        let group = request.get_ref().group;
        serve_group(
            &self.directory,
            group,
            request,
            "the upload failed",
            |from, it| self.handler.upload_part(from, it),
        )
        .await
    }

    type FollowStream = BoxStream<'static, Result<FollowResponse, Status>>;

    async fn follow(
        &self,
        request: Request<Streaming<FollowRequest>>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        let peer = self.full_node(&request)?;
        let handler = Arc::clone(&self.handler);
        Ok(Response::new(serve_changes(
            handler,
            self.directory.clone(),
            peer,
            request.into_inner(),
        )))
    }

    async fn change_group(
        &self,
        request: Request<ChangeGroupRequest>,
    ) -> Result<Response<ChangeGroupResponse>, Status> {
        let from = self.authorise_change(&request)?;
        let ChangeGroupRequest {
            group,
            change,
            allow_no_spare,
        } = request.into_inner();
        let change = change.and_then(|change| read_change(change, allow_no_spare));
        let change = change.ok_or_else(|| Status::invalid_argument("the change is missing or invalid"))?;
        let (not_leader, refused) = match self.handler.change_group(from, GroupId(group), change).await {
            ChangeOutcome::Done => (0, 0),
            ChangeOutcome::NotLeader(Some(leader)) if leader.0 != 0 => (leader.0, 0),
            ChangeOutcome::Refused(refusal) => (0, status::of_refusal(refusal)),
            ChangeOutcome::NotLeader(_) | ChangeOutcome::Unreachable => {
                return Err(Status::aborted("this node does not lead the group"));
            }
            ChangeOutcome::Unknown => return Err(Status::unknown("the outcome of the change is unknown")),
        };
        Ok(Response::new(ChangeGroupResponse { not_leader, refused }))
    }

    async fn release_root(
        &self,
        request: Request<ReleaseRootRequest>,
    ) -> Result<Response<ReleaseRootResponse>, Status> {
        let from = identity(&request)?.node;
        let ReleaseRootRequest {
            epoch,
            attempt,
            boot_id,
            public_key,
            whole,
            signature,
            deferred_share,
        } = request.into_inner();
        let public = public_key[..].try_into();
        let public = public.map_err(|_| Status::invalid_argument("a public key must be 32 bytes"))?;
        let slot = Slot { epoch, attempt };
        let part = match (whole, &deferred_share[..]) {
            (true, _) => RootPart::Whole,
            (false, []) => RootPart::Share,
            (false, share) => RootPart::Deferred(DeferredShare::from_bytes(share)),
        };
        let boot = self::boot_id(&boot_id)?;
        if !self.handler.are_signed(from, &public_key, &signature) {
            return Err(status::of_grant(RefusedGrant::NotAdmitted));
        }
        let released = self.handler.release_root(from, part, slot, boot).await;
        let part = HandOver::seal_to(public, &released.map_err(status::of_grant)?);
        let part = part.map_err(|_| Status::invalid_argument("cannot encrypt to this public key"))?;
        Ok(Response::new(ReleaseRootResponse { part: part.into() }))
    }

    async fn open_hand_over(
        &self,
        request: Request<OpenHandOverRequest>,
    ) -> Result<Response<OpenHandOverResponse>, Status> {
        let from = identity(&request)?.node;
        let failed = |_| Status::internal("the entropy source failed");
        let keys = (
            HandOver::generate().map_err(failed)?,
            HandOver::generate().map_err(failed)?,
        );
        let copy = |key: &HandOver| Bytes::copy_from_slice(&key.public());
        let signed = [keys.0.public(), keys.1.public()].concat();
        let response = OpenHandOverResponse {
            root_key: copy(&keys.0),
            share_key: copy(&keys.1),
            signature: Bytes::copy_from_slice(&self.handler.sign_keys(from, &signed)),
        };
        self.transfers.open(from, keys);
        Ok(Response::new(response))
    }

    async fn install_root(
        &self,
        request: Request<InstallRootRequest>,
    ) -> Result<Response<InstallRootResponse>, Status> {
        let from = identity(&request)?.node;
        let InstallRootRequest {
            epoch,
            attempt,
            root,
            share,
        } = request.into_inner();
        let keys = self.transfers.take(from);
        let (for_root, for_share) = keys.ok_or_else(|| Status::aborted("no share transfer is open"))?;
        let material = RootMaterial {
            slot: Slot { epoch, attempt },
            root: decrypted(for_root, &root)?,
            share: decrypted(for_share, &share)?,
        };
        let installed = self.handler.install_root(from, material).await;
        installed.map_err(status::of_grant)?;
        Ok(Response::new(InstallRootResponse {}))
    }

    async fn renew_lease(
        &self,
        request: Request<RenewLeaseRequest>,
    ) -> Result<Response<RenewLeaseResponse>, Status> {
        let from = identity(&request)?.node;
        let lease = self.handler.renew_lease(from).await.map_err(status::of_grant)?;
        Ok(Response::new(RenewLeaseResponse {
            ttl_ms: lease.ttl_ms,
            control_index: lease.control_index,
        }))
    }

    async fn relay_typing(
        &self,
        request: Request<RelayTypingRequest>,
    ) -> Result<Response<RelayTypingResponse>, Status> {
        let RelayTypingRequest {
            conversation_id,
            participant,
            active,
        } = request.into_inner();
        let conversation = ConversationId::try_from(&conversation_id[..])
            .map_err(|_| Status::invalid_argument("a conversation id must be 16 bytes"))?;
        self.handler.relay_typing(conversation, participant, active).await;
        Ok(Response::new(RelayTypingResponse {}))
    }

    async fn drain(&self, request: Request<DrainRequest>) -> Result<Response<DrainResponse>, Status> {
        self.authorise_change(&request)?;
        let leader_of = self
            .handler
            .drain()
            .await
            .into_iter()
            .map(|group| group.0)
            .collect();
        Ok(Response::new(DrainResponse { leader_of }))
    }

    async fn judge_node(
        &self,
        request: Request<JudgeNodeRequest>,
    ) -> Result<Response<JudgeNodeResponse>, Status> {
        self.authorise_change(&request)?;
        let JudgeNodeRequest { certificate } = request.into_inner();
        let refused = status::of_approval(self.handler.approve_node(&certificate).await);
        Ok(Response::new(JudgeNodeResponse { refused }))
    }

    async fn retire(&self, request: Request<RetireRequest>) -> Result<Response<RetireResponse>, Status> {
        if self.handler.retire(self.authorise_change(&request)?).await {
            Ok(Response::new(RetireResponse {}))
        } else {
            Err(Status::aborted(
                "the log does not record that the node holds no root",
            ))
        }
    }

    async fn echo(&self, request: Request<EchoRequest>) -> Result<Response<EchoResponse>, Status> {
        identity(&request)?;
        let EchoRequest { nonce } = request.into_inner();
        Ok(Response::new(EchoResponse { nonce }))
    }

    async fn possess(&self, request: Request<PossessRequest>) -> Result<Response<PossessResponse>, Status> {
        let binding = authenticated(&request)?.binding.clone();
        let binding = binding.ok_or_else(|| Status::unauthenticated("the connection has no TLS"))?;
        let PossessRequest { nonce, rows } = request.into_inner();
        let nonce = nonce[..].try_into();
        let nonce = nonce.map_err(|_| Status::invalid_argument("a nonce must be 32 bytes"))?;
        if rows.len() > POSSESSION_ROWS_MAX {
            return Err(Status::invalid_argument("too many rows requested"));
        }
        let values = self.handler.read_rows(&rows).await;
        let values =
            values.ok_or_else(|| Status::failed_precondition("the node does not have all of these rows"))?;
        let mac = possession(binding.secret(), nonce, &values);
        Ok(Response::new(PossessResponse {
            mac: Bytes::copy_from_slice(&mac),
        }))
    }

    async fn ping(&self, request: Request<PingRequest>) -> Result<Response<PingResponse>, Status> {
        let state = self.handler.state(identity(&request)?.node);
        Ok(Response::new(ping::response(self.own, &state)))
    }
}

pub(super) fn boot_id(bytes: &[u8]) -> Result<BootId, Status> {
    BootId::try_from(bytes).map_err(|_| Status::invalid_argument("a boot id must be 16 bytes"))
}
