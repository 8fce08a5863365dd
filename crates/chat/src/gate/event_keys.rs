//! The keys of the pseudonyms by which audit events name a person (ADR 0071).

use eunoe_boxed::boxed;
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

    /// Returns the key for the pseudonym of a caller, if this node has them. A waiting erasure can be cancelled, so its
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

    /// Returns the keys for a new event about a person: those of all their spellings and linked visitors, because a call
    /// about the person acts on them too. Like [`event_key`](Self::event_key), it includes waiting ones.
    pub fn keys_to_tag(&self, tenant: &TenantId, subject: &str) -> ApiResult<Vec<EventKey>> {
        let Some(tenant) = self.context.keys.known_tenant(tenant)? else {
            return Ok(Vec::new());
        };
        let owned = self.resolve(&tenant, subject, Reach::Owned)?.all();
        let keys = owned.into_iter().map(|kid| self.context.keys.event_key(kid));
        keys.filter_map(Result::transpose).collect()
    }

    /// Returns the keys that find a person's events, in one tenant or with `None` in all.
    #[boxed]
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
            let owned = self.resolve(&tenant, subject, Reach::Owned)?;
            for kid in owned.without_waiting(Waiting::NotServed) {
                keys.extend(self.context.keys.event_key(kid)?);
            }
        }
        Ok(keys)
    }

    /// Like [`keys_to_tag`](Self::keys_to_tag), in one tenant or with `None` in each.
    #[boxed]
    pub async fn keys_to_tag_in(&self, scope: Option<&TenantId>, subject: &str) -> ApiResult<Vec<EventKey>> {
        let mut keys = Vec::new();
        for tenant in self.tenants_in(scope).await? {
            keys.extend(self.keys_to_tag(&tenant, subject)?);
        }
        Ok(keys)
    }
}
