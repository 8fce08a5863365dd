//! `eunoe.cluster.v1.ClusterService`: cluster status and administration for operators.

mod addresses;
mod approval;
mod backup;
mod clock;
mod description;
mod drains;
mod history;
mod leaders;
mod members;
mod recovery;
mod replicas;
mod residency;
mod revocation;
mod rotation;
pub(super) mod service;
mod survival;
mod tls_key;

use std::sync::Arc;

use eunoe_chat::gate::PolicyGate;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::backup::Backups;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::health::Faults;
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_cluster::links;
use eunoe_cluster::peer::calls::Peers;
use eunoe_cluster::peer::outcome::{ApprovalRefusal, PeerState};
use eunoe_core::control::{self, Command, NodeRow, NodeState, Rejection, Reply};
use eunoe_core::placement::SiteError;
use eunoe_keyring::Keyring;
use eunoe_node::doctor;
use eunoe_node::membership::changes::{self, CHANGE_TIMEOUT};
use eunoe_node::quarantine::Rollbacks;
use eunoe_node::replicas::status;
use eunoe_node::survey::{self, Probed};
use eunoe_proto::cluster as proto;
use eunoe_raft::{GroupHandle, TransportError};
use eunoe_store::LogEngine;
use eunoe_types::{Fault, GroupId, NodeId, Realm, limits};
use futures::future::BoxFuture;

/// The error reason for a node whose location violates the placement policy.
const PLACEMENT: &str = "PLACEMENT";
/// The error reason for a new node that too few nodes have approved.
const NOT_JUDGED: &str = "NOT_JUDGED";

#[cfg(feature = "fuzzing")]
pub(super) use members::new_node;

/// The dependencies of the cluster service.
pub struct ClusterContext {
    /// The state that the parts of the node share.
    pub shared: Arc<NodeContext>,
    /// What the node knows of rolled-back nodes.
    pub rollbacks: Arc<Rollbacks>,
    /// The groups.
    pub groups: Arc<Groups>,
    /// The other nodes.
    pub peers: Peers,
    /// Identity of the data.
    pub realm: Realm,
    /// The revocations that this node enforces.
    pub revocations: Revocations,
    /// Resolves the subjects of tokens.
    pub people: Arc<PolicyGate>,
    /// The keys that this node holds.
    pub keyring: Arc<Keyring>,
    /// Fails if the root could not currently be reconstructed from the vaults.
    pub check_vaults: Box<dyn Fn() -> BoxFuture<'static, ApiResult<()>> + Send + Sync>,
    /// Validates a new node's PEM certificate and records this node's approval.
    pub approve: Box<dyn Fn(String) -> BoxFuture<'static, Result<(), ApprovalRefusal>> + Send + Sync>,
    /// The Raft log shared by all groups, for its counters.
    pub log: Arc<dyn LogEngine>,
    /// Receives faults.
    pub faults: Faults,
    /// The backup subsystem, if a destination is configured.
    pub backups: Option<Arc<Backups>>,
}

/// The cluster service of one node. Clones share its state.
#[derive(Clone)]
pub struct Cluster {
    context: Arc<ClusterContext>,
    history: Arc<history::History>,
    faults: Faults,
}

impl Cluster {
    /// Creates a service from `context`.
    pub fn new(context: ClusterContext) -> Self {
        Self {
            faults: context.faults.clone(),
            context: Arc::new(context),
            history: Arc::default(),
        }
    }

    fn groups(&self) -> &Groups {
        &self.context.groups
    }

    fn control(&self) -> &GroupHandle {
        self.groups().control()
    }

    /// Catches up with the control group, and returns whether that failed.
    async fn is_outdated(&self) -> bool {
        survey::is_outdated(&self.context.shared, self.groups()).await
    }

    async fn check_quorum(&self) -> ApiResult<()> {
        changes::check_quorum(&self.context.shared).await
    }

    async fn check(&self) -> ApiResult<proto::CheckClusterResponse> {
        self.refresh_inventory().await;
        let status = self.status().await?;
        let erasures = self.control().with_view(doctor::Erasures::read)??;
        Ok(proto::CheckClusterResponse {
            findings: doctor::findings(&status, &self.context.shared.config, &erasures),
            outdated: status.outdated,
        })
    }

