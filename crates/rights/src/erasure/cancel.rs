//! Cancellation of erasures, which is possible until a key is destroyed.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{
    self, CancelErasure, Command, ErasureRow, ErasureState, Rejection, Reply, RequestErasure,
};
use eunoe_crypto::KeyKind;
use eunoe_types::{ErasureId, ErrorCode, Fault, Kid, Role, TenantId};

use super::ErasureService;
use super::request::{ErasureView, erasure_not_found, erasure_rejection};
use crate::stored::deferral_of;
use crate::subjects::RightsService;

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
        self.check_canceller(tenant, id, by).await?;
        self.cancel_for(tenant, id, by).await
    }

    /// Fails unless an erasure is one of the tenant's, and the caller may cancel it.
    async fn check_canceller(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let erasure = self.rights.own_erasure_row(tenant, id).await?;
        if let ErasureState::Rekeyed { .. } | ErasureState::Destroyed { .. } = erasure.state {
            // This applies to the requester too, whose identity can no longer be verified.
            return Err(erasure_rejection(Rejection::TooLate));
        }
        let parent = self
            .context
            .groups
            .key_state(&erasure.target)?
            .and_then(|key| key.parent);
        if erasure.kind == KeyKind::Subject.tag() && parent.is_some_and(|kid| kid != erasure.tenant) {
            let message = "the key belongs to a purpose that has ended, and its erasure cannot be cancelled";
            return Err(ApiError::precondition("TOO_LATE", message));
        }
        let requester = self.requester(erasure.target, id, &by.person)?;
        let own = requester == Some(erasure.requester) && erasure.kind != KeyKind::Tenant.tag();
        if by.caller.role != Role::Dpo && !own {
            let message = "only a dpo may cancel another person's request or the erasure of a tenant";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
        }
        Ok(())
    }

    /// Cancels an erasure for a caller who may do so.
    #[boxed]
    pub(super) async fn cancel_for(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<ErasureView> {
        let deferred = retry_conflicts(|| self.try_cancel_deferred(tenant, id, by)).await?;
        let people = match &deferred {
            Some(request) => [&[request.target][..], &request.same_name_keys].concat(),
            None => self.rights.cancel_started(tenant, id).await?,
        };
        let finished = async {
            self.context.propagate_fences().await?;
            let view = self.erasure_view(id)?;
            let view = view.ok_or_else(|| ApiError::internal("an erasure is missing from the state"))?;
            let linked = Reach::Linked.of(&self.context.groups, &people)?.all();
            let cases = &self.rights.cases;
            cases
                .note_cancellation(view.row.tenant, &linked, id, Some((tenant, &by.caller)))
                .await?;
            self.rights.finish_reinstatement(view.row.tenant, &people).await?;
            if let Some(request) = &deferred {
                self.cancel_braked_ahead(tenant, request, by).await?;
            }
            if view.row.target == view.row.tenant {
                Box::pin(self.rights.resume_jobs_of(view.row.tenant)).await?;
            }
            ApiResult::Ok(view)
        };
        finished.await.map_err(ApiError::after_the_effect)
    }

    /// Cancels an erasure if it is deferred, and returns its request.
    async fn try_cancel_deferred(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<Option<RequestErasure>> {
        let is_deferred = |row: &ErasureRow| row.state == ErasureState::Deferred;
        let Some(row) = self.context.erasure_row(id)?.filter(is_deferred) else {
            return Ok(None);
        };
        self.context.keys.barrier().await?;
        let deferral = deferral_of(&self.context, row.tenant, row.target)?;
        let Some(deferral) = deferral.filter(|it| it.request.id == *id) else {
            return Ok(None);
        };
        let may_decide = by.caller.role == Role::Dpo;
        self.rights.cancel_deferred(tenant, &deferral, may_decide).await?;
        Ok(Some(deferral.request))
    }
}

impl RightsService {
    /// Returns an erasure of the tenant that has this name now.
    async fn own_erasure_row(&self, tenant: &TenantId, id: &ErasureId) -> ApiResult<ErasureRow> {
        let tenant = self.context.known_tenant(tenant).await?.key().kid();
        if self.context.erasure_row(id)?.is_none() {
            Box::pin(self.settle_deferrals(tenant, Some(id))).await?;
        }
        let erasure = self.context.erasure_row(id)?;
        erasure
            .filter(|row| row.tenant == tenant)
            .ok_or_else(erasure_not_found)
    }

    /// Cancels an erasure that is not deferred, unless the tenant's name has been reused. Returns the keys to reinstate.
    pub(crate) async fn cancel_started(&self, tenant: &TenantId, id: &ErasureId) -> ApiResult<Vec<Kid>> {
        let groups = &self.context.groups;
        for _ in 0..ATTEMPTS {
            let newest_tenant = groups.control().with_view(control::newest_tenant)??;
            // Resolve the name after reading the newest tenant: the command is rejected if a tenant is created later.
            let erasure = self.own_erasure_row(tenant, id).await?;
            let command = Command::CancelErasure(CancelErasure {
                id: *id,
                newest_tenant: Some(newest_tenant),
                time: groups.clock().date_or_own(),
            });
            let people = Box::pin(self.prepare_reinstatement(tenant, id, &erasure)).await?;
            let reply = groups.propose_control(command.encode().into()).await?;
            match Reply::decode(&reply).map_err(Fault::from)? {
                Reply::Done => return Ok(people),
                // The new tenant may have this tenant's name, so look it up again.
                Reply::Rejected(Rejection::TenantCreated) => drop(self.context.keys.barrier().await?),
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
}
