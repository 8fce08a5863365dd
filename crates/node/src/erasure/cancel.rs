//! Taking erasures back, as long as no key is destroyed.

use eunoe_core::control::{self, CancelErasure, Command, ErasureState, Rejection, Reply};
use eunoe_core::{StateView, VERSION_2};
use eunoe_crypto::KeyKind;
use eunoe_types::{ErasureId, ErrorCode, Fault, TenantId};

use super::request::{ErasureView, absent, refused};
use crate::api_error::{ApiError, ApiResult};
use crate::chat::Edge;
use crate::env;
use crate::identity::requester::Asker;

/// Tenants that may be made, one after the other, while one is taken back.
const ATTEMPTS: usize = 8;

/// Who takes an erasure back.
pub struct ErasureCanceller {
    /// Whether it is a dpo, who may any of the tenant; else somebody who may what that person asked for, but no tenant.
    pub is_dpo: bool,
    /// Tells people apart.
    pub person: Asker,
}

/// The newest tenant, as a command may name it: replicas of the first version do not know such commands.
fn known_newest(view: &dyn StateView) -> Result<Option<u64>, Fault> {
    let may_be_named = control::cluster_version(view)? >= Some(VERSION_2);
    may_be_named.then(|| control::newest_tenant(view)).transpose()
}

impl Edge {
    /// Takes an erasure of the tenant's back. What it fenced can be read on every node when this returns and it is
    /// CANCELLED; of very many keys some follow.
    ///
    /// # Errors
    ///
    /// `TOO_LATE` when keys of it are erased, `NOT_FOUND` also for an erasure of a tenant whose name was used again.
    pub async fn cancel_erasure(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
        by: &ErasureCanceller,
    ) -> ApiResult<ErasureView> {
        self.inner.quota.take(tenant, 1)?;
        for _ in 0..ATTEMPTS {
            match self.take_back(tenant, id, by).await? {
                Reply::Done => {
                    self.spread().await.map_err(ApiError::after_the_effect)?;
                    return self
                        .erasure_view(id)?
                        .ok_or_else(|| ApiError::internal("an erasure vanished"));
                }
                // It may have this one's name: that is looked up again.
                Reply::Rejected(Rejection::TenantMade) => {}
                Reply::Rejected(rejection) => return Err(refused(rejection)),
                Reply::Erasure { .. } | Reply::Keys(_) => {
                    return Err(ApiError::internal("an erasure got another reply"));
                }
            }
        }
        Err(ApiError::unavailable(
            "TENANTS_MADE",
            "other tenants are being made; try again",
        ))
    }

    /// Proposes to take it back, if the tenant's name was not used again.
    async fn take_back(&self, tenant: &TenantId, id: &ErasureId, by: &ErasureCanceller) -> ApiResult<Reply> {
        self.inner.keys.barrier().await?;
        let newest_tenant = self.inner.groups.control().with_view(known_newest)??;
        // By its name after that: whichever is made later is refused.
        let tenant = self.known_tenant(tenant).await?;
        let known = self.erasure_row(id)?.ok_or_else(absent)?;
        if known.tenant != tenant.key().kid() {
            return Err(absent());
        }
        if let ErasureState::Rekeyed { .. } | ErasureState::Destroyed { .. } = known.state {
            // Also for whoever asked: nobody knows any more who that was.
            return Err(refused(Rejection::TooLate));
        }
        let requester = self.requester(known.target, id, &by.person)?;
        let own = requester == Some(known.requester) && known.kind != KeyKind::Tenant.tag();
        if !by.is_dpo && !own {
            let message = "a dpo takes back what others asked for, and a tenant's erasure";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
        }
        let command = Command::CancelErasure(CancelErasure {
            id: *id,
            newest_tenant,
            time: env::now(),
        });
        // Waiting for a majority may take long.
        drop(tenant);
        let reply = self.inner.groups.propose_control(command.encode().into()).await?;
        Ok(Reply::decode(&reply).map_err(Fault::from)?)
    }
}
