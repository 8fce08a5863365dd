//! Handlers for calls from peers.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use eunoe_chat::ledger::buffer::Ledger;
use eunoe_chat::messaging::{Hub, Notice, TypingNotice};
use eunoe_cluster::api_error::ApiError;
use eunoe_cluster::backup::parts;
use eunoe_cluster::backup::setup::BackupHandle;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::{install, lease, release};
use eunoe_cluster::env;
use eunoe_cluster::groups::{
    Groups, change_locally, may_propose, may_propose_data, needs_voter, propose_as_leader, serve, usage,
};
use eunoe_cluster::peer::handler::{PeerHandler, TransferSigner};
use eunoe_cluster::peer::outcome::{
    ApprovalRefusal, ChangeOutcome, ChangeRefusal, GrantedLease, GroupChange, PeerState, ProposeOutcome,
    RefusedGrant, RootMaterial, RootPart,
};
use eunoe_cluster::peer::plain::PlainHandler;
use eunoe_cluster::peer::replica::ReplicaHandler;
use eunoe_cluster::transparency::cosign;
use eunoe_core::{CLUSTER_VERSION, control};
use eunoe_crypto::SecretBytes;
use eunoe_desk::search_index::Indexer;
use eunoe_evidence::SignedCheckpoint;
use eunoe_proto::peer::{
    AwaitAppliedRequest, AwaitAppliedResponse, ConfirmDepartureRequest, ConfirmDepartureResponse,
    CosignRequest, CosignResponse, DescribeReplicasResponse, FindCandidatesRequest, FindCandidatesResponse,
    FlushLedgerRequest, FlushLedgerResponse, FollowRequest, FollowResponse, MeasureUsageRequest,
    MeasureUsageResponse, QueryRequest, QueryResponse, RelayNoticeRequest, RelayNoticeResponse,
    ReportRollbackRequest, ReportRollbackResponse, UploadPartRequest, UploadPartResponse,
};
use eunoe_raft::{GroupHandle, ProposeError, Turn};
use eunoe_types::{BootId, ConversationId, Fault, GroupId, NodeId};
use eunoe_vault::Slot;
use futures::stream::{self, BoxStream, StreamExt as _};

use crate::membership::{admission, bootstrap, drain, peer_entries, retire};
use crate::quarantine::{self, Rollbacks};
use crate::replicas::status;

/// How long a peer may wait for an entry to be applied here.
const AWAIT_TIMEOUT: Duration = Duration::from_secs(2);
/// A larger forwarded command, such as the chunk of an upload, joins no round, because it would delay the others.
const ROUND_COMMAND_BYTES_MAX: usize = 64 << 10;

/// Handles calls from peers.
pub(crate) struct Handler {
    pub(crate) shared: Arc<NodeContext>,
    pub(crate) backups: BackupHandle,
    pub(crate) indexer: Arc<OnceLock<Weak<Indexer>>>,
    pub(crate) hub: Arc<Hub>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) rollbacks: Arc<Rollbacks>,
}

impl Handler {
    /// Stops the node if an error has a fault.
    fn raise(&self, error: &ApiError) {
        error
            .fault
            .iter()
            .for_each(|fault| self.shared.faults.raise(fault));
    }
}

impl TransferSigner for Handler {
    fn sign_keys(&self, giver: NodeId, keys: &[u8]) -> [u8; 64] {
        self.shared.sign_keys(giver, keys)
    }

    fn are_signed(&self, taker: NodeId, keys: &[u8], signature: &[u8]) -> bool {
        self.shared.are_signed(taker, keys, signature)
    }
}

#[async_trait::async_trait]
impl ReplicaHandler for Handler {
    async fn query(&self, request: QueryRequest) -> Option<QueryResponse> {
        let replica = self.shared.groups().ok()?.replica(GroupId(request.group))?;
        let answered = serve::answer(&replica, request).await;
        answered
            .inspect_err(|fault| self.shared.faults.raise(fault))
            .ok()?
    }

