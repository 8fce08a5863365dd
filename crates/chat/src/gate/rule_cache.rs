//! Caches what the policy check reads. Entries are invalidated when the control group applies a change,
//! before its position is published, so a read after the control barrier sees every acknowledged change.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{self, Collection, RecordName, Written};
use eunoe_core::{StateView, control};
use eunoe_keyring::ScanCache;
use eunoe_proto::record::{Settings, Status};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, Kid};
use quick_cache::sync::Cache;

use super::growth::{quota_left, usage_name};
use super::permit::Rules;
use crate::call::moves::MovingTenants;
use crate::records::Records;

/// Number of tenants whose rules are cached.
const TENANTS: usize = 1_024;

/// A subject's status, and when it was written.
pub struct CachedStatus {
    /// The decrypted record.
    pub status: Status,
    pub(crate) written: Written,
}

/// The rules of tenants and the statuses of subjects. It holds no reference.
pub struct RuleCache {
    /// The number of the last change that was applied to the entries. Held while entries are added or
    /// removed.
    last_change: Mutex<u64>,
    requires_policy: bool,
    rules: Cache<Kid, Arc<Rules>>,
    /// `None` for a key without a status.
    statuses: ScanCache<Kid, Option<Arc<CachedStatus>>>,
}

impl MovingTenants for RuleCache {
    fn is_moving(&self, records: Records<'_>, tenant: Kid) -> ApiResult<bool> {
        Ok(self.rules(records, tenant)?.is_moving)
    }
}

impl RuleCache {
    /// Creates a cache for the people of this many conversations.
    pub(crate) fn new(conversations: usize, requires_policy: bool) -> Self {
        Self {
            last_change: Mutex::new(0),
            requires_policy,
            rules: Cache::new(TENANTS),
            statuses: ScanCache::new(conversations.saturating_mul(2)),
        }
    }

    /// The number of the last change that the entries reflect.
    pub(crate) fn last_change(&self) -> MutexGuard<'_, u64> {
        self.last_change.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Evicts what has changed, and returns whether anything has.
    pub fn reconcile(&self, view: &dyn StateView) -> Result<bool, Fault> {
        let mut known = self.last_change();
        let last = control::last_rule_change(view)?;
        if last == *known {
            return Ok(false);
        }
        match control::rule_changes(view, *known)? {
            Some(owners) => owners.iter().for_each(|owner| {
                self.rules.remove(owner);
                if !sabotage::is(Sabotage::StaleStatus) {
                    self.statuses.remove(owner);
                }
            }),
            None => {
                self.rules.clear();
                self.statuses.clear();
            }
        }
        *known = last;
        Ok(true)
    }

    /// Runs `insert` unless the value was read before a change that has already been applied to the entries.
    fn fill(&self, read_at: u64, insert: impl FnOnce()) {
        let known = self.last_change();
        if read_at >= *known {
            insert();
        }
    }

    /// Returns a tenant's rules.
    pub(crate) fn rules(&self, records: Records<'_>, tenant: Kid) -> ApiResult<Arc<Rules>> {
        if let Some(rules) = self.rules.get(&tenant) {
            return Ok(rules);
        }
        let name = RecordName::new(Collection::Settings, tenant, []);
        let (read_at, stored, mut rules) = records.groups.control().with_view(|view| {
            let mut settings = Settings::default();
            if control::is_canonical_from_start(view, &tenant)? {
                settings.set_reference_rule(eunoe_proto::policy::ReferenceRule::Canonical);
            }
            let rules = Rules {
                settings,
                settings_index: 0,
                quota_left: None,
                lacks_policy: false,
                is_active: control::rights(view, &tenant)?.is_some(),
                unconfirmed_since: control::unconfirmed_since(view, &tenant)?,
                is_moving: control::is_moving(view, &tenant)?,
            };
            Ok::<_, Fault>((control::last_rule_change(view)?, record::get(view, &name)?, rules))
        })??;
        if let Some(stored) = stored {
            match records.open(name, stored)? {
                Some(settings) => {
                    let first_rule = rules.settings.reference_rule;
                    rules.settings = settings.value;
                    rules.settings.reference_rule = rules.settings.reference_rule.max(first_rule);
                    rules.settings_index = settings.written.index
                }
                // The tenant is fenced. A cancellation makes the record readable again without changing it.
                None => return Ok(Arc::new(rules)),
            }
        }
        rules.lacks_policy = self.requires_policy && rules.settings.policy.is_none();
        rules.is_active |= rules.lacks_policy;
        // After `read_at`, so that any later change evicts the entry.
        let name = usage_name(tenant);
        if let Some(stored) = records
            .groups
            .control()
            .with_view(|view| record::get(view, &name))??
        {
            let Some(usage) = records.open(name, stored)? else {
                return Ok(Arc::new(rules));
            };
            rules.quota_left = quota_left(&usage.value);
        }
        let rules = Arc::new(rules);
        self.fill(read_at, || self.rules.insert(tenant, Arc::clone(&rules)));
        Ok(rules)
    }

    /// Returns the status of a subject key that is in use.
    pub(crate) fn status(&self, records: Records<'_>, kid: Kid) -> ApiResult<Option<Arc<CachedStatus>>> {
        match self.statuses.get(&kid) {
            Some(None) => return Ok(None),
            Some(cached) => return Ok(cached.filter(|_| !records.keys.is_fenced(&kid))),
            None => {}
        }
        let name = RecordName::new(Collection::Status, kid, []);
        let read = |view: &dyn StateView| {
            Ok::<_, Fault>((control::last_rule_change(view)?, record::get(view, &name)?))
        };
        let (read_at, stored) = records.groups.control().with_view(read)??;
        let status = match stored
            .map(|stored| records.open::<Status>(name, stored))
            .transpose()?
        {
            None => None,
            Some(None) => return Ok(None),
            Some(Some(mut opened)) => {
                // Decoding reserves space for four purposes, which is most of an entry's memory.
                opened.value.purposes.shrink_to_fit();
                opened.value.reference = String::new();
                Some(Arc::new(CachedStatus {
                    status: opened.value,
                    written: opened.written,
                }))
            }
        };
        self.fill(read_at, || self.statuses.insert(kid, status.clone()));
        Ok(status)
    }
}
