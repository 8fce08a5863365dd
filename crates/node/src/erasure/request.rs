//! Erasure requests and their progress. A request commits a fence, which every later read on every node
//! enforces.

use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{
    self, Command, ErasureRow, ErasureState, KeyState, Rejection, Reply, RequestErasure,
};
use eunoe_custody::Tenant;
use eunoe_evidence::{Ticket, nonce_commitment};
use eunoe_types::{ErasureId, ErrorCode, Fault, Kid, NodeId, TenantId};
use futures::future::join_all;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;

use crate::api_error::{ApiError, ApiResult};
use crate::chat::tokens::{decode_number, encode_number};
use crate::chat::{ConversationName, Edge};
use crate::custody::keys::FENCE_SPREAD;
use crate::groups::wait_changed;
use crate::identity::requester::RequesterIdentity;
use crate::telemetry::metrics;

/// Number of updates buffered for a slow watcher.
const WATCH_BUFFER: usize = 4;
/// How often an erasure is polled when there is no change notification.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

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
}

impl Edge {
    /// Requests an erasure and reports whether this call started it. `FENCED` is in effect on every node when
    /// this returns.
    pub async fn erase(&self, tenant: &TenantId, request: ErasureRequest) -> ApiResult<ErasureResponse> {
        let started = Instant::now();
        self.inner.quota.take(tenant, 1)?;
        let tenant = self.known_tenant(tenant).await?;
        // Resolve the name against current state: another node may have assigned it a new key.
        self.inner.keys.barrier().await?;
        let id = self.erasure_id(&tenant, &request)?;
        let target = match self.erasure_row(&id)? {
            Some(existing) if !self.has_target(&tenant, &existing, &request.target)? => {
                return Err(erasure_rejection(Rejection::RequestIdReused));
            }
            Some(existing) => existing.target,
            None if !request.may_start => {
                let message =
                    "a tenant's erasure must be started by the role dpo and confirmed by a second person";
                return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
            }
            None => self.target(&tenant, &request.target).await?,
        };
        // Once the key is erased, there is nothing left for a second person to confirm.
        let requester = self.requester(target, &id, &request.person)?.unwrap_or_default();
        let mut same_name_keys = match &request.target {
            // Include fenced keys, so that the erasure that fenced one cannot be cancelled while this one is
            // in effect.
            ErasureTarget::Subject(subject) => self.inner.keys.subjects(&tenant, subject)?,
            ErasureTarget::Tenant => self.inner.keys.tenants_in_use(tenant.id())?,
            ErasureTarget::Conversation(_) => Vec::new(),
        };
        same_name_keys.retain(|kid| *kid != target);
        let command = Command::RequestErasure(RequestErasure {
            id,
            target,
            tenant: tenant.key().kid(),
            requester,
            two_people: matches!(request.target, ErasureTarget::Tenant),
            reason: request.reason,
            urgent: request.urgent,
            hold_s: request.hold_s,
            same_name_keys,
            nonce: request.nonce.map(|nonce| nonce_commitment(&id.0, &nonce)),
            time: self.inner.groups.clock().start_of_wait(),
        });
        let opening = self.commitment_opening(&tenant, &request.target, target)?;
        // Release the keys first: waiting for a quorum may take a long time.
        drop(tenant);
        let reply = self.inner.groups.propose_control(command.encode().into()).await?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Erasure { id, created } => {
                self.propagate_fences()
                    .await
                    .map_err(ApiError::after_the_effect)?;
                metrics::record_duration(&metrics::FENCE, started.elapsed(), &[]);
                let view = self.erasure_view(&id)?;
                let view = view.ok_or_else(|| ApiError::internal("an erasure is missing from the state"))?;
                if view.row.state.cancelled().is_some() {
                    let message =
                        "the erasure with this request id was cancelled; a new one needs a new request id";
                    return Err(ApiError::precondition("CANCELLED", message));
                }
                let ticket = opening.and_then(|opening| opening.ticket(&id));
                Ok(ErasureResponse {
                    view,
                    created,
                    ticket,
                })
            }
            Reply::Rejected(rejection) => Err(erasure_rejection(rejection)),
            Reply::Done | Reply::Keys(_) => Err(ApiError::internal("unexpected reply to an erasure command")),
        }
    }

    /// Returns the key of the erasure's target.
    async fn target(&self, tenant: &Tenant, target: &ErasureTarget) -> ApiResult<Kid> {
        match target {
            ErasureTarget::Subject(subject) => {
                let kid = self.inner.keys.known_subject(tenant, subject)?;
                kid.ok_or_else(|| ApiError::not_found("subject", "no such subject"))
            }
            ErasureTarget::Conversation(name) => {
                let field = match name {
                    ConversationName::Id(_) => "conversation_id",
                    ConversationName::ExternalRef(_) => "conversation_external_ref",
                };
                let found = async {
                    let id = self.resolve(tenant, name).await?;
                    self.conversation(tenant, &id, field).await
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

    /// Applies the committed control state on this node and waits for the other nodes to apply it, so that
    /// they reject appends and end streams before the response is sent. A node that does not confirm is
    /// waited for only until the deadline: it applies the fence before it decrypts anything again, and before
    /// it reports a message as readable.
    pub(crate) async fn propagate_fences(&self) -> ApiResult<()> {
        let control_index = self.inner.keys.barrier().await?;
        let control = self.inner.groups.control();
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
            let confirmed = self
                .inner
                .peers
                .await_applied(node, control_index, FENCE_SPREAD)
                .await;
            if let Err(error) = confirmed {
                tracing::debug!(%node, %error, "a node did not confirm that it applied a fence");
                tokio::time::sleep_until(deadline).await;
            }
        });
        join_all(confirmed).await;
        Ok(())
    }

    /// Returns one erasure. Without a tenant, it may belong to any tenant.
    pub async fn erasure(
        &self,
        tenant: Option<&TenantId>,
        id: &ErasureId,
        viewer: &ErasureViewer,
    ) -> ApiResult<ErasureView> {
        self.inner.keys.barrier().await?;
        self.readable_erasure(tenant, id, viewer)
    }

    /// Returns an erasure of this tenant if the viewer may see it. Once the tenant itself is erased, its name
    /// no longer resolves to its key. Its erasures are then visible to callers that act for all tenants, and
    /// to callers whose tenant has no keys either.
    fn readable_erasure(
        &self,
        tenant: Option<&TenantId>,
        id: &ErasureId,
        viewer: &ErasureViewer,
    ) -> ApiResult<ErasureView> {
        let view = self.existing_erasure(id)?;
        if let (None, ErasureViewer::AnyTenant) = (tenant, viewer) {
            return Ok(view);
        }
        let name = tenant;
        let tenant = tenant
            .map(|tenant| self.inner.keys.known_tenant(tenant))
            .transpose()?;
        let named = tenant.flatten();
        let own = named
            .as_ref()
            .filter(|tenant| tenant.key().kid() == view.row.tenant);
        let is_visible = match (viewer, own) {
            (ErasureViewer::Requester(person, ticket), _) => {
                let is_own =
                    own.is_some() && self.requester(view.row.target, id, person)? == Some(view.row.requester);
                is_own || self.is_proven_by(ticket.as_ref(), name, id, &view.row)?
            }
            (ErasureViewer::Any | ErasureViewer::AnyTenant, Some(_)) => true,
            (ErasureViewer::AnyTenant, None) => self.is_erased(&view.row.tenant)?,
            (ErasureViewer::Any, None) => named.is_none() && self.is_erased(&view.row.tenant)?,
        };
        if is_visible {
            Ok(view)
        } else {
            Err(erasure_not_found())
        }
    }

    fn existing_erasure(&self, id: &ErasureId) -> ApiResult<ErasureView> {
        self.erasure_view(id)?.ok_or_else(erasure_not_found)
    }

    fn is_erased(&self, kid: &Kid) -> ApiResult<bool> {
        let control = self.inner.groups.control();
        let row = control.with_view(|view| control::key_state(view, kid))??;
        Ok(row.is_some_and(|row| matches!(row.state, KeyState::Erased { .. })))
    }

    /// Lists a tenant's erasures, newest first, starting after a token. Also returns the next page's token.
    pub async fn erasures(
        &self,
        tenant: &TenantId,
        size: usize,
        token: Option<&str>,
    ) -> ApiResult<(Vec<ErasureView>, Option<String>)> {
        let before = token.map(decode_number).transpose()?;
        let tenant = self.known_tenant(tenant).await?;
        self.inner.keys.barrier().await?;
        let kid = tenant.key().kid();
        let control = self.inner.groups.control();
        let page = control.with_view(|view| {
            let rows = control::erasures_of(view, &kid, before, size + 1)?;
            rows.into_iter()
                .map(|(id, row)| load_erasure_view(view, id, row))
                .collect::<Result<Vec<_>, Fault>>()
        })??;
        let is_last = page.len() <= size;
        let mut page = page;
        page.truncate(size);
        let next = page
            .last()
            .filter(|_| !is_last)
            .map(|view| encode_number(view.row.number));
        Ok((page, next))
    }

    /// Streams an erasure's current state and every later change. The stream ends after the first state that
    /// satisfies `is_final`.
    pub async fn watch_erasure(
        &self,
        tenant: Option<TenantId>,
        id: ErasureId,
        viewer: ErasureViewer,
        is_final: fn(&ErasureView) -> bool,
    ) -> ApiResult<ReceiverStream<ApiResult<ErasureView>>> {
        let first = self.erasure(tenant.as_ref(), &id, &viewer).await?;
        let (out, steps) = mpsc::channel(WATCH_BUFFER);
        let edge = self.clone();
        tokio::spawn(async move {
            let mut applied = edge.inner.groups.control().watch_applied();
            let mut next = Ok(first);
            let mut last: Option<(ErasureRow, Vec<NodeId>, bool)> = None;
            loop {
                applied.mark_unchanged();
                match next {
                    Ok(view) => {
                        let now = Some((view.row.clone(), view.missing.clone(), view.unexported));
                        let ends = is_final(&view);
                        let is_step = now != last && !is_grade_pending(view.row.state, &view.missing);
                        if is_step && out.send(Ok(view)).await.is_err() || ends {
                            return;
                        }
                        last = now;
                    }
                    Err(error) => {
                        // If the caller has disconnected, the error is not needed.
                        let _gone = out.send(Err(error)).await;
                        return;
                    }
                }
                tokio::select! {
                    biased;
                    () = edge.inner.stopping.cancelled() => {
                        next = Err(ApiError::stopping());
                        continue;
                    }
                    () = out.closed() => return,
                    () = wait_changed(&mut applied, WATCH_INTERVAL) => {}
                }
                // Access was checked at the start, so the watcher sees the end even once the requester can no
                // longer be identified.
                next = edge.existing_erasure(&id);
            }
        });
        Ok(ReceiverStream::new(steps))
    }

    pub(crate) fn erasure_row(&self, id: &ErasureId) -> ApiResult<Option<ErasureRow>> {
        Ok(self
            .inner
            .groups
            .control()
            .with_view(|view| control::erasure(view, id))??)
    }

    pub(crate) fn erasure_view(&self, id: &ErasureId) -> ApiResult<Option<ErasureView>> {
        let control = self.inner.groups.control();
        Ok(control.with_view(|view| match control::erasure(view, id)? {
            Some(row) => load_erasure_view(view, *id, row).map(Some),
            None => Ok(None),
        })??)
    }
}

/// Returns whether no holder is missing but the erasure's final grade is not yet recorded. One attestation
/// advances a limited number of erasures, and the next advances the rest. A watcher that saw this state would
/// mistake its grade for the final one.
fn is_grade_pending(state: ErasureState, missing: &[NodeId]) -> bool {
    matches!(state, ErasureState::Destroyed { full: None, .. }) && missing.is_empty()
}

/// The error for an erasure that does not exist or that the caller may not see.
pub(super) fn erasure_not_found() -> ApiError {
    ApiError::not_found("erasure_id", "no such erasure")
}

fn load_erasure_view(view: &dyn StateView, id: ErasureId, row: ErasureRow) -> Result<ErasureView, Fault> {
    let missing = control::missing_holders(view, &row)?;
    let unexported = control::awaits_export(view, false)?;
    let unpurged = control::unpurged_nodes(view, &row)?;
    Ok(ErasureView {
        id,
        row,
        missing,
        unexported,
        unpurged,
    })
}

pub(super) fn erasure_rejection(rejection: Rejection) -> ApiError {
    match rejection {
        Rejection::RequestIdReused => ApiError {
            field: Some("request_id".into()),
            ..ApiError::new(
                ErrorCode::AlreadyExists,
                "REQUEST_ID_REUSED",
                "this request id was used for another request",
            )
        },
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
            "a later erasure of the same name supersedes this one, and its requester was notified that the \
             data is unreadable",
        ),
        Rejection::GenesisDone
        | Rejection::KeyNotErased
        | Rejection::TooFewClocks
        | Rejection::RuleVersionMismatch
        | Rejection::TooManyRules
        | Rejection::NoGenesis
        | Rejection::PagesMissing
        | Rejection::NodeIdUsed
        | Rejection::AddressInUse
        | Rejection::NoSuchNode
        | Rejection::WrongEpoch
        | Rejection::WrongVersion
        | Rejection::NothingToExpand
        | Rejection::WrongAttempt
        | Rejection::WrongChunk
        | Rejection::WrongDigest
        | Rejection::KeyNotFenced
        | Rejection::TooFewHolders
        | Rejection::BadSharing
        | Rejection::NotVerified
        | Rejection::NodeAdmitted
        | Rejection::DestinationConfigured
        | Rejection::Sealed
        | Rejection::SiteMalformed
        | Rejection::SiteNotAllowed
        | Rejection::KeyMismatch
        | Rejection::NotSigned
        | Rejection::BadLease
        | Rejection::LeaseNotExpired
        | Rejection::NodeTooFar
        | Rejection::NotApproved
        | Rejection::TenantCreated
        | Rejection::AnotherLeaving => ApiError::internal("the control group rejected an erasure command"),
    }
}

#[cfg(test)]
mod tests {
    use eunoe_evidence::Grade;
    use eunoe_types::TimeMs;

    use super::*;

    #[test]
    fn erasure_awaiting_its_final_grade_is_not_reported() {
        let state = |full, grade| ErasureState::Destroyed {
            epoch: 1,
            rekeyed: TimeMs(1),
            time: TimeMs(2),
            full,
            grade,
        };
        let open = state(None, Grade::Threshold);
        assert!(is_grade_pending(open, &[]));
        assert!(!is_grade_pending(open, &[NodeId(3)]));
        assert!(!is_grade_pending(state(Some(TimeMs(3)), Grade::Full), &[]));
        let (epoch, time) = (1, TimeMs(1));
        assert!(!is_grade_pending(ErasureState::Rekeyed { epoch, time }, &[]));
    }
}
