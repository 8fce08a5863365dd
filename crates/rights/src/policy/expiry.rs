//! The periods after which a policy ends idle conversations, visitors and closed cases.

use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_proto::policy::Expiry;
use eunoe_types::{Kid, TimeMs};

use super::PolicyService;

impl PolicyService {
    /// Returns the periods that apply. Like a retention rule, a shorter one waits a day, in which it can be corrected.
    pub(crate) fn expiry_at(&self, tenant: Kid, now: TimeMs) -> ApiResult<Expiry> {
        let rules = self.gate.rules(tenant)?;
        let Some(policy) = rules.settings.policy.as_ref().filter(|_| rules.pause().is_none()) else {
            return Ok(Expiry::default());
        };
        let mut expiry = policy.expiry.unwrap_or_default();
        let mut version = policy.version;
        let mut since = policy.put_time;
        while expiry != Expiry::default() && stored_time(since).after_days(1) > now {
            if version <= 1 {
                return Ok(Expiry::default());
            }
            let earlier = self.policy_version(tenant, version - 1)?;
            expiry = longest(expiry, earlier.expiry.unwrap_or_default());
            version = earlier.version;
            since = earlier.put_time;
        }
        Ok(expiry)
    }
}

/// Whether a period that started at `since` has ended.
pub(crate) fn has_passed(since: TimeMs, days: u32, now: TimeMs) -> bool {
    days > 0 && since.after_days(days) <= now
}

/// Returns for each period the longer one. 0 means indefinitely.
fn longest(a: Expiry, b: Expiry) -> Expiry {
    let longer = |a: u32, b: u32| if a.min(b) == 0 { 0 } else { a.max(b) };
    Expiry {
        idle_days: longer(a.idle_days, b.idle_days),
        visitor_days: longer(a.visitor_days, b.visitor_days),
        case_days: longer(a.case_days, b.case_days),
    }
}
