//! A fixture of two linked nodes: one makes calls, and the other echoes them.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::trust::Trust;
use eunoe_cluster::peer::calls::PeerCalls as _;
use eunoe_cluster::peer::handler::{PeerHandler, TransferSigner};
use eunoe_cluster::peer::inbound::RaftInbound;
use eunoe_cluster::peer::outcome::{
    ApprovalRefusal, ChangeOutcome, ChangeRefusal, ClockReport, GrantedLease, GroupChange, PeerState,
    ProposeOutcome, RefusedGrant, RootMaterial, RootPart,
};
use eunoe_cluster::peer::plain::PlainHandler;
use eunoe_cluster::peer::replica::ReplicaHandler;
use eunoe_core::placement::Policy;
use eunoe_crypto::SecretBytes;
use eunoe_evidence::{Attester, Statement};
use eunoe_proto::peer::{
    AwaitAppliedRequest, AwaitAppliedResponse, ConfirmDepartureRequest, ConfirmDepartureResponse,
    CosignRequest, CosignResponse, DescribeReplicasResponse, FindCandidatesRequest, FindCandidatesResponse,
    FlushLedgerRequest, FlushLedgerResponse, FollowRequest, FollowResponse, MeasureUsageRequest,
    MeasureUsageResponse, QueryRequest, QueryResponse, RelayNoticeRequest, RelayNoticeResponse,
    ReportRollbackRequest, ReportRollbackResponse, UploadPartRequest, UploadPartResponse,
};
use eunoe_raft::{CallKind, Channel, PeerTransport as _, ServeError, Target, TransportError};
use eunoe_server::peer::{GrpcTransport, PeerClient, PeerLinks, PeerServer};
use eunoe_server::serve;
use eunoe_server::tls::{Acceptor, HandshakeLimits};
use eunoe_types::{BootId, ConversationId, GroupId, NodeId, TimeMs};
use eunoe_vault::{Slot, VaultClass};
use futures::channel::mpsc;
use futures::stream::{BoxStream, StreamExt as _};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::support::{Authority, Node};

pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The slot of the only root.
pub(crate) const SLOT: Slot = Slot { epoch: 6, attempt: 2 };

/// Certificates that the server does not approve, with the reasons. It approves all others.
pub(crate) const REFUSED: [(&str, ApprovalRefusal); 6] = [
    ("forbidden site", ApprovalRefusal::SiteNotAllowed),
    ("untrusted authority", ApprovalRefusal::NotTrusted),
    ("already expired", ApprovalRefusal::Expired),
    ("another realm", ApprovalRefusal::OtherRealm),
    ("valid for ten years", ApprovalRefusal::TooLong),
    ("log unavailable", ApprovalRefusal::NotRecorded),
];

/// A completely received snapshot, or the error that interrupted it.
pub(crate) type Received = Result<Vec<u8>, io::ErrorKind>;

/// Echoes Raft messages.
#[derive(Clone, Default)]
pub(crate) struct Echo {
    pub(crate) snapshots: Arc<Mutex<Vec<Received>>>,
}

/// Accepts messages from node 2 in groups below 8, and rejects all others.
fn check_sender(from: NodeId, group: GroupId) -> Result<(), ServeError> {
    match (from, group) {
        (_, GroupId(9)) => Err(ServeError::UnknownGroup),
        (_, GroupId(10)) => Err(ServeError::Malformed(eunoe_types::DecodeError::Range)),
        (NodeId(2), GroupId(id)) if id < 8 => Ok(()),
        _ => Err(ServeError::Impersonation),
    }
}

#[tonic::async_trait]
impl RaftInbound for Echo {
    async fn call(
        &self,
        from: NodeId,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
    ) -> Result<Bytes, ServeError> {
        check_sender(from, group)?;
        Ok([&[kind.number()], &body[..]].concat().into())
    }

    fn append(
        &self,
        from: NodeId,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
    ) -> Result<BoxStream<'static, Result<Bytes, ServeError>>, ServeError> {
        check_sender(from, group)?;
        Ok(requests.map(Ok).boxed())
    }

    async fn snapshot(
        &self,
        from: NodeId,
        group: GroupId,
        header: Bytes,
        mut chunks: BoxStream<'static, io::Result<Bytes>>,
    ) -> Result<Bytes, ServeError> {
        check_sender(from, group)?;
        let mut whole = header.to_vec();
        let end = loop {
            match chunks.next().await {
                Some(Ok(chunk)) => whole.extend_from_slice(&chunk),
                Some(Err(error)) => break Err(error.kind()),
                None => break Ok(whole),
            }
        };
        self.snapshots.lock().unwrap().push(end.clone());
        end.map(Bytes::from).map_err(|kind| ServeError::Io(kind.into()))
    }
}