    async fn status(&self) -> ApiResult<proto::GetStatusResponse> {
        let outdated = self.is_outdated().await;
        let (epoch, version, policy, unpurged_ms) = self.control().with_view(|view| {
            let policy = control::placement_policy(view)?;
            let unpurged_ms = control::oldest_unpurged_ms(view, 0, env::now())?;
            Ok::<_, Fault>((
                control::epoch(view)?,
                control::cluster_version(view)?,
                policy,
                unpurged_ms,
            ))
        })??;
        let log = self.context.log.stats();
        let probed = self.probe_all().await?;
        let (survival, (nodes, groups)) =
            tokio::try_join!(biased; self.assess(&probed, outdated), self.describe(&probed))?;
        let states = probed.iter().filter_map(|(_, state)| state.as_ref());
        let links = states.flat_map(|state| links::to_proto(state.node, &state.links));
        Ok(drains::with_obstacles(proto::GetStatusResponse {
            node_id: self.control().node_id().0,
            nodes,
            groups,
            cluster_version: version.unwrap_or_default(),
            program_version: env!("CARGO_PKG_VERSION").into(),
            epoch: epoch.map_or(0, |epoch| epoch.epoch),
            realm: self.context.realm.to_string(),
            limits: api_limits(),
            log_disk_bytes: self.context.log.disk_bytes(),
            log_syncs: log.syncs,
            log_records: log.records,
            placement_policy: policy.map(|policy| policy.to_string()).unwrap_or_default(),
            root: survival.root.clone(),
            survival: Some(survival),
            outdated,
            oldest_dead_seconds: unpurged_ms / 1_000,
            backups: self.control().with_view(super::backups::status)??,
            clock: self.clock(),
            replication: self.groups().table().as_deref().map(replicas::replication),
            links: links.collect(),
            leader_site: self.control().with_view(control::leader_choice)??.site,
        }))
    }

    async fn nodes(&self) -> ApiResult<Vec<proto::Node>> {
        Ok(self.nodes_and_groups().await?.0)
    }

    async fn nodes_and_groups(&self) -> ApiResult<(Vec<proto::Node>, Vec<proto::Group>)> {
        self.describe(&self.probe_all().await?).await
    }

    async fn probe_all(&self) -> ApiResult<Vec<Probed>> {
        Ok(survey::probe_all(&self.context.shared, self.groups(), &self.context.rollbacks).await?)
    }

    async fn describe(&self, nodes: &[Probed]) -> ApiResult<(Vec<proto::Node>, Vec<proto::Group>)> {
        let recovery = self.control().with_view(control::recovery_holders)??;
        // Before bootstrap there are no node rows.
        let is_reachable = |id| !nodes.iter().any(|(row, state)| row.id == id && state.is_none());
        let mut groups = status::all(&self.context.shared, self.groups(), is_reachable).await?;
        self.note_chosen_leaders(&mut groups, nodes)?;
        let converted = nodes.iter().map(|(row, state)| {
            let is_recovery_holder = recovery.contains(&row.id);
            self.node(row.clone(), state.as_ref(), is_recovery_holder, &groups)
        });
        Ok((converted.collect::<ApiResult<_>>()?, groups))
    }

    async fn probe(&self, row: &NodeRow) -> Option<PeerState> {
        survey::probe(&self.context.shared, &self.context.rollbacks, row).await
    }

