//! Erasure requests. A request commits a fence, which every later read on every node
//! enforces.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{ErasureRow, Rejection, Reply, RequestErasure};
use eunoe_evidence::{Ticket, nonce_commitment};
use eunoe_keyring::Tenant;
use eunoe_proto::record::ChangeKind;
use eunoe_types::{ConversationId, ErasureId, ErrorCode, Kid, NodeId, Outcome, TenantId};
use tokio::time::Instant;

use super::ErasureService;
pub use crate::cascade::Coverage;
use crate::cascade::CurrentShards;
use crate::clearance::{Cause, Obstacle, outage};
use crate::stored::{deferral_of, keep_reference};
use crate::subjects::erasing::{Order, Started};

use eunoe_chat::gate::permit::Refusal;
use eunoe_chat::records::conflict;
use eunoe_chat::storage::cache::by_external_ref;
use eunoe_chat::storage::held::legal_hold;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_cluster::telemetry::metrics;

/// Maximum attempts of a request that races with cancellations of other erasures of its target.
const JOIN_ATTEMPTS: usize = 4;

/// What to erase.
pub enum ErasureTarget {
    /// A person.
    Subject(String),
    /// A conversation.
    Conversation(ConversationName),
    /// The tenant. Requires two people.
    Tenant,
}

/// An erasure request, already validated against the limits.
pub struct ErasureRequest {
    /// What to erase.
    pub target: ErasureTarget,
    /// May be empty, except for a tenant.
    pub request_id: String,
    /// The reason, as numbered in the API.
    pub reason: u8,
    /// Re-key without waiting for the next period.
    pub urgent: bool,
    /// Seconds after the fence during which nothing is destroyed.
    pub hold_s: u32,
    /// A secret that only the requester has. The transparency log commits to it.
    pub nonce: Option<[u8; 32]>,
    /// Whether a DPO accepts that erasing staff destroys the conversations of others that need their key.
    pub includes_others: bool,
    /// Whether the caller may start the erasure. For a tenant, this requires a DPO.
    pub may_start: bool,
    /// Whether the request id is scoped to this person instead of the tenant. A person who requests their own
    /// erasure must neither use up an id that another caller needs nor learn that an id is in use.
    pub own_ids: bool,
    /// The requester's identity, which distinguishes the two people.
    pub person: RequesterIdentity,
}

/// Which erasures a caller may see.
#[derive(Clone)]
pub enum ErasureViewer {
    /// Those of any tenant: the caller acts for all tenants.
    AnyTenant,
    /// All of the tenant's.
    Any,
    /// Those that this person requested. The ticket proves this once the cluster can no longer identify the
    /// requester.
    Requester(RequesterIdentity, Option<Ticket>),
}

/// An erasure and its progress.
pub struct ErasureView {
    /// Its id.
    pub id: ErasureId,
    /// The control group's record.
    pub row: ErasureRow,
    /// Nodes that may still hold a root that can unwrap the erased keys.
    pub missing: Vec<NodeId>,
    /// Whether the cluster uses backups, and the current epoch's key trees have not been exported yet.
    pub unexported: bool,
    /// Nodes whose files may still contain unpurged ciphertext.
    pub unpurged: Vec<NodeId>,
    /// The number of the person's messages that are not encrypted under the erased key and are redacted
    /// instead.
    pub redacted_messages: u64,
    /// Whether its target is a purpose key.
    pub is_of_purpose: bool,
    /// Whether the brake holds it.
    pub is_braked: bool,
}

/// The result of an erasure request.
pub struct ErasureResponse {
    /// The erasure.
    pub view: ErasureView,
    /// Whether this request started it.
    pub created: bool,
    /// The ticket with which the requester opens the receipt's commitment (docs/design/erasure.md#receipts).
    /// `None` if the request did not give the target's name or the key is erased.
    pub ticket: Option<Ticket>,
    /// If the erasure is that of the tenant: the ticket for the request's own erasure, which follows a cancellation.
    pub ticket_after_cancellation: Option<Ticket>,
    /// For a person: those of their linked visitors.
    pub linked_tickets: Vec<Ticket>,
    /// For a tenant: the recipients that no outbox will notify.
    pub recipients: Vec<String>,
    /// For a person whose erasure this request started: the conversations that it found, if that is known.
    pub coverage: Option<Coverage>,
    /// Why the erasure is deferred, as the error for a caller who takes OK for FENCED.
    pub deferral: Option<ApiError>,
}