/// A mock handler. The first byte of a command selects its outcome.
#[derive(Default)]
pub(crate) struct Handler {
    pub(crate) typing: Mutex<Vec<(u32, bool)>>,
    pub(crate) changes: Mutex<Vec<(NodeId, GroupChange)>>,
    /// The nodes that asked this node to retire. Retiring succeeds on the second attempt.
    pub(crate) retired: Mutex<Vec<NodeId>>,
    /// The node whose key it signs with, if not its own.
    pub(crate) signs_as: Mutex<Option<NodeId>>,
    /// The delay before rows are available, which simulates fetching them from elsewhere.
    pub(crate) row_delay: Mutex<Duration>,
}

impl TransferSigner for Handler {
    fn sign_keys(&self, sender: NodeId, keys: &[u8]) -> [u8; 64] {
        let signs_as = self.signs_as.lock().unwrap().unwrap_or(NodeId(1));
        TestSigner(signs_as).sign_keys(sender, keys)
    }

    fn are_signed(&self, recipient: NodeId, keys: &[u8], signature: &[u8]) -> bool {
        TestSigner(NodeId(1)).are_signed(recipient, keys, signature)
    }
}

/// Signs with this node's key, and verifies signatures addressed to this node.
pub(crate) struct TestSigner(pub(crate) NodeId);

impl TransferSigner for TestSigner {
    fn sign_keys(&self, sender: NodeId, keys: &[u8]) -> [u8; 64] {
        key_of(self.0).sign(Statement::HandOver, &[0; 16], &signed(sender, keys))
    }

    fn are_signed(&self, recipient: NodeId, keys: &[u8], signature: &[u8]) -> bool {
        let message = signed(self.0, keys);
        let signature = signature.try_into().unwrap();
        let checked =
            Statement::HandOver.verify((&[0; 16], &message), &key_of(recipient).public_key(), signature);
        checked.is_ok()
    }
}

fn key_of(node: NodeId) -> Attester {
    Attester::from_seed(&[node.0 as u8; 32])
}

fn signed(sender: NodeId, keys: &[u8]) -> Vec<u8> {
    [&[sender.0 as u8], keys].concat()
}

/// Answers each query with itself, and reports each added conversation.
#[tonic::async_trait]
impl ReplicaHandler for Handler {
    async fn describe_replicas(&self) -> DescribeReplicasResponse {
        DescribeReplicasResponse::default()
    }

    async fn measure_usage(&self, _: MeasureUsageRequest) -> Option<MeasureUsageResponse> {
        None
    }

    async fn find_candidates(&self, _: FindCandidatesRequest) -> Option<FindCandidatesResponse> {
        None
    }

    async fn upload_part(&self, _from: NodeId, _request: UploadPartRequest) -> Option<UploadPartResponse> {
        None
    }

    async fn query(&self, request: QueryRequest) -> Option<QueryResponse> {
        (!request.barrier).then_some(QueryResponse {
            answers: request.queries,
            index: request.min_index,
            leader: 3,
        })
    }

    fn follow(
        &self,
        group: GroupId,
        requests: BoxStream<'static, FollowRequest>,
    ) -> BoxStream<'static, FollowResponse> {
        requests
            .map(move |request| FollowResponse {
                index: group.0.into(),
                changed: request.added,
            })
            .boxed()
    }
}

#[tonic::async_trait]
impl PlainHandler for Handler {
    async fn await_applied(&self, _: NodeId, request: AwaitAppliedRequest) -> Option<AwaitAppliedResponse> {
        (request.control_index == 77).then_some(AwaitAppliedResponse {})
    }

    async fn cosign(&self, _: NodeId, request: CosignRequest) -> Option<CosignResponse> {
        let line = request.checkpoint.to_uppercase();
        Some(CosignResponse { line })
    }

    async fn flush_ledger(&self, _: NodeId, _: FlushLedgerRequest) -> Option<FlushLedgerResponse> {
        Some(FlushLedgerResponse {})
    }

    async fn confirm_departure(
        &self,
        _: NodeId,
        _: ConfirmDepartureRequest,
    ) -> Option<ConfirmDepartureResponse> {
        None
    }

    async fn relay_notice(&self, _: NodeId, _: RelayNoticeRequest) -> Option<RelayNoticeResponse> {
        None
    }

    async fn report_rollback(
        &self,
        _: NodeId,
        request: ReportRollbackRequest,
    ) -> Option<ReportRollbackResponse> {
        let quarantined = request.quarantined;
        Some(ReportRollbackResponse { quarantined })
    }
}