    fn node(
        &self,
        row: NodeRow,
        state: Option<&PeerState>,
        recovery: bool,
        groups: &[proto::Group],
    ) -> ApiResult<proto::Node> {
        let ids = |holds: &dyn Fn(&proto::Group) -> bool| {
            groups
                .iter()
                .filter(|group| holds(group))
                .map(|group| group.id)
                .collect()
        };
        let node_state = match row.state {
            NodeState::Removed => proto::NodeState::Removed,
            NodeState::Leaving => proto::NodeState::Leaving,
            NodeState::Admitted if self.control().leadership().members.is_voter(row.id) => {
                proto::NodeState::Voter
            }
            NodeState::Admitted => proto::NodeState::Learner,
        };
        let pending = self
            .control()
            .with_view(|view| control::pending_tls_key(view, row.id))??;
        let trust = state.and_then(|state| state.trust.as_ref());
        Ok(proto::Node {
            id: row.id.0,
            suspension: self.suspension(row.id)?,
            leader_of: ids(&|group| group.leader == Some(row.id.0)),
            replica_of: self
                .placed_on(row.id)
                .unwrap_or_else(|| ids(&|group| group.id != 0 && group.replicas.contains(&row.id.0))),
            drained: self
                .groups()
                .table()
                .is_some_and(|table| table.drained.contains(&row.id)),
            drain_obstacle: String::new(),
            quarantined: self.context.rollbacks.is_quarantined(row.id),
            disk_full: state.is_some_and(|state| state.disk_is_full),
            disk_headroom_bytes: state.and_then(|state| state.disk_headroom),
            behind_destination: state.is_some_and(|state| state.is_behind_destination),
            contradicts_witness: state.is_some_and(|state| state.contradicts_witness),
            client_address: row.client_address,
            peer_address: row.peer_address,
            spki_sha256: hex::encode(row.spki_sha256),
            key_revoked: self.context.revocations.has_key(&row.spki_sha256),
            pending_spki_sha256: pending.filter(|_| row.state.is_admitted()).map(hex::encode),
            site: row.site,
            state: node_state.into(),
            reachable: state.is_some(),
            unsealed: state.map(|state| state.unsealed),
            lease_left_ms: state.map(|state| state.lease_left_ms),
            share_kept: state.and_then(|state| state.holds_share),
            vault_class: state.map_or_else(String::new, |state| state.vault.to_string()),
            issuer_sha256: trust.map_or_else(String::new, |trust| hex::encode(trust.issuer)),
            certificate_left_seconds: trust.and_then(|trust| trust.chain_seconds_left(env::now())),
            issuer_left_seconds: trust.map(|trust| trust.seconds_left(env::now())),
            trusted_sha256: trust
                .map_or_else(Vec::new, |trust| trust.trusted.iter().map(hex::encode).collect()),
            grants_sha256: state
                .and_then(|state| state.grants_sha256)
                .map(hex::encode)
                .unwrap_or_default(),
            lacks_last_export: state.is_some_and(|state| state.lacks_last_export),
            backup_failure: state
                .and_then(|state| state.backup_failure.clone())
                .unwrap_or_default(),
            recovery,
            sync_time_us: state.map(|state| links::micros(state.sync_time)),
            load: state.and_then(|state| state.load).map(|load| load.0),
        })
    }

    /// Returns a node by its id, even if it was removed.
    async fn find(&self, id: u64) -> ApiResult<proto::Node> {
        let read = |view: &dyn eunoe_core::StateView| {
            let recovery = control::recovery_holders(view)?.contains(&NodeId(id));
            Ok::<_, Fault>((control::node(view, NodeId(id))?, recovery))
        };
        if self.control().with_view(read)??.0.is_none() {
            self.check_quorum().await?;
        }
        let (row, recovery) = self.control().with_view(read)??;
        let row = row.ok_or_else(|| ApiError::not_found("node_id", "no such node"))?;
        let state = self.probe(&row).await;
        let is_reachable = |node| node == row.id && state.is_some();
        let groups = status::all(&self.context.shared, self.groups(), is_reachable).await?;
        self.node(row, state.as_ref(), recovery, &groups)
    }