    fn follow(
        &self,
        group: GroupId,
        requests: BoxStream<'static, FollowRequest>,
    ) -> BoxStream<'static, FollowResponse> {
        let open = |groups: Arc<Groups>| Some(groups.changes.open(&groups.replica(group)?, requests));
        self.shared
            .groups()
            .ok()
            .and_then(open)
            .unwrap_or_else(|| stream::empty().boxed())
    }

    async fn describe_replicas(&self) -> DescribeReplicasResponse {
        let (log_ends, replicas) = match self.shared.groups() {
            Ok(groups) => (groups.log_ends().await, groups.replicas()),
            Err(_) => Default::default(),
        };
        let describe = |replica: &GroupHandle| {
            status::describe(&self.shared, replica)
                .inspect_err(|fault| self.shared.faults.raise(fault))
                .ok()
        };
        DescribeReplicasResponse {
            groups: replicas.iter().filter_map(describe).collect(),
            control: self.shared.group(GroupId::CONTROL).as_ref().and_then(describe),
            log_ends,
        }
    }

    async fn measure_usage(&self, request: MeasureUsageRequest) -> Option<MeasureUsageResponse> {
        let replica = self.shared.groups().ok()?.replica(GroupId(request.group))?;
        let measured = usage::answer(&replica, &request).await;
        measured
            .inspect_err(|fault| self.shared.faults.raise(fault))
            .ok()?
    }

    async fn find_candidates(&self, request: FindCandidatesRequest) -> Option<FindCandidatesResponse> {
        let found = self.indexer.get()?.upgrade()?.serve(request).await;
        found.inspect_err(|error| self.raise(error)).ok()?
    }

    async fn upload_part(&self, from: NodeId, request: UploadPartRequest) -> Option<UploadPartResponse> {
        let Some(backups) = self.backups.get() else {
            return Some(parts::refusal("has no backup destination, or is starting"));
        };
        let uploaded = backups.upload_part(from, request).await;
        uploaded.inspect_err(|error| self.raise(error)).ok()?
    }
}

#[async_trait::async_trait]
impl PlainHandler for Handler {
    async fn await_applied(&self, _: NodeId, request: AwaitAppliedRequest) -> Option<AwaitAppliedResponse> {
        let control = self.shared.group(GroupId::CONTROL)?;
        control
            .wait_applied(request.control_index, AWAIT_TIMEOUT)
            .await
            .ok()?;
        // The entry may announce a key, which the caller then expects this node to accept.
        peer_entries::update_directory(&self.shared, &control).ok()?;
        Some(AwaitAppliedResponse {})
    }

    async fn cosign(&self, _: NodeId, request: CosignRequest) -> Option<CosignResponse> {
        let line = match SignedCheckpoint::parse(request.checkpoint.as_bytes()) {
            Ok(signed) => cosign::own(&self.shared, signed.checkpoint()).await,
            Err(_) => None,
        };
        let line = line.map(|line| line.to_string()).unwrap_or_default();
        Some(CosignResponse { line })
    }

    async fn flush_ledger(&self, _: NodeId, _: FlushLedgerRequest) -> Option<FlushLedgerResponse> {
        let is_stored = self.ledger.flushed_with_counts().await;
        is_stored.then_some(FlushLedgerResponse {})
    }

    async fn confirm_departure(
        &self,
        from: NodeId,
        _: ConfirmDepartureRequest,
    ) -> Option<ConfirmDepartureResponse> {
        let is_confirmed = retire::confirms_departure(&self.shared, from).await;
        is_confirmed.then_some(ConfirmDepartureResponse {})
    }

    async fn report_rollback(
        &self,
        from: NodeId,
        request: ReportRollbackRequest,
    ) -> Option<ReportRollbackResponse> {
        let quarantined = quarantine::receive(&self.shared, &self.rollbacks, from, request).await?;
        Some(ReportRollbackResponse { quarantined })
    }

