//! Raft messages and other peer calls over the simulated network.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::peer::calls::PeerCalls;
use eunoe_cluster::peer::handler::{PeerHandler as _, TransferSigner};
use eunoe_cluster::peer::outcome::{
    ApprovalRefusal, ChangeOutcome, GrantError, GrantedLease, GroupChange, OrderedCommands, OrderedReplies,
    PeerState, ProposeOutcome, RefusedGrant, RootMaterial, RootPart,
};
use eunoe_cluster::peer::plain::{PlainCalls, PlainHandler as _};
use eunoe_cluster::peer::replica::{Changes, ReplicaCalls, ReplicaHandler as _};
use eunoe_core::Row;
use eunoe_crypto::SecretBytes;
use eunoe_node::node::Node;
use eunoe_proto::peer as proto;
use eunoe_proto::peer::{
    DescribeReplicasResponse, FindCandidatesRequest, FindCandidatesResponse, FollowRequest,
    MeasureUsageRequest, MeasureUsageResponse, QueryRequest, QueryResponse, UploadPartRequest,
    UploadPartResponse,
};
use eunoe_raft::{CallKind, PeerTransport, Target, TransportError, with_idle_timeout};
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use eunoe_vault::Slot;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::time::Instant;

use super::calls::{Route, boxed, call, open, ready, upload};
use super::coverage::Event;
use super::net::{Host, Net, Process};

const INSTALL_TIMEOUT: Duration = Duration::from_secs(10);
const PING_TIMEOUT: Duration = Duration::from_secs(2);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A stream of changes breaks before it has delivered this many responses.
const CHANGES_MAX: usize = 24;

/// The keys that nodes sign to receive root material. They are empty, because the simulation does not encrypt
/// it in transit.
const KEYS: &[u8] = b"";

/// A chunk of a snapshot.
type Chunk = Result<Bytes, io::Error>;

/// The chunks of a snapshot as they arrive. The stream ends without an error only if the sender marked the
/// end, since it may have given up.
fn arriving(pieces: BoxStream<'static, Option<Chunk>>) -> BoxStream<'static, Chunk> {
    let chunks = stream::unfold(Some(pieces), |pieces| async move {
        let mut pieces = pieces?;
        match pieces.next().await {
            Some(Some(chunk)) => Some((chunk, Some(pieces))),
            Some(None) => None,
            None => Some((Err(io::ErrorKind::UnexpectedEof.into()), None)),
        }
    });
    chunks.boxed()
}

/// A node's links to its peers.
#[derive(Clone)]
pub(super) struct Links {
    net: Net,
    own: NodeId,
}

impl Links {
    /// Creates the links of `own`.
    pub(super) fn new(net: Net, own: NodeId) -> Self {
        Self { net, own }
    }

    fn route(&self, to: NodeId) -> Route {
        Route {
            from: Host(self.own.0),
            to: Host(to.0),
        }
    }

    /// Calls the node in the process on `to`. Returns `none` if the process has no node.
    async fn call_node<T, F>(
        &self,
        to: NodeId,
        timeout: Duration,
        none: T,
        serve: F,
    ) -> Result<T, TransportError>
    where
        T: Send + 'static,
        F: FnOnce(Node) -> BoxFuture<'static, T> + Send + 'static,
    {
        let serve = move |process: &Process| match process.core.clone() {
            Some(core) => serve(core),
            None => ready(none),
        };
        call(&self.net, self.route(to), timeout, serve).await
    }
}

impl PeerTransport for Links {
    fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let links = self.clone();
        let from = self.own;
        boxed(async move {
            let serve = move |core: Node| {
                boxed(async move {
                    let answer = core.raft().handle_call(from, group, kind, body).await;
                    answer.map_err(|_| TransportError::Refused)
                })
            };
            links
                .call_node(to.id, timeout, Err(TransportError::Refused), serve)
                .await?
        })
    }

    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        connect_timeout: Duration,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Result<Bytes, TransportError>>, TransportError>> {
        let net = self.net.clone();
        let route = self.route(to.id);
        let from = self.own;
        let serve = move |process: &Process, requests: BoxStream<'static, Bytes>| {
            let core = process.core.clone();
            let answers = core.and_then(|core| core.raft().handle_append_stream(from, group, requests).ok());
            let answers = answers.map(|answers| {
                answers
                    .map(|answer| answer.map_err(|_| TransportError::Refused))
                    .boxed()
            });
            ready(answers.ok_or(TransportError::Refused))
        };
        boxed(async move {
            let answers = open(&net, route, connect_timeout, requests, serve).await??;
            Ok(answers.map(|answer| answer?).boxed())
        })
    }

    fn send_snapshot(
        &self,
        to: Target,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, Chunk>,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let net = self.net.clone();
        let route = self.route(to.id);
        let from = self.own;
        let serve = move |process: &Process, pieces: BoxStream<'static, Option<Chunk>>| {
            let core = process.core.clone();
            boxed(async move {
                let core = core.ok_or(TransportError::Refused)?;
                let chunks = arriving(pieces);
                let installed = core.raft().handle_snapshot(from, group, header, chunks).await;
                installed.map_err(|_| TransportError::Refused)
            })
        };
        boxed(async move {
            // As between real nodes, only a lack of progress counts as a timeout.
            let (chunks, stalled) = with_idle_timeout(chunks, timeout);
            let pieces = chunks.map(Some).chain(stream::iter([None])).boxed();
            let answer = tokio::select! {
                biased;
                answer = upload(&net, route, pieces, serve) => answer?,
                () = stalled => return Err(TransportError::Timeout),
            };
            if answer.is_ok() {
                net.count(Event::SnapshotSent);
            }
            answer
        })
    }
}