    async fn propose(&self, command: &Command<'_>) -> ApiResult<()> {
        let reply = self.groups().propose_control(command.encode().into()).await?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Done | Reply::Keys(_) | Reply::Erasure { .. } => {}
            Reply::Rejected(rejection) => return Err(cluster_rejection(rejection)),
        }
        // Pass a barrier so that the response reflects the command.
        let confirmed = self.control().read_barrier(CHANGE_TIMEOUT).await;
        confirmed
            .map(drop)
            .map_err(|error| ApiError::from(error).after_the_effect())
    }

    fn check_may_change(&self, group: &GroupHandle) -> ApiResult<()> {
        changes::check_may_change(&self.context.shared, group)
    }

    /// Seals the cluster, provided that it can be unsealed again.
    async fn seal(&self) -> ApiResult<proto::SealResponse> {
        self.check_may_change(self.control())?;
        // If the cluster is already sealed, succeed regardless of the vaults' current state.
        self.control().read_barrier(CHANGE_TIMEOUT).await?;
        if !self.control().with_view(control::is_sealed)?? {
            (self.context.check_vaults)().await?;
        }
        self.propose(&Command::Seal(true)).await?;
        Ok(proto::SealResponse {})
    }

    async fn drain(&self, request: proto::DrainNodeRequest) -> ApiResult<proto::DrainNodeResponse> {
        self.admitted(request.node_id).await?;
        self.check_may_change(self.control())?;
        let drained = self.context.peers.drain(NodeId(request.node_id)).await;
        let still_led = drained.map_err(|error| match error {
            TransportError::Unreachable | TransportError::Refused | TransportError::Removed => {
                ApiError::unavailable("NODE_UNREACHABLE", "the node is unreachable or refused to drain")
            }
            TransportError::Broken | TransportError::Timeout => {
                ApiError::unknown("the node did not respond to the request; it may still drain")
            }
        })?;
        Ok(proto::DrainNodeResponse {
            leader_of: still_led.into_iter().map(|group| group.0).collect(),
        })
    }

    async fn group(&self, id: GroupId) -> ApiResult<proto::Group> {
        let groups = self.nodes_and_groups().await?.1;
        let group = groups.into_iter().find(|group| group.id == id.0);
        group.ok_or_else(|| ApiError::not_found("group", "no such group"))
    }

    fn shards(&self) -> Vec<proto::ShardRange> {
        let map = self.groups().shards();
        let describe = |shards: eunoe_core::ShardRange| proto::ShardRange {
            first: shards.first().0.into(),
            last: shards.last().0.into(),
            group: map.group_of(shards.first()).0,
        };
        map.ranges().into_iter().map(describe).collect()
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "most rejections belong to commands that no operator sends"
)]
fn cluster_rejection(rejection: Rejection) -> ApiError {
    match rejection {
        Rejection::NodeIdUsed => addresses::id_used(),
        Rejection::AddressInUse => addresses::in_use(),
        Rejection::KeyRevoked => revocation::key_revoked(),
        Rejection::TooManyRevocations => revocation::too_many(),
        Rejection::RevocationRaced => revocation::raced(),
        Rejection::NoSuchNode => ApiError::not_found("node_id", "no such node"),
        Rejection::NodeAdmitted => {
            ApiError::precondition("NODE_ADMITTED", "the node is admitted; remove it first")
        }
        Rejection::SiteNotAllowed => ApiError {
            field: Some("site".into()),
            ..ApiError::precondition(PLACEMENT, "the placement policy does not allow the site")
        },
        Rejection::NodeTooFar => ApiError::precondition(
            "TOO_FAR",
            "most other nodes measure its data as beyond the distance limit; they measure again within a \
             minute",
        ),
        Rejection::NotApproved => ApiError::precondition(
            NOT_JUDGED,
            "too few nodes have approved the certificate in the last day; try again",
        ),
        Rejection::WrongVersion => ApiError::precondition(
            "UPGRADE_UNDER_WAY",
            "not all nodes run a release that supports this yet",
        ),
        Rejection::WrongEpoch => ApiError::invalid("epoch", "must not be later than the current one"),
        Rejection::Sealed => ApiError::precondition("SEALED", "the cluster is sealed; unseal it first"),
        Rejection::SiteMalformed => ApiError::invalid("site", SiteError::Shape.rule()),
        _ => ApiError::precondition("REFUSED", "the cluster's current state does not allow this"),
    }
}

fn api_limits() -> Vec<proto::Limit> {
    let limits = [
        ("message_bytes_max", limits::MESSAGE_BYTES_MAX),
        ("attachment_bytes_max", limits::ATTACHMENT_BYTES_MAX),
        ("chunk_bytes_max", limits::CHUNK_BYTES_MAX),
        ("parts_max", limits::PARTS_MAX),
        ("about_max", limits::ABOUT_MAX),
        ("batch_messages_max", limits::BATCH_MESSAGES_MAX),
        ("batch_bytes_max", limits::BATCH_BYTES_MAX),
        ("reference_bytes_max", limits::REFERENCE_BYTES_MAX),
        ("title_bytes_max", limits::TITLE_BYTES_MAX),
        ("participants_max", limits::PARTICIPANTS_MAX),
        ("purposes_max", limits::PURPOSES_MAX),
        ("page_messages_max", limits::PAGE_MAX),
        ("page_bytes_max", limits::PAGE_BYTES_MAX),
        ("stream_in_flight_max", limits::STREAM_IN_FLIGHT_MAX),
    ];
    let limit = |(name, value): (&str, usize)| proto::Limit {
        name: name.into(),
        value: value as u64,
    };
    limits.into_iter().map(limit).collect()
}
