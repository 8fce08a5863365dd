//! Determines the recipients that may hold a person's data.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_chat::gate::permit::Rules;
use eunoe_cluster::api_error::ApiResult;
use eunoe_types::Kid;

use super::Notifier;

/// The purposes whose data each recipient may hold, by the recipient's name.
pub(super) type Audience = BTreeMap<String, BTreeSet<String>>;

impl Notifier {
    /// Returns the names of a tenant's current and former recipients.
    pub(crate) fn all_recipients(&self, tenant: Kid) -> ApiResult<Vec<String>> {
        Ok(self
            .audience(&*self.gate.rules(tenant)?, &[tenant])?
            .into_keys()
            .collect())
    }

    /// Returns the policy's recipients, and the former ones that it still named when one of these keys existed.
    pub(super) fn audience(&self, rules: &Rules, keys: &[Kid]) -> ApiResult<Audience> {
        let mut audience = Audience::new();
        if let Some(policy) = &rules.settings.policy {
            for name in policy.recipients.iter().map(|it| &it.name) {
                let purposes = policy.purposes.iter().filter(|it| it.recipients.contains(name));
                audience.insert(name.clone(), purposes.map(|it| it.name.clone()).collect());
            }
        }
        if rules.settings.former_recipients.is_empty() {
            return Ok(audience);
        }
        let mut oldest = u64::MAX;
        for kid in keys {
            oldest = self
                .context
                .groups
                .key_state(kid)?
                .map_or(oldest, |key| key.created_leaf.min(oldest));
        }
        for former in rules
            .settings
            .former_recipients
            .iter()
            .filter(|it| oldest < it.log_size)
        {
            let purposes = audience.entry(former.name.clone()).or_default();
            purposes.extend(former.purposes.iter().cloned());
        }
        Ok(audience)
    }
}