    async fn relay_notice(&self, _: NodeId, request: RelayNoticeRequest) -> Option<RelayNoticeResponse> {
        let (conversation, notice) = Notice::decode(request)?;
        self.hub.notify(&conversation, &notice);
        Some(RelayNoticeResponse {})
    }
}

#[async_trait::async_trait]
impl PeerHandler for Handler {
    async fn propose(&self, from: NodeId, group: GroupId, command: Bytes) -> ProposeOutcome {
        let Some(group) = self.shared.group(group) else {
            return ProposeOutcome::NotLeader(None);
        };
        if group.id().is_control() {
            let in_doubt = may_be_suspended(&group, from);
            let lacks_vote = || needs_voter(&command) && !group.leadership().members.is_voter(from);
            if !may_propose(from, in_doubt, &command) || lacks_vote() {
                tracing::error!(node = %from, in_doubt, "a node proposed a command that it is not allowed to propose");
                return ProposeOutcome::NotLeader(None);
            }
        } else if !may_propose_data(|| holds(&self.shared, from, group.id()), &command) {
            tracing::error!(node = %from, "a node proposed a malformed command, or a split of a group that it does not store");
            return ProposeOutcome::NotLeader(None);
        }
        let mut turn = match group.id().is_control() || command.len() > ROUND_COMMAND_BYTES_MAX {
            true => Turn::default(),
            false => group.turn().await,
        };
        match propose_as_leader(&group, &mut turn, command).await {
            Ok(reply) => ProposeOutcome::Reply(reply),
            Err(ProposeError::NotLeader { leader }) => ProposeOutcome::NotLeader(leader.map(|(id, _)| id)),
            Err(ProposeError::Overloaded) => ProposeOutcome::Overloaded,
            Err(ProposeError::Stopped | ProposeError::TooLarge { .. }) => ProposeOutcome::NotLeader(None),
            Err(ProposeError::Unknown) => ProposeOutcome::Unknown,
        }
    }

    async fn change_group(&self, from: NodeId, group: GroupId, change: GroupChange) -> ChangeOutcome {
        let is_promotion = matches!(change, GroupChange::Promote(_));
        let is_placed = self
            .shared
            .groups()
            .is_ok_and(|groups| groups.nodes_of(group).is_some());
        match self.shared.group(group) {
            // Its leader changes its members itself.
            Some(_) if is_placed && !matches!(change, GroupChange::TransferLeader(_)) => {
                ChangeOutcome::Refused(ChangeRefusal::Members)
            }
            // Otherwise a learner's key would be enough to make it a voter.
            Some(_) if is_promotion && !may_promote(&self.shared, from, group) => {
                tracing::warn!(node = %from, %group, "refused a promotion that no voter requested");
                ChangeOutcome::Refused(ChangeRefusal::Members)
            }
            Some(group) => change_locally(&group, change).await,
            None => ChangeOutcome::NotLeader(None),
        }
    }

    async fn release_root(
        &self,
        from: NodeId,
        part: RootPart,
        slot: Slot,
        boot_id: BootId,
    ) -> Result<SecretBytes, RefusedGrant> {
        release::release(&self.shared, from, part, slot, boot_id).await
    }

    async fn install_root(&self, from: NodeId, given: RootMaterial) -> Result<(), RefusedGrant> {
        install::install(&self.shared, from, given).await
    }

    async fn renew_lease(&self, from: NodeId) -> Result<GrantedLease, RefusedGrant> {
        lease::grant(&self.shared, from).await
    }

    async fn relay_typing(&self, conversation: ConversationId, participant: u32, active: bool) {
        let notice = Notice::Typing(TypingNotice { participant, active });
        self.hub.notify(&conversation, &notice);
    }

    async fn drain(&self) -> Vec<GroupId> {
        drain::drain(&self.shared).await
    }

    async fn retire(&self, from: NodeId) -> bool {
        retire::retire(&self.shared, from).await
    }