impl ErasureService {
    /// Requests an erasure and reports whether this call started it. `FENCED` is in effect on every node when
    /// this returns.
    pub async fn erase(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        request: ErasureRequest,
    ) -> ApiResult<ErasureResponse> {
        let mut response = self
            .erase_and_tell_id(tenant_id, caller, request, &mut None)
            .await?;
        response.deferral.take().map_or(Ok(response), Err)
    }

    /// Like [`erase`](Self::erase), but it also returns a deferred erasure. It sets `resolved` to the erasure's id as soon
    /// as that is known, because a call can fail and still have an effect.
    #[boxed]
    pub async fn erase_and_tell_id(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        mut request: ErasureRequest,
        resolved: &mut Option<ErasureId>,
    ) -> ApiResult<ErasureResponse> {
        let started = Instant::now();
        let tenant = match request.target {
            // It ends the copy that a move leaves in its source, or one that is incomplete in its target.
            ErasureTarget::Tenant => self.context.tenant_despite_move(tenant_id).await?,
            ErasureTarget::Subject(_) | ErasureTarget::Conversation(_) => {
                self.context.known_tenant(tenant_id).await?
            }
        };
        // Resolve the name against current state: another node may have assigned it a new key.
        let current = Box::pin(self.pass_barriers(&request.target)).await?;
        let order = Order {
            current,
            ..Box::pin(self.order(&tenant, tenant_id, caller, &mut request)).await?
        };
        *resolved = Some(order.request.id);
        let target = order.request.target;
        let opening = self.commitment_opening(&tenant, &request.target, target)?;
        // Release the keys first: waiting for a quorum may take a long time.
        drop(tenant);
        let linked = Box::pin(self.linked_openings(tenant_id, &order)).await?;
        let recipients = match order.cause == Cause::Tenant {
            true => self.notifier.all_recipients(target)?,
            false => Vec::new(),
        };
        Box::pin(self.note_request(tenant_id, caller, &request.target, target)).await?;
        if let ErasureTarget::Subject(reference) = &request.target {
            retry_conflicts(|| keep_reference(&self.context, order.request.tenant, target, reference))
                .await?;
        }
        let mut deferral = None;
        let (view, created, coverage) = match Box::pin(self.start_or_join(&order, &request.person)).await? {
            Ok((Reply::Erasure { id, created }, coverage)) => {
                *resolved = Some(id);
                let is_own = created && order.cause == Cause::Request;
                (self.confirm_fence(&id, is_own, started).await?, created, coverage)
            }
            Ok((Reply::Rejected(rejection), _)) => return Err(erasure_rejection(rejection)),
            Ok((Reply::Done | Reply::Keys(_), _)) => {
                return Err(ApiError::internal("unexpected reply to an erasure command"));
            }
            Err(obstacle) => {
                let is_new = self.context.erasure_row(&order.request.id)?.is_none();
                let (id, why) = Box::pin(self.defer(&order, obstacle)).await?;
                *resolved = Some(id);
                deferral = Some(why);
                (
                    self.erasure_view(&id)?.ok_or_else(erasure_not_found)?,
                    is_new,
                    None,
                )
            }
        };
        let later = match view.row.target == view.row.tenant && order.cause == Cause::Request {
            true => deferral_of(&self.context, view.row.tenant, target)?,
            false => None,
        };
        let ticket_of = |id: &ErasureId| opening.as_ref()?.ticket(id);
        Ok(ErasureResponse {
            created,
            ticket: ticket_of(&view.id),
            ticket_after_cancellation: later.and_then(|it| ticket_of(&it.request.id)),
            linked_tickets: linked.iter().filter_map(|it| it.ticket(&view.id)).collect(),
            view,
            recipients,
            // The count includes conversations in which only a private note names the person.
            coverage: coverage.filter(|_| !request.own_ids),
            deferral,
        })
    }

