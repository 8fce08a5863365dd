//! Cancellation of erasures, which is possible until a key is destroyed.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{
    self, CancelErasure, Command, ErasureRow, ErasureState, Rejection, Reply, RequestErasure,
};
use eunoe_crypto::KeyKind;
use eunoe_types::{ErasureId, ErrorCode, Fault, Kid, Role, TenantId, TimeMs};

use super::ErasureService;
use super::request::{ErasureView, erasure_not_found, erasure_rejection};

/// Maximum attempts of a cancellation that races with the creation of tenants.
const ATTEMPTS: usize = 8;

/// The caller that cancels an erasure.
pub struct ErasureCanceller {
    /// A DPO may cancel any of the tenant's erasures. Other callers may cancel only their own requests, and never the
    /// erasure of a tenant.
    pub caller: Caller,
    /// The caller's identity.
    pub person: RequesterIdentity,
}

impl ErasureService {
    /// Cancels one of the tenant's erasures. When this returns with state CANCELLED, the fenced data is
    /// readable on every node. If the erasure covers very many keys, some are reinstated later.
    ///
    /// # Errors
    ///
    /// `TOO_LATE` if any of its keys are erased. `NOT_FOUND` also for an erasure of a tenant whose name has
    /// been reused.
    #[boxed]
    pub async fn cancel_erasure(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<ErasureView> {
        self.context.quota.take(tenant, 1)?;
        self.cancel(tenant, id, by).await
    }

    /// Like [`Self::cancel_erasure`], as a part of another call.
    pub(super) async fn cancel(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<ErasureView> {
        for _ in 0..ATTEMPTS {
            let (reply, people) = match self.propose_cancellation(tenant, id, by).await {
                Err(error) if error.code == ErrorCode::NotFound && by.caller.role == Role::Dpo => {
                    let request = Box::pin(self.rights.cancel_deferred(tenant, id))
                        .await?
                        .ok_or(error)?;
                    match self.context.erasure_row(id)? {
                        // It started meanwhile, and is cancelled like any other.
                        Some(_) => continue,
                        None => {
                            let people = [&[request.target][..], &request.same_name_keys].concat();
                            self.note_cancellation(tenant, request.tenant, &people, id, by)
                                .await?;
                            self.cancel_braked_ahead(tenant, &request, by)
                                .await
                                .map_err(ApiError::after_the_effect)?;
                            return self.view_of_cancelled(&request);
                        }
                    }
                }
                reply => reply?,
            };
            match reply {
                Reply::Done => {
                    self.context
                        .propagate_fences()
                        .await
                        .map_err(ApiError::after_the_effect)?;
                    let view = self.erasure_view(id)?;
                    let view =
                        view.ok_or_else(|| ApiError::internal("an erasure is missing from the state"))?;
                    self.note_cancellation(tenant, view.row.tenant, &people, id, by)
                        .await?;
                    self.rights
                        .finish_reinstatement(view.row.tenant, &people)
                        .await
                        .map_err(ApiError::after_the_effect)?;
                    if view.row.target == view.row.tenant {
                        let started = Box::pin(self.rights.start_erasures_of(view.row.tenant));
                        started.await.map_err(ApiError::after_the_effect)?;
                    }
                    return Ok(view);
                }
                // The new tenant may have this tenant's name, so look it up again.
                Reply::Rejected(Rejection::TenantCreated) => {}
                Reply::Rejected(rejection) => return Err(erasure_rejection(rejection)),
                Reply::Erasure { .. } | Reply::Keys(_) => {
                    return Err(ApiError::internal("unexpected reply to an erasure command"));
                }
            }
        }
        Err(ApiError::unavailable(
            "TENANTS_MADE",
            "other tenants are being created; try again",
        ))
    }

    /// Records who cancelled an erasure in the cases of its people.
    async fn note_cancellation(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        people: &[Kid],
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<()> {
        let people = Reach::Linked.of(&self.context.groups, people)?.all();
        let noted = self
            .rights
            .cases
            .note_cancellation(tenant, &people, id, Some((tenant_id, &by.caller)));
        noted.await.map_err(ApiError::after_the_effect)
    }

    /// Describes a deferred erasure that was cancelled. It never fenced anything, so it has no row.
    fn view_of_cancelled(&self, request: &RequestErasure) -> ApiResult<ErasureView> {
        let key = self
            .context
            .groups
            .key_state(&request.target)?
            .ok_or_else(erasure_not_found)?;
        let row = ErasureRow {
            number: 0,
            kind: key.kind,
            state: ErasureState::Cancelled {
                time: self.context.groups.clock().date_or_own(),
            },
            reason: request.reason,
            urgent: request.urgent,
            hold_s: request.hold_s,
            target: request.target,
            tenant: request.tenant,
            requester: request.requester,
            commit: key.commit,
            requested: request.time,
            fenced: (TimeMs(0), 0),
            keys: 0,
            left: 0,
            expanding: 0,
            last_erased: 0,
            purged: None,
        };
        Ok(ErasureView {
            id: request.id,
            row,
            missing: Vec::new(),
            unexported: false,
            unpurged: Vec::new(),
            redacted_messages: 0,
            is_of_purpose: false,
            is_braked: false,
        })
    }

    /// Proposes the cancellation, unless the tenant's name has been reused. Also returns the keys to reinstate.
    async fn propose_cancellation(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<(Reply, Vec<Kid>)> {
        self.context.keys.barrier().await?;
        let newest_tenant = self
            .context
            .groups
            .control()
            .with_view(control::newest_tenant)??;
        // Resolve the name after reading the newest tenant: the command is rejected if a tenant is created
        // later.
        let keys = self.context.known_tenant(tenant).await?;
        let erasure = self.context.erasure_row(id)?.ok_or_else(erasure_not_found)?;
        if erasure.tenant != keys.key().kid() {
            return Err(erasure_not_found());
        }
        if let ErasureState::Rekeyed { .. } | ErasureState::Destroyed { .. } = erasure.state {
            // This applies to the requester too, whose identity can no longer be verified.
            return Err(erasure_rejection(Rejection::TooLate));
        }
        let parent = |kid| {
            let key = self.context.groups.key_state(&kid)?;
            ApiResult::Ok(key.and_then(|key| key.parent))
        };
        if erasure.kind == KeyKind::Subject.tag()
            && parent(erasure.target)?.is_some_and(|kid| kid != erasure.tenant)
        {
            let message = "the key belongs to a purpose that has ended, and its erasure cannot be cancelled";
            return Err(ApiError::precondition("TOO_LATE", message));
        }
        let requester = self.requester(erasure.target, id, &by.person)?;
        let own = requester == Some(erasure.requester) && erasure.kind != KeyKind::Tenant.tag();
        if by.caller.role != Role::Dpo && !own {
            let message = "only a dpo may cancel another person's request or the erasure of a tenant";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
        }
        let command = Command::CancelErasure(CancelErasure {
            id: *id,
            newest_tenant: Some(newest_tenant),
            time: self.context.groups.clock().date_or_own(),
        });
        // Release the keys first: waiting for a quorum may take a long time.
        drop(keys);
        let people = Box::pin(self.rights.prepare_reinstatement(tenant, id, &erasure)).await?;
        let reply = self
            .context
            .groups
            .propose_control(command.encode().into())
            .await?;
        Ok((Reply::decode(&reply).map_err(Fault::from)?, people))
    }
}