#[async_trait::async_trait]
impl ReplicaCalls for Links {
    async fn describe_replicas(&self, to: NodeId) -> Result<DescribeReplicasResponse, TransportError> {
        let serve = move |core: Node| boxed(async move { Some(core.handler().describe_replicas().await) });
        self.call_node(to, Duration::from_secs(1), None, serve)
            .await?
            .ok_or(TransportError::Refused)
    }

    async fn find_candidates(
        &self,
        to: NodeId,
        request: FindCandidatesRequest,
        timeout: Duration,
    ) -> Result<FindCandidatesResponse, TransportError> {
        let serve = move |core: Node| {
            let request = request.clone();
            boxed(async move { core.handler().find_candidates(request).await })
        };
        self.call_node(to, timeout, None, serve)
            .await?
            .ok_or(TransportError::Refused)
    }

    async fn measure_usage(
        &self,
        to: NodeId,
        request: MeasureUsageRequest,
    ) -> Result<MeasureUsageResponse, TransportError> {
        let serve = move |core: Node| {
            let request = request.clone();
            boxed(async move { core.handler().measure_usage(request).await })
        };
        self.call_node(to, Duration::from_secs(5), None, serve)
            .await?
            .ok_or(TransportError::Refused)
    }

    /// A simulated node has no backup destination.
    async fn upload_part(
        &self,
        _: NodeId,
        _: UploadPartRequest,
        _: Duration,
    ) -> Result<UploadPartResponse, TransportError> {
        Err(TransportError::Refused)
    }

    async fn query(
        &self,
        to: NodeId,
        request: QueryRequest,
        timeout: Duration,
    ) -> Result<QueryResponse, TransportError> {
        let serve = move |core: Node| boxed(async move { core.handler().query(request).await });
        let response = self.call_node(to, timeout, None, serve).await?;
        response.ok_or(TransportError::Refused)
    }