    async fn read_rows(&self, rows: &[Bytes]) -> Option<Vec<Vec<u8>>> {
        let control = self.shared.group(GroupId::CONTROL)?;
        control
            .with_view(|view| control::held_rows(view, rows))
            .ok()?
            .ok()?
    }

    async fn approve_node(&self, certificate: &str) -> Result<(), ApprovalRefusal> {
        admission::approve_certificate(&self.shared, certificate).await
    }

    fn state(&self, requester: NodeId) -> PeerState {
        state(&self.shared, requester)
    }
}

/// Returns whether the replica table names a node for a data group.
fn holds(shared: &NodeContext, node: NodeId, group: GroupId) -> bool {
    let nodes = shared.groups().ok().and_then(|groups| groups.nodes_of(group));
    nodes.is_some_and(|nodes| nodes.is_holder(node))
}

/// Returns whether a node may request promotions in `group`: it is a voter there or in the control group.
fn may_promote(shared: &NodeContext, node: NodeId, group: GroupId) -> bool {
    let mut groups = [GroupId::CONTROL, group]
        .into_iter()
        .filter_map(|id| shared.group(id));
    groups.any(|group| group.leadership().members.is_voter(node))
}

/// Returns whether a node is suspended, or may be: if the state cannot be read, no node is trusted.
fn may_be_suspended(group: &GroupHandle, node: NodeId) -> bool {
    let found = group.with_view(|view| control::suspension(view, node));
    !matches!(found, Ok(Ok(None)))
}

/// Returns whether a node has started before: it is a voter, was selected to receive a root, or has
/// registered its signing keys. `None` while the groups are not running.
fn has_started_before(shared: &NodeContext, node: NodeId) -> Option<bool> {
    let control = shared.group(GroupId::CONTROL)?;
    if control.leadership().members.is_voter(node) {
        return Some(true);
    }
    let has_started = control.with_view(|view| {
        let is_holder = control::holder(view, node)?.is_some();
        Ok::<_, Fault>(is_holder || control::keys_of(view, node)?.is_some())
    });
    has_started.ok()?.ok()
}

/// Returns this node's state, as reported to `requester`.
pub fn state(shared: &NodeContext, requester: NodeId) -> PeerState {
    let groups = shared.groups().ok();
    let handles = groups.as_ref().map(|groups| groups.local()).unwrap_or_default();
    let without_quorum = handles.iter().filter(|group| group.leads_without_quorum());
    let links = shared.links.own();
    PeerState {
        node: shared.config.node_id,
        unsealed: shared.keyring.unsealed().is_ok(),
        initialised_groups: bootstrap::initialised_groups(handles.iter().cloned()),
        genesis: shared.has_genesis(),
        draining: shared.is_draining(),
        reaches: eunoe_cluster::links::reached(&links),
        links,
        sync_time: eunoe_raft::sync_time(&handles),
        resting: shared.links.resting(),
        knows_requester: has_started_before(shared, requester).unwrap_or_default(),
        started: groups.is_some(),
        boot: shared.boot,
        lease_left_ms: shared.keyring.lease().left_ms(),
        holds_share: shared.keeps_share(),
        vault_unresponsive: shared.vault_is_unresponsive(),
        lacks_last_export: shared.has_last_export() == Some(false),
        backup_failure: shared.destination_health.failure(),
        schedules_backups: shared.config.schedules_backups(),
        without_quorum: without_quorum.map(GroupHandle::id).collect(),
        vault: shared.vault.descriptor().class,
        trust: (shared.authorities.trust)(),
        grants_sha256: (shared.authorities.grants_sha256)(),
        time: env::now(),
        clock: groups.as_ref().and_then(|groups| groups.clock().report()),
        lease_ms: shared.config.erasure.lease_ms(),
        version: CLUSTER_VERSION,
        load: shared.load(),
        disk_is_full: shared.disk_is_full(),
        disk_headroom: shared.own_headroom(),
        is_behind_destination: shared.rollback_evidence.is_behind_destination(),
        contradicts_witness: shared.rollback_evidence.contradicts_witness(),
    }
}
