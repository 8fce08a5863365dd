//! The keys of a tenant that moves between clusters.

use eunoe_core::control::KeyOutcome;
use eunoe_keyring::{ArrivingKey, ArrivingTenant, DepartingKey, Tenant};
use eunoe_types::{Kid, TenantId};
use tokio::time::Instant;

use super::creator::COMMAND_KEYS;
use super::{CREATE_TIMEOUT, Keys, Name, contention};
use crate::api_error::{ApiError, ApiResult};
use crate::env::{self, SystemEntropy};

impl Keys {
    /// Describes a key for the cluster to which its tenant moves. `None` if it is erased.
    pub fn departing_key(&self, tenant: &Tenant, kid: Kid) -> ApiResult<Option<DepartingKey>> {
        self.lookup(|keys, view| keys.departing_key(view, tenant, kid))
    }

    /// Creates the key of an arriving tenant, unless the name has one in use.
    pub async fn create_arriving_tenant(&self, id: &TenantId, arriving: &ArrivingTenant) -> ApiResult<()> {
        self.ensure(&Name::ArrivingTenant(id, arriving)).await.map(drop)
    }

    /// Creates those of an arriving tenant's keys that are missing. Their parents must exist.
    pub async fn create_arriving_keys(&self, tenant: &TenantId, keys: &[ArrivingKey]) -> ApiResult<()> {
        for keys in keys.chunks(COMMAND_KEYS) {
            let deadline = Instant::now() + CREATE_TIMEOUT;
            while let Some(obstacle) = self.try_to_create(tenant, keys).await? {
                if Instant::now() >= deadline {
                    return Err(contention());
                }
                self.prepare_retry(obstacle).await?;
            }
        }
        Ok(())
    }

    /// Returns why a key is still missing, if one is.
    async fn try_to_create(&self, tenant: &TenantId, keys: &[ArrivingKey]) -> ApiResult<Option<KeyOutcome>> {
        let tenant = self.known_tenant(tenant)?.ok_or_else(ApiError::erased)?;
        let mut missing = Vec::new();
        for key in keys {
            let now = env::now();
            match self
                .lookup(|all, view| all.new_arriving_key(view, &tenant, key, now, &mut SystemEntropy))?
            {
                Ok(prepared) => missing.push(prepared),
                Err(existing) if existing == key.kid => {}
                Err(_) => {
                    return Err(ApiError::invalid(
                        "items",
                        "must not have two keys with one locator",
                    ));
                }
            }
        }
        drop(tenant);
        if missing.is_empty() {
            return Ok(None);
        }
        let outcomes = self.while_held(self.creator.create(missing)).await??;
        Ok(outcomes.into_iter().find(|it| *it != KeyOutcome::Created))
    }
}