    /// Passes the control barrier. For a person, also those that the scan of their conversations needs.
    async fn pass_barriers(&self, target: &ErasureTarget) -> ApiResult<Option<CurrentShards>> {
        let data = async {
            Ok(match target {
                ErasureTarget::Subject(_) => Some(CurrentShards::confirm(&self.context.groups).await),
                ErasureTarget::Conversation(_) | ErasureTarget::Tenant => None,
            })
        };
        let (_, current) = tokio::try_join!(biased; self.context.keys.barrier(), data)?;
        Ok(current)
    }

    /// Resolves a request. Its target becomes the stored spelling.
    async fn order<'a>(
        &self,
        tenant: &Tenant,
        tenant_id: &'a TenantId,
        caller: &'a Caller,
        request: &mut ErasureRequest,
    ) -> ApiResult<Order<'a>> {
        let (mut same_name_keys, spellings) = self.keys_of_name(tenant, &mut request.target)?;
        let id = self.erasure_id(tenant, request, &same_name_keys)?;
        let (id, target) = match self.context.erasure_row(&id)? {
            Some(existing) if !self.has_target(tenant, &existing, &request.target)? => {
                return Err(erasure_rejection(Rejection::RequestIdReused));
            }
            Some(existing) if existing.state.cancelled().is_some() => return Err(cancelled()),
            Some(existing) => (id, existing.target),
            None if !request.may_start => return Err(may_not_start()),
            None => {
                let target = self.target(tenant, &request.target, &same_name_keys).await?;
                // Tickets and cases name a deferred erasure, so it keeps its id.
                let deferral = self.rights.settled_deferral(tenant.key().kid(), target).await?;
                (deferral.map_or(id, |it| it.request.id), target)
            }
        };
        same_name_keys.retain(|kid| *kid != target);
        let two_people = matches!(request.target, ErasureTarget::Tenant);
        // Otherwise the reference would be unusable until the next scheduled re-key.
        let blocks_name = match &request.target {
            ErasureTarget::Conversation(ConversationName::ExternalRef(reference)) => {
                (self.context.keys).is_conversation_name_full(tenant, &by_external_ref(reference))?
            }
            ErasureTarget::Conversation(ConversationName::Id(_))
            | ErasureTarget::Subject(_)
            | ErasureTarget::Tenant => false,
        };
        let command = RequestErasure {
            id,
            target,
            tenant: tenant.key().kid(),
            // Once the key is erased, there is nothing left for a second person to confirm.
            requester: self.requester(target, &id, &request.person)?.unwrap_or_default(),
            two_people,
            reason: request.reason,
            urgent: request.urgent || blocks_name,
            hold_s: request.hold_s,
            same_name_keys,
            nonce: request.nonce.map(|nonce| nonce_commitment(&id.0, &nonce)),
            time: self.context.groups.clock().start_of_wait(),
        };
        let cause = if two_people { Cause::Tenant } else { Cause::Request };
        Ok(Order {
            spellings,
            includes_others: request.includes_others,
            by: Some((tenant_id, caller)),
            ..Order::new(cause, command)
        })
    }

    /// Waits until every node enforces an erasure's fence, and returns the erasure unless it was cancelled. `is_own` says
    /// that this call's command has both created and fenced it.
    async fn confirm_fence(&self, id: &ErasureId, is_own: bool, started: Instant) -> ApiResult<ErasureView> {
        let propagated = match is_own {
            true => self.context.propagate_new_erasure(id).await,
            false => self.context.propagate_fences().await,
        };
        propagated.map_err(ApiError::after_the_effect)?;
        metrics::record_duration(&metrics::FENCE, started.elapsed(), &[]);
        let view = self.erasure_view(id)?;
        let view = view.ok_or_else(|| ApiError::internal("an erasure is missing from the state"))?;
        if view.row.state.cancelled().is_some() {
            return Err(cancelled());
        }
        Ok(view)
    }

    /// Starts an erasure. If another one has already fenced the data, this joins it, so that it can neither delay nor
    /// cancel this request.
    async fn start_or_join(&self, order: &Order<'_>, person: &RequesterIdentity) -> ApiResult<Started> {
        let request = &order.request;
        for _ in 0..JOIN_ATTEMPTS {
            if let Some(id) = Box::pin(self.rights.join_tenant_erasure(order)).await? {
                return Ok(Ok((Reply::Erasure { id, created: false }, None)));
            }
            let started = Box::pin(self.rights.start_erasure(order)).await?;
            let Ok((Reply::Erasure { id, created: false }, _)) = started else {
                return Ok(started);
            };
            if id == request.id {
                return Ok(started);
            }
            // This node may not have applied the other request yet.
            self.context.keys.barrier().await?;
            let other = self.context.erasure_row(&id)?;
            if order.cause == Cause::Request && other.as_ref().is_some_and(|row| row.target == row.tenant) {
                // The tenant was fenced meanwhile.
                continue;
            }
            if let Some(row) = other.filter(|row| row.target != row.tenant) {
                let is_whole = row.target == request.target || request.same_name_keys.contains(&row.target);
                let is_repeated = is_whole && self.requester(row.target, &id, person)? == Some(row.requester);
                // A request for a part must not end the hold of the whole.
                if !is_repeated && (is_whole || row.hold_s == 0) {
                    self.rights.join_erasure(id, request).await?;
                }
                Box::pin(self.rights.hasten_parts(id, request)).await?;
            }
            // Otherwise the other requester cancelled first, and this request starts its own erasure.
            if self
                .context
                .erasure_row(&id)?
                .is_none_or(|row| row.state.cancelled().is_none())
            {
                return Ok(started);
            }
        }
        Err(conflict())
    }

    /// Notes a request in the ledger, unless its target is already fenced.
    async fn note_request(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        target: &ErasureTarget,
        key: Kid,
    ) -> ApiResult<()> {
        if !self.context.groups.is_in_use(key)? {
            return Ok(());
        }
        let ledger = &self.ledger;
        match target {
            ErasureTarget::Subject(_) => {
                ledger
                    .count_erasure(tenant, caller, ChangeKind::SubjectErasure, key)
                    .await
            }
            ErasureTarget::Tenant => {
                ledger
                    .count_erasure(tenant, caller, ChangeKind::TenantErasure, key)
                    .await
            }
            ErasureTarget::Conversation(_) => {
                let Some(cached) = self.conversations.cached(&ConversationId(key.0)).await? else {
                    return Ok(());
                };
                ledger
                    .note_conversation_change(tenant, caller, ChangeKind::ConversationErasure, &cached)
                    .await
            }
        }
    }

    /// Defers an erasure, unless it is the tenant's, and returns its id and the reason. It fails after an outage, which
    /// the caller should outwait.
    async fn defer(&self, order: &Order<'_>, obstacle: Obstacle) -> ApiResult<(ErasureId, ApiError)> {
        let (refused, deferred) = match obstacle {
            Obstacle::Hold => {
                let message = "a legal hold keeps this data; the erasure is recorded and starts when the last hold is released";
                (erasure_rejection(Rejection::Held), legal_hold(message))
            }
            Obstacle::Restore => {
                let message = "a restore is not confirmed; the erasure is recorded and starts when the tenant's DPO confirms it";
                (
                    Refusal::RestoreUnconfirmed.into(),
                    ApiError::precondition("RESTORE_UNCONFIRMED", message),
                )
            }
            Obstacle::Move => {
                let message = "the tenant has started to move; the erasure is recorded, and starts where the tenant is served next";
                (
                    Refusal::Moving.into(),
                    ApiError::precondition("TENANT_MOVING", message),
                )
            }
            Obstacle::Outage => {
                let message = "a data group did not respond; the erasure is recorded and starts when the legal holds can be checked";
                (outage(), ApiError::unavailable("NO_QUORUM", message))
            }
            Obstacle::Restriction(_) | Obstacle::OpenRight => {
                return Err(ApiError::internal("a request waits for a right"));
            }
        };
        let is_outage = obstacle == Obstacle::Outage;
        if order.cause == Cause::Tenant || (is_outage && !self.rights.can_defer()?) {
            return Err(refused);
        }
        let deferred = ApiError {
            outcome: Outcome::Partial,
            ..deferred
        };
        let id = self.rights.defer_erasure(order, obstacle).await?;
        if is_outage {
            Err(deferred)
        } else {
            Ok((id, deferred))
        }
    }

    /// Gives an erasure's target its stored spelling. Returns the keys of that name, and those in use under any spelling.
    fn keys_of_name(&self, tenant: &Tenant, target: &mut ErasureTarget) -> ApiResult<(Vec<Kid>, Vec<Kid>)> {
        Ok(match target {
            ErasureTarget::Subject(subject) => {
                let in_use = self
                    .gate
                    .resolve(tenant, subject, Reach::Named)?
                    .without_waiting(Waiting::BeingErased);
                // They include fenced keys, so that the erasure that fenced one cannot be cancelled while
                // this one is in effect.
                (self.gate.erasure_targets(tenant, subject)?, in_use)
            }
            ErasureTarget::Tenant => (self.context.keys.tenants_in_use(tenant.id())?, Vec::new()),
            ErasureTarget::Conversation(_) => Default::default(),
        })
    }

    /// Returns the key of the erasure's target.
    async fn target(&self, tenant: &Tenant, target: &ErasureTarget, named: &[Kid]) -> ApiResult<Kid> {
        match target {
            ErasureTarget::Subject(_) => named
                .first()
                .copied()
                .ok_or_else(|| ApiError::not_found("subject", "no such subject")),
            ErasureTarget::Conversation(name) => {
                let field = match name {
                    ConversationName::Id(_) => "conversation_id",
                    ConversationName::ExternalRef(_) => "conversation_external_ref",
                };
                let found = async {
                    let id = self.conversations.resolve(tenant, name).await?;
                    self.conversations.conversation(tenant, &id, field).await
                };
                // An erasure request uses other field names for the conversation than a read does.
                let cached = found.await.map_err(|error| ApiError {
                    field: error.field.as_ref().map(|_| field.to_owned()),
                    ..error
                })?;
                Ok(cached.id.kid())
            }
            ErasureTarget::Tenant => Ok(tenant.key().kid()),
        }
    }
}