    /// Every stream breaks, and loses the changes in transit.
    async fn follow(
        &self,
        to: NodeId,
        group: GroupId,
        requests: BoxStream<'static, FollowRequest>,
        timeout: Duration,
    ) -> Result<Changes, TransportError> {
        let serve = move |process: &Process, requests| {
            let changes = process
                .core
                .as_ref()
                .map(|core| core.handler().follow(group, requests));
            ready(changes.ok_or(TransportError::Refused))
        };
        let changes = open(&self.net, self.route(to), timeout, requests, serve).await??;
        let broken = stream::iter([Err(TransportError::Broken)]);
        Ok(changes
            .take(self.net.random_below(CHANGES_MAX))
            .chain(broken)
            .boxed())
    }
}

macro_rules! plain_calls {
    ($($(#[$doc:meta])* $call:ident($request:ident) -> $response:ident, else $refusal:literal;)*) => {
        #[async_trait::async_trait]
        impl PlainCalls for Links {$(
            async fn $call(
                &self,
                to: NodeId,
                request: proto::$request,
                timeout: Duration,
            ) -> Result<proto::$response, TransportError> {
                let from = self.own;
                let serve = move |core: Node| boxed(async move { core.handler().$call(from, request).await });
                let response = self.call_node(to, timeout, None, serve).await?;
                response.ok_or(TransportError::Refused)
            }
        )*}
    };
}

eunoe_cluster::plain_peer_calls!(plain_calls);

#[async_trait::async_trait]
impl PeerCalls for Links {
    async fn propose(
        &self,
        to: NodeId,
        group: GroupId,
        command: Bytes,
        deadline: Duration,
    ) -> ProposeOutcome {
        let from = self.own;
        let serve =
            move |core: Node| boxed(async move { core.handler().propose(from, group, command).await });
        match self
            .call_node(to, deadline, ProposeOutcome::NotLeader(None), serve)
            .await
        {
            Ok(outcome) => outcome,
            Err(TransportError::Unreachable) => ProposeOutcome::Unreachable,
            Err(_) => ProposeOutcome::Unknown,
        }
    }

    async fn propose_in_order(
        &self,
        to: NodeId,
        commands: OrderedCommands,
        deadline: Duration,
    ) -> Option<OrderedReplies> {
        let from = self.own;
        let serve =
            move |core: Node| boxed(async move { core.handler().propose_in_order(from, commands).await });
        self.call_node(to, deadline, None, serve).await.ok()?
    }

    async fn change_group(
        &self,
        to: NodeId,
        group: GroupId,
        change: GroupChange,
        deadline: Duration,
    ) -> ChangeOutcome {
        let from = self.own;
        let serve =
            move |core: Node| boxed(async move { core.handler().change_group(from, group, change).await });
        match self
            .call_node(to, deadline, ChangeOutcome::NotLeader(None), serve)
            .await
        {
            Ok(outcome) => outcome,
            Err(TransportError::Unreachable) => ChangeOutcome::Unreachable,
            Err(_) => ChangeOutcome::Unknown,
        }
    }

    async fn release_root(
        &self,
        from: NodeId,
        part: RootPart,
        slot: Slot,
        boot_id: BootId,
        signer: &dyn TransferSigner,
        timeout: Duration,
    ) -> Result<SecretBytes, GrantError> {
        let own = self.own;
        let signature = signer.sign_keys(from, KEYS);
        let serve = move |core: Node| {
            boxed(async move {
                let handler = core.handler();
                if !handler.are_signed(own, KEYS, &signature) {
                    return Err(RefusedGrant::NotAdmitted);
                }
                handler.release_root(own, part, slot, boot_id).await
            })
        };
        Ok(self
            .call_node(from, timeout, Err(RefusedGrant::Sealed), serve)
            .await??)
    }

    async fn install_root(
        &self,
        to: NodeId,
        material: RootMaterial,
        signatures: &dyn TransferSigner,
    ) -> Result<(), TransportError> {
        let from = self.own;
        let sign = move |core: Node| boxed(async move { Some(core.handler().sign_keys(from, KEYS)) });
        let signature = self.call_node(to, INSTALL_TIMEOUT, None, sign).await?;
        let signature = signature.ok_or(TransportError::Refused)?;
        if !signatures.are_signed(to, KEYS, &signature) {
            return Err(TransportError::Refused);
        }
        let serve = move |core: Node| boxed(async move { core.handler().install_root(from, material).await });
        let installed = self
            .call_node(to, INSTALL_TIMEOUT, Err(RefusedGrant::Sealed), serve)
            .await?;
        installed.map_err(|_| TransportError::Refused)
    }

    async fn renew_lease(&self, to: NodeId, timeout: Duration) -> Result<GrantedLease, TransportError> {
        let from = self.own;
        let serve = move |core: Node| boxed(async move { core.handler().renew_lease(from).await });
        let granted = self
            .call_node(to, timeout, Err(RefusedGrant::Sealed), serve)
            .await?;
        granted.map_err(|_| TransportError::Refused)
    }

    async fn relay_typing(
        &self,
        to: NodeId,
        conversation: ConversationId,
        participant: u32,
        active: bool,
    ) -> Result<(), TransportError> {
        let serve = move |core: Node| {
            boxed(async move {
                core.handler()
                    .relay_typing(conversation, participant, active)
                    .await
            })
        };
        self.call_node(to, PING_TIMEOUT, (), serve).await
    }

    async fn ping(&self, to: NodeId) -> Result<PeerState, TransportError> {
        let from = self.own;
        let serve = move |core: Node| boxed(async move { Some(core.handler().state(from)) });
        let state = self.call_node(to, PING_TIMEOUT, None, serve).await?;
        state.ok_or(TransportError::Refused)
    }

    async fn connects(&self, to: NodeId) -> bool {
        // The simulated network has no connections.
        self.ping(to).await.is_ok()
    }

    async fn answers_at(&self, node: NodeId, _address: &str) -> bool {
        // The simulated network routes by id.
        self.ping(node).await.is_ok()
    }

    async fn round_trip(&self, to: NodeId) -> Result<Duration, TransportError> {
        let sent_at = Instant::now();
        let answered = self.call_node(to, PING_TIMEOUT, false, |_| ready(true)).await?;
        answered.then(|| sent_at.elapsed()).ok_or(TransportError::Refused)
    }

    async fn prove_possession(&self, to: NodeId, rows: Vec<Row>) -> Result<Duration, TransportError> {
        let (keys, values): (Vec<Vec<u8>>, Vec<Vec<u8>>) = rows.into_iter().unzip();
        let keys: Vec<Bytes> = keys.into_iter().map(Bytes::from).collect();
        let serve = move |core: Node| boxed(async move { core.handler().read_rows(&keys).await });
        let sent_at = Instant::now();
        let held = self.call_node(to, PING_TIMEOUT, None, serve).await?;
        let is_held = held.is_some_and(|held| held == values);
        is_held.then(|| sent_at.elapsed()).ok_or(TransportError::Refused)
    }

    async fn approve_node(
        &self,
        to: NodeId,
        certificate: &str,
        timeout: Duration,
    ) -> Result<(), ApprovalRefusal> {
        let certificate = certificate.to_owned();
        let serve = move |core: Node| boxed(async move { core.handler().approve_node(&certificate).await });
        let unresponsive = Err(ApprovalRefusal::Unresponsive);
        self.call_node(to, timeout, unresponsive, serve)
            .await
            .unwrap_or(unresponsive)
    }

    async fn retire(&self, to: NodeId) -> Result<(), TransportError> {
        let from = self.own;
        let serve = move |core: Node| boxed(async move { core.handler().retire(from).await });
        let retired = self.call_node(to, DRAIN_TIMEOUT, false, serve).await?;
        retired.then_some(()).ok_or(TransportError::Refused)
    }

    async fn drain(&self, to: NodeId) -> Result<Vec<GroupId>, TransportError> {
        let serve = move |core: Node| boxed(async move { core.handler().drain().await });
        self.call_node(to, DRAIN_TIMEOUT, Vec::new(), serve).await
    }
}
