//! The state that the calls of all capabilities share, and the barriers that they pass.

use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::context::changed_keys::ChangedKeys;
use eunoe_cluster::context::headroom::Headroom;
use eunoe_cluster::custody::keys::{BARRIER_TIMEOUT, FENCE_SPREAD, Keys};
use eunoe_cluster::groups::{DataGroup, Groups};
use eunoe_cluster::peer::calls::Peers;
use eunoe_cluster::telemetry::metrics;
use eunoe_cluster::telemetry::trace::{self, Stage};
use eunoe_core::StateView;
use eunoe_core::control::{self, ErasureRow};
use eunoe_keyring::Tenant;
use eunoe_proto::peer::AwaitAppliedRequest;
use eunoe_types::{ConversationId, ErasureId, Fault, Incarnation, Kid, LogPosition, TenantId};
use futures::future::{join_all, try_join_all};
use prost_types::Timestamp;
use quick_cache::sync::Cache;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::moves::{MovingTenants, tenant_moving};
use super::quota::Quota;
use crate::call::cluster_tag::ClusterTag;
use crate::records::Records;
use crate::wire::timestamp;

/// Number of tenants of which a node remembers that their names are stored.
const NAMED_MAX: usize = 4_096;

/// What every client call of one node uses.
pub struct CallContext {
    /// Routes proposals and queries to the groups.
    pub groups: Arc<Groups>,
    /// Finds and creates keys.
    pub keys: Keys,
    /// The keys that were created lately, or have lost a child.
    pub changed_keys: Arc<ChangedKeys>,
    moves: Arc<dyn MovingTenants>,
    pub(crate) peers: Peers,
    pub(crate) headroom: Arc<Headroom>,
    /// Limits each tenant's rate of calls.
    pub quota: Quota,
    /// Cancelled when the node starts to shut down.
    pub stopping: CancellationToken,
    incarnation: OnceLock<Incarnation>,
    cluster_tag: OnceLock<ClusterTag>,
    /// The tenants whose names are stored, or are being stored.
    pub(super) named: Cache<Kid, ()>,
}

impl CallContext {
    /// Long-running calls end when `stopping` is cancelled.
    pub fn new(
        shared: &NodeContext,
        groups: Arc<Groups>,
        keys: Keys,
        moves: Arc<dyn MovingTenants>,
        stopping: CancellationToken,
    ) -> Self {
        Self {
            groups,
            keys,
            moves,
            changed_keys: Arc::clone(&shared.changed_keys),
            peers: shared.peers.clone(),
            headroom: Arc::clone(&shared.headroom),
            quota: Quota::new(NonZeroU32::new(shared.config.limits.tenant_messages_per_second)),
            stopping,
            incarnation: OnceLock::new(),
            cluster_tag: OnceLock::new(),
            named: Cache::new(NAMED_MAX),
        }
    }