#[tonic::async_trait]
impl PeerHandler for Handler {
    async fn propose(&self, from: NodeId, group: GroupId, command: Bytes) -> ProposeOutcome {
        match command.first() {
            Some(b'l') => ProposeOutcome::NotLeader(Some(NodeId(3))),
            Some(b'n') => ProposeOutcome::NotLeader(None),
            Some(b'o') => ProposeOutcome::Overloaded,
            Some(b'u') => ProposeOutcome::Unknown,
            Some(b'w') => std::future::pending().await,
            _ => ProposeOutcome::Reply([&[from.0 as u8, group.0 as u8], &command[..]].concat().into()),
        }
    }

    async fn change_group(&self, from: NodeId, group: GroupId, change: GroupChange) -> ChangeOutcome {
        self.changes.lock().unwrap().push((from, change));
        match group.0 {
            0 => ChangeOutcome::Done,
            1 => ChangeOutcome::NotLeader(Some(NodeId(3))),
            2 => ChangeOutcome::NotLeader(None),
            3 => ChangeOutcome::Refused(ChangeRefusal::NoSpare),
            _ => ChangeOutcome::Unknown,
        }
    }

    async fn release_root(
        &self,
        from: NodeId,
        part: RootPart,
        slot: Slot,
        boot_id: BootId,
    ) -> Result<SecretBytes, RefusedGrant> {
        match boot_id.0[0] {
            1 => Err(RefusedGrant::Sealed),
            2 => Err(RefusedGrant::NotAdmitted),
            3 => Err(RefusedGrant::NotRecorded),
            _ => {
                assert_eq!((from, slot), (NodeId(2), SLOT));
                let bytes = match part {
                    RootPart::Share => vec![7; 69],
                    RootPart::Deferred(share) => share.as_bytes().iter().rev().copied().collect(),
                    RootPart::Whole => vec![7; 34],
                };
                Ok(SecretBytes::new(bytes))
            }
        }
    }

    async fn install_root(&self, from: NodeId, material: RootMaterial) -> Result<(), RefusedGrant> {
        let bytes = |secret: &Option<SecretBytes>| secret.as_ref().map(|secret| secret.expose().to_vec());
        let got = (from, material.slot, bytes(&material.root), bytes(&material.share));
        match got {
            (NodeId(2), SLOT, Some(root), Some(share)) if (root[..] == [7; 34]) && (share[..] == [8; 69]) => {
                Ok(())
            }
            (NodeId(2), SLOT, None, Some(share)) if share[..] == [9; 69] => Ok(()),
            _ => Err(RefusedGrant::NotAdmitted),
        }
    }

    async fn renew_lease(&self, _from: NodeId) -> Result<GrantedLease, RefusedGrant> {
        Ok(GrantedLease {
            ttl_ms: 5_000,
            control_index: 77,
        })
    }

    async fn retire(&self, from: NodeId) -> bool {
        let mut callers = self.retired.lock().unwrap();
        callers.push(from);
        *callers == [NodeId(2); 2]
    }

    async fn relay_typing(&self, _: ConversationId, participant: u32, active: bool) {
        self.typing.lock().unwrap().push((participant, active));
    }

    async fn drain(&self) -> Vec<GroupId> {
        vec![GroupId(2)]
    }

    async fn read_rows(&self, rows: &[Bytes]) -> Option<Vec<Vec<u8>>> {
        let delay = *self.row_delay.lock().unwrap();
        tokio::time::sleep(delay).await;
        let found = |key: &Bytes| (key[..] != *b"gone").then(|| row(key).1);
        rows.iter().map(found).collect()
    }

    async fn approve_node(&self, certificate: &str) -> Result<(), ApprovalRefusal> {
        let refused = REFUSED.iter().find(|(refused, _)| *refused == certificate);
        refused.map_or(Ok(()), |(_, refusal)| Err(*refusal))
    }

    fn state(&self, _requester: NodeId) -> PeerState {
        state()
    }
}

/// The test row for a key.
pub(crate) fn row(key: &[u8]) -> (Vec<u8>, Vec<u8>) {
    (key.to_vec(), [key, b" sealed"].concat())
}

