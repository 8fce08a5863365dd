//! The names under which a person's tokens are revoked. A token states one spelling of one reference, but its revocation
//! covers all spellings and the linked visitors. Only keyed hashes of these names are stored.

use std::collections::BTreeSet;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::ApiResult;
use eunoe_types::{Kid, TenantId};

use super::PolicyGate;
use super::permit::Rules;
use super::resolver::other_spellings;
use crate::storage::reach::Reach;

/// Names all spellings that a tenant's rule turns into `form`. It does not apply under another rule.
fn of_spellings(rules: &Rules, form: &str) -> String {
    format!("\0rule {}\0{form}", rules.settings.reference_rule)
}

fn of_key(kid: &Kid) -> String {
    format!("\0key\0{}", hex::encode(kid.0))
}

impl PolicyGate {
    /// Returns one tenant, or with `None` all whose names the cluster stores.
    pub(super) async fn tenants_in(&self, scope: Option<&TenantId>) -> ApiResult<Vec<TenantId>> {
        if let Some(tenant) = scope {
            return Ok(vec![tenant.clone()]);
        }
        let mut all = Vec::new();
        let mut token = String::new();
        loop {
            let (tenants, next) = self.context.named_tenants(&token).await?;
            all.extend(tenants.iter().filter_map(|(_, name)| TenantId::new(name).ok()));
            if next.is_empty() {
                break;
            }
            token = next;
        }
        Ok(all)
    }

    /// Returns the names that must be revoked with a token's subject, in one tenant or with `None` in all.
    #[boxed]
    pub async fn names_to_revoke(
        &self,
        scope: Option<&TenantId>,
        subject: &str,
    ) -> ApiResult<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        for id in self.tenants_in(scope).await? {
            let Some(tenant) = self.context.keys.known_tenant(&id)? else {
                continue;
            };
            let rules = self.rules(tenant.key().kid())?;
            names.extend(
                other_spellings(&rules, subject)
                    .last()
                    .map(|form| of_spellings(&rules, form)),
            );
            let named = self.resolve(&tenant, subject, Reach::Named)?.all();
            let owned = Reach::Owned.of(&self.context.groups, &named)?.all();
            names.extend(owned.iter().filter(|kid| !named.contains(kid)).map(of_key));
        }
        Ok(names)
    }

    /// Returns the other names under which a token with this subject may be revoked, from this node's state.
    pub fn names_of_token(&self, tenant: &TenantId, subject: &str) -> ApiResult<Vec<String>> {
        let Some(tenant) = self.context.keys.known_tenant(tenant)? else {
            return Ok(Vec::new());
        };
        let rules = self.rules(tenant.key().kid())?;
        if !rules.is_active {
            return Ok(Vec::new());
        }
        let mut names = other_spellings(&rules, subject);
        names.push(of_spellings(&rules, names.last().map_or(subject, String::as_str)));
        names.extend(
            self.resolve(&tenant, subject, Reach::Named)?
                .all()
                .iter()
                .map(of_key),
        );
        Ok(names)
    }
}