fn cancelled() -> ApiError {
    let message = "the erasure with this request id was cancelled; a new one needs a new request id";
    ApiError::precondition("CANCELLED", message)
}

fn may_not_start() -> ApiError {
    let message = "a tenant's erasure must be started by the role dpo and confirmed by a second person";
    ApiError::new(ErrorCode::PermissionDenied, "ROLE", message)
}

/// The error for an erasure that does not exist or that the caller may not see.
pub(super) fn erasure_not_found() -> ApiError {
    ApiError::not_found("erasure_id", "no such erasure")
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the other rejections belong to other commands"
)]
pub(super) fn erasure_rejection(rejection: Rejection) -> ApiError {
    match rejection {
        Rejection::RequestIdReused => ApiError::request_id_reused(),
        Rejection::Held => legal_hold("a legal hold keeps data of the tenant; release all holds first"),
        // The name's last erasure is complete, and the name has not been reused.
        Rejection::NoSuchKey | Rejection::KeyErased => {
            ApiError::not_found("target", "nothing with this name exists")
        }
        Rejection::NoSuchErasure => ApiError::not_found("erasure_id", "no such erasure"),
        Rejection::TooLate => ApiError::precondition(
            "TOO_LATE",
            "keys of the erasure are already destroyed, or the target's owner is being erased",
        ),
        Rejection::Superseded => ApiError::precondition(
            "ASKED_AGAIN",
            "the same person's erasure was requested again, and that requester was notified that the data is \
             unreadable",
        ),
        _ => ApiError::internal("the control group rejected an erasure command"),
    }
}