pub(crate) fn state() -> PeerState {
    PeerState {
        node: NodeId(1),
        unsealed: true,
        initialised_groups: vec![GroupId(0), GroupId(3)],
        genesis: true,
        draining: false,
        reaches: vec![NodeId(2), NodeId(5)],
        links: [
            (NodeId(2), Some(Duration::from_micros(24_500))),
            (NodeId(3), None),
        ]
        .into(),
        sync_time: Duration::from_micros(900),
        resting: vec![GroupId(2)],
        knows_requester: true,
        started: true,
        boot: BootId([9; 16]),
        lease_left_ms: 4_000,
        // `Some(false)` must stay distinct from `None` (unknown).
        holds_share: Some(false),
        vault_unresponsive: true,
        lacks_last_export: true,
        backup_failure: Some("the backup destination is full".into()),
        schedules_backups: true,
        without_quorum: vec![GroupId(3)],
        vault: VaultClass::Hsm,
        trust: Some(Trust {
            issuer: [7; 32],
            expires: TimeMs(1_900_000_000_000),
            own_expires: Some(TimeMs(1_800_000_000_000)),
            trusted: vec![[6; 32], [7; 32]],
        }),
        time: TimeMs(1_700_000_000_000),
        clock: Some(ClockReport {
            confirmations: 3,
            confirmed: TimeMs(1_600_000_000_000),
            settled: Some(TimeMs(1_650_000_000_000)),
        }),
        lease_ms: 5_000,
        version: 2,
        disk_is_full: true,
        disk_headroom: Some(7),
        is_behind_destination: true,
        contradicts_witness: false,
        grants_sha256: Some([9; 32]),
        load: Some(eunoe_cluster::peer::outcome::Load(
            eunoe_proto::cluster::NodeLoad {
                calls: 7,
                ..Default::default()
            },
        )),
    }
}

/// Node 1 serves, node 2 calls.
pub(crate) struct Pair {
    pub(crate) authority: Authority,
    pub(crate) server: Node,
    pub(crate) caller: Node,
    /// Node 1's directory.
    pub(crate) server_directory: PeerDirectory,
    /// Node 2's directory.
    pub(crate) caller_directory: PeerDirectory,
    pub(crate) echo: Echo,
    pub(crate) handler: Arc<Handler>,
    pub(crate) client: PeerClient,
    pub(crate) transport: GrpcTransport,
    _stop: DropGuard,
}

impl Pair {
    pub(crate) async fn new() -> Self {
        Self::at(Policy::Eu27, ["de/fra/fra1"; 2]).await
    }

    /// Creates a pair at the given server and caller sites, both using `policy`.
    pub(crate) async fn at(policy: Policy, [server, caller]: [&str; 2]) -> Self {
        let authority = Authority::new();
        let mut server = Node::at(&authority, 1, server).await;
        let caller = Node::at(&authority, 2, caller).await;
        let server_directory = PeerDirectory::new(policy, [server.entry(), caller.entry()]);
        let caller_directory = PeerDirectory::new(policy, [server.entry(), caller.entry()]);
        let echo = Echo::default();
        let handler = Arc::new(Handler::default());
        let limits = HandshakeLimits::default();
        let acceptor =
            Acceptor::peers(&server.material(&authority), server_directory.clone(), limits).unwrap();
        let service = PeerServer::new(
            server.id,
            echo.clone(),
            Arc::clone(&handler),
            server_directory.clone(),
        );
        let router = serve::peer_server().add_service(service);
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        let listener = server.listener.take().unwrap();
        tokio::spawn(serve::serve(listener, acceptor, router, Duration::ZERO, stopped));
        let links = PeerLinks::new(caller.material(&authority), caller_directory.clone());
        let client = PeerClient::new(links.clone());
        let transport = GrpcTransport::new(links);
        let _stop = stop.drop_guard();
        Self {
            authority,
            server,
            caller,
            server_directory,
            caller_directory,
            echo,
            handler,
            client,
            transport,
            _stop,
        }
    }

    pub(crate) fn target(&self, channel: Channel) -> Target {
        let (id, entry) = self.server.entry();
        let node = eunoe_raft::Node {
            address: entry.address,
            spki_sha256: entry.spki_sha256,
        };
        Target { id, node, channel }
    }

    pub(crate) async fn call(&self, group: u32) -> Result<Bytes, TransportError> {
        let body = Bytes::from_static(b"vote");
        let target = self.target(Channel::Control);
        self.transport
            .call(target, GroupId(group), CallKind::PreVote, body, CALL_TIMEOUT)
            .await
    }

    pub(crate) async fn propose(&self, command: &'static [u8]) -> ProposeOutcome {
        self.client
            .propose(
                self.server.id,
                GroupId(4),
                Bytes::from_static(command),
                CALL_TIMEOUT,
            )
            .await
    }

    /// Opens an append stream, and returns its request sender and its responses.
    pub(crate) async fn append(
        &self,
    ) -> (
        mpsc::UnboundedSender<Bytes>,
        BoxStream<'static, Result<Bytes, TransportError>>,
    ) {
        let (sender, requests) = mpsc::unbounded();
        let target = self.target(Channel::Append);
        let opened = self
            .transport
            .open_append_stream(target, GroupId(1), requests.boxed(), CALL_TIMEOUT);
        (sender, opened.await.unwrap())
    }
}