    /// The records of all groups.
    pub fn records(&self) -> Records<'_> {
        Records {
            keys: &self.keys,
            groups: &self.groups,
        }
    }

    /// Returns a tenant that has keys. A tenant without keys has no conversation to read or append to. Nearly every call
    /// starts here, so this refuses a tenant that is moving.
    pub async fn known_tenant(&self, id: &TenantId) -> ApiResult<Arc<Tenant>> {
        let tenant = self.tenant_despite_move(id).await?;
        self.refuse_move(tenant.key().kid()).await?;
        Ok(tenant)
    }

    /// Fails if a tenant is moving, unless it is being erased.
    pub async fn refuse_move(&self, tenant: Kid) -> ApiResult<()> {
        let is_moving = || {
            let is_in_use = !self.keys.is_fenced(&tenant);
            ApiResult::Ok(is_in_use && self.moves.is_moving(self.records(), tenant)?)
        };
        if !is_moving()? {
            return Ok(());
        }
        // The move may have just ended.
        self.keys.barrier().await?;
        match is_moving()? {
            true => Err(tenant_moving()),
            false => Ok(()),
        }
    }

    /// Like [`Self::known_tenant`], for the move itself, for the ledger, and for what the erasure of the tenant needs.
    pub async fn tenant_despite_move(&self, id: &TenantId) -> ApiResult<Arc<Tenant>> {
        let known = self.keys.known_tenant(id)?;
        if let Some(tenant) = known.filter(|tenant| !self.keys.is_fenced(&tenant.key().kid())) {
            return Ok(tenant);
        }
        // Another node may have just created its keys, also after an erasure.
        self.keys.barrier().await?;
        let tenant = self.keys.known_tenant(id)?;
        tenant.ok_or_else(|| {
            ApiError::not_found(
                "tenant",
                "no such tenant; its first conversation or policy creates it",
            )
        })
    }

    /// Passes the barriers of a conversation's group and of the control group in parallel. Nothing is
    /// decrypted until both have passed (docs/design/erasure.md, rule R2).
    pub(crate) async fn barriers(&self, conversation: &ConversationId) -> ApiResult<()> {
        let data = self.barrier_of(self.groups.of(conversation));
        let started = Instant::now();
        let both = async { tokio::join!(self.keys.barrier(), data) };
        let (control, data) = trace::within(Stage::Barrier, &[], both).await;
        metrics::record_duration(&metrics::BARRIER, started.elapsed(), &[]);
        control?;
        data?;
        Ok(())
    }

    /// Passes the barrier of one group.
    pub async fn barrier_of(&self, group: DataGroup<'_>) -> ApiResult<()> {
        let barrier = group.barrier(BARRIER_TIMEOUT);
        // Boxed, like the control group's barrier.
        Box::pin(self.keys.while_held(barrier)).await??;
        Ok(())
    }

    /// Passes the barriers of all groups.
    pub async fn barrier_of_all(&self) -> ApiResult<()> {
        let data = try_join_all(self.groups.data().into_iter().map(|group| self.barrier_of(group)));
        tokio::try_join!(biased; self.keys.barrier(), data)?;
        Ok(())
    }

    /// Returns the realm's incarnation for tokens after a recovery, or 0 for none. Fails before the bootstrap.
    pub fn incarnation(&self, recovery: u32) -> ApiResult<Incarnation> {
        if let Some(cached) = self.incarnation.get() {
            return Ok(cached.after_recovery(recovery));
        }
        let genesis = self.groups.control().with_view(control::genesis)??;
        let genesis = genesis
            .ok_or_else(|| ApiError::unavailable("NODE_SEALED", "the realm is not bootstrapped yet"))?;
        Ok(self
            .incarnation
            .get_or_init(|| genesis.incarnation)
            .after_recovery(recovery))
    }

    /// Rejects a token from another incarnation, where sequence numbers may refer to different messages.
    /// `recovery` is the number of the last one that concerns the token.
    pub fn check_incarnation(&self, given: Incarnation, recovery: u32) -> ApiResult<()> {
        if given == self.incarnation(recovery)? {
            return Ok(());
        }
        let message = "the data was restored after this position was issued; read again";
        Err(ApiError::precondition("OTHER_INCARNATION", message))
    }

    /// Returns how positions name this cluster.
    pub fn cluster_tag(&self) -> ApiResult<ClusterTag> {
        if let Some(cached) = self.cluster_tag.get() {
            return Ok(*cached);
        }
        Ok(
            match self.groups.control().with_view(control::realm_for_positions)?? {
                Some(realm) => *self.cluster_tag.get_or_init(|| ClusterTag::of(realm)),
                None => ClusterTag::UNKNOWN,
            },
        )
    }

    /// Rejects a position of another cluster, from which the tenant has moved.
    pub fn check_cluster(&self, given: ClusterTag) -> ApiResult<()> {
        if given.may_be(self.cluster_tag()?) {
            return Ok(());
        }
        let message = "another cluster has issued this position; read again";
        Err(ApiError::precondition("OTHER_INCARNATION", message))
    }

    /// Returns the control group's applied index on this node.
    pub fn control_index(&self) -> u64 {
        let applied: Option<LogPosition> = self.groups.control().applied();
        applied.map_or(0, |at| at.index)
    }

    /// Starts a call on behalf of a tenant: passes the control barrier and returns the tenant's key.
    pub async fn start_call(&self, tenant: &TenantId) -> ApiResult<Kid> {
        self.quota.take(tenant, 1)?;
        self.confirm_tenant(tenant).await
    }

    /// Like [`Self::start_call`], for a call that is already counted.
    pub async fn confirm_tenant(&self, tenant: &TenantId) -> ApiResult<Kid> {
        let kid = self.current_tenant(tenant).await?;
        self.refuse_move(kid).await?;
        Ok(kid)
    }

    /// Like [`Self::start_call`], for a call that works [during a move](Self::tenant_despite_move).
    pub async fn start_call_despite_move(&self, tenant: &TenantId) -> ApiResult<Kid> {
        self.quota.take(tenant, 1)?;
        self.current_tenant(tenant).await
    }

    /// Like [`Self::start_call`], for a call that must not be lost while the tenant's erasure can be cancelled. It
    /// takes no quota, because the tenant's other calls must not keep a person's decision out.
    pub async fn start_call_despite_fence(&self, tenant: &TenantId) -> ApiResult<Kid> {
        self.keys.barrier().await?;
        Ok(self.known_tenant(tenant).await?.key().kid())
    }

    async fn current_tenant(&self, tenant: &TenantId) -> ApiResult<Kid> {
        self.keys.barrier().await?;
        let kid = self.tenant_despite_move(tenant).await?.key().kid();
        match self.keys.is_fenced(&kid) {
            true => Err(ApiError::precondition(
                ApiError::erased().reason,
                "the tenant is being erased, so the call has no effect; repeat it if that erasure is cancelled",
            )),
            false => Ok(kid),
        }
    }

    /// The time for a record. A person's request is never refused because of the clocks.
    pub fn now(&self) -> Option<Timestamp> {
        Some(timestamp(self.groups.clock().date_or_own()))
    }

    /// Applies the committed control state on this node and waits for the other nodes to apply it, so that
    /// they reject appends and end streams before the response is sent. A node that does not confirm is
    /// waited for only until the deadline: it applies the fence before it decrypts anything again, and before
    /// it reports a message as readable.
    pub async fn propagate_fences(&self) -> ApiResult<()> {
        self.propagate(self.keys.barrier().await?).await
    }

    /// Like [`Self::propagate_fences`], for an erasure that this call has created. Its own entry serves as the barrier.
    pub async fn propagate_new_erasure(&self, id: &ErasureId) -> ApiResult<()> {
        let is_fenced =
            |view: &dyn StateView| Ok(control::erasure(view, id)?.is_some_and(|row| row.has_started()));
        match self.groups.wait_for_own_command(is_fenced).await {
            true => self.propagate(self.control_index()).await,
            false => self.propagate_fences().await,
        }
    }

    async fn propagate(&self, control_index: u64) -> ApiResult<()> {
        let control = self.groups.control();
        control.send_commit(control_index);
        // Recovery holders accept no messages.
        let (nodes, recovery_holders) = control.with_view(|view| {
            Ok::<_, Fault>((control::admitted(view)?, control::recovery_holders(view)?))
        })??;
        let here = control.node_id();
        let others = nodes
            .into_iter()
            .filter(|node| *node != here && !recovery_holders.contains(node));
        let deadline = Instant::now() + FENCE_SPREAD;
        let confirmed = others.map(async |node| {
            let request = AwaitAppliedRequest { control_index };
            let confirmed = self.peers.await_applied(node, request, FENCE_SPREAD).await;
            if let Err(error) = confirmed {
                tracing::debug!(%node, %error, "a node did not confirm that it applied a fence");
                tokio::time::sleep_until(deadline).await;
            }
        });
        join_all(confirmed).await;
        Ok(())
    }

    /// Reads an erasure from this node's state, without a barrier.
    pub fn erasure_row(&self, id: &ErasureId) -> ApiResult<Option<ErasureRow>> {
        Ok(self
            .groups
            .control()
            .with_view(|view| control::erasure(view, id))??)
    }
}
