//! Creates tenants and lists them. A name is stored under its tenant's key, so it ends with the tenant's erasure.

use std::sync::Arc;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{self, Collection, Expected, RecordName};
use eunoe_keyring::Tenant;
use eunoe_proto::policy::ListTenantsResponse;
use eunoe_proto::record::TenantName;
use eunoe_types::{Kid, TenantId, limits};

use super::CallContext;
use crate::page_token::{decode_cursor, encode_cursor};

fn record_name(tenant: Kid) -> RecordName {
    RecordName::new(Collection::TenantName, tenant, [])
}

impl CallContext {
    /// Returns a tenant, which is created on first use.
    pub async fn tenant(&self, id: &TenantId) -> ApiResult<Arc<Tenant>> {
        let tenant = self.keys.tenant(id).await?;
        self.refuse_move(tenant.key().kid()).await?;
        self.remember_name(tenant.key().kid(), id).await?;
        Ok(tenant)
    }

    /// Stores a tenant's name, unless this node has done so.
    pub async fn remember_name(&self, kid: Kid, id: &TenantId) -> ApiResult<()> {
        if self.named.get(&kid).is_none() {
            self.named.insert(kid, ());
            if let Err(error) = Box::pin(self.store_name(kid, id)).await {
                // No data depends on the name, and the next call tries again.
                self.named.remove(&kid);
                if error.fault.is_some() {
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    async fn store_name(&self, kid: Kid, id: &TenantId) -> ApiResult<()> {
        let records = self.records();
        if records.get::<TenantName>(&record_name(kid))?.is_some() {
            return Ok(());
        }
        let write = records.put(
            record_name(kid),
            &[kid],
            Expected::Any,
            &TenantName { name: id.to_string() },
        )?;
        self.keys
            .while_held(records.write_control(kid, vec![write]))
            .await?
    }

    /// Returns the name of a tenant's key, from this node's state. A release before 0.2.0 stored none.
    pub fn tenant_name(&self, tenant: Kid) -> ApiResult<Option<TenantId>> {
        let stored = self.records().get::<TenantName>(&record_name(tenant))?;
        Ok(stored.and_then(|it| TenantId::new(&it.value.name).ok()))
    }

    /// Returns a page of the names of the tenants that are not erased.
    pub async fn tenants(&self, page_token: &str) -> ApiResult<ListTenantsResponse> {
        let (tenants, next_page_token) = self.named_tenants(page_token).await?;
        Ok(ListTenantsResponse {
            tenants: tenants.into_iter().map(|(_, name)| name).collect(),
            next_page_token,
        })
    }

    /// Returns a page of those tenants with their keys, and the token of the next.
    pub(crate) async fn named_tenants(&self, page_token: &str) -> ApiResult<(Vec<(Kid, String)>, String)> {
        let (_, after) = decode_cursor(page_token, |list, kid| list == 0 && kid.len() == size_of::<Kid>())?;
        let after = Kid::try_from(&after[..]).ok().map(record_name);
        self.keys.barrier().await?;
        let scan = |view: &dyn eunoe_core::StateView| {
            record::scan_all(view, Collection::TenantName, after.as_ref(), limits::PAGE_MAX)
        };
        let rows = self.groups.control().with_view(scan)??;
        let last = rows.last().filter(|_| rows.len() == limits::PAGE_MAX);
        let next = last.map(|(name, _)| encode_cursor(0, &name.owner.0));
        let mut tenants = Vec::new();
        for (name, row) in rows {
            let opened = self.records().open::<TenantName>(name, row)?;
            tenants.extend(opened.map(|it| (it.name.owner, it.value.name)));
        }
        Ok((tenants, next.unwrap_or_default()))
    }
}
