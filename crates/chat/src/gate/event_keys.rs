//! The keys of the pseudonyms by which audit events name a person (ADR 0071).

use eunoe_cluster::api_error::ApiResult;
use eunoe_crypto::EventKey;
use eunoe_types::{Kid, TenantId};

use super::PolicyGate;
use crate::storage::reach::{Reach, Waiting};

impl PolicyGate {
    /// Returns the key id by which events name a tenant, if this node has it.
    pub fn tenant_kid(&self, tenant: &TenantId) -> ApiResult<Option<Kid>> {
        Ok(self.context.keys.known_tenant(tenant)?.map(|it| it.key().kid()))
    }

    /// Returns the key for a new event about a person, if this node has them. A waiting erasure can be cancelled, so its
    /// key still counts.
    pub fn event_key(&self, tenant: &TenantId, subject: &str) -> ApiResult<Option<EventKey>> {
        let Some(tenant) = self.context.keys.known_tenant(tenant)? else {
            return Ok(None);
        };
        match self.resolve(&tenant, subject, Reach::Named)?.all().first() {
            Some(kid) => self.context.keys.event_key(*kid),
            None => Ok(None),
        }
    }

    /// Returns the keys that find a person's events, in one tenant or with `None` in all.
    pub async fn keys_to_find_events(
        &self,
        scope: Option<&TenantId>,
        subject: &str,
    ) -> ApiResult<Vec<EventKey>> {
        self.context.keys.barrier().await?;
        let mut keys = Vec::new();
        for id in self.tenants_in(scope).await? {
            let Some(tenant) = self.context.keys.known_tenant(&id)? else {
                continue;
            };
            let linked = self.resolve(&tenant, subject, Reach::Linked)?;
            for kid in linked.without_waiting(Waiting::NotServed) {
                keys.extend(self.context.keys.event_key(kid)?);
            }
        }
        Ok(keys)
    }

    /// Like [`event_key`](Self::event_key), in one tenant or with `None` in each.
    pub async fn event_keys_in(&self, scope: Option<&TenantId>, subject: &str) -> ApiResult<Vec<EventKey>> {
        let tenants = self.tenants_in(scope).await?;
        let keys = tenants.iter().map(|tenant| self.event_key(tenant, subject));
        keys.filter_map(Result::transpose).collect()
    }
}
