//! Ends what no retention rule covers, for the tenants whose policy has an expiry. The control group's leader runs
//! the passes. Each acts on stored state, so a new leader simply starts one.

mod idle;
mod visitors;

use std::collections::BTreeMap;

use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{self, Collection};
use eunoe_proto::policy::Expiry;
use eunoe_types::{Kid, TimeMs};

use super::RightsService;

/// Interval between passes, in milliseconds. A pass reads every conversation's head and every person of such a tenant.
pub(super) const INTERVAL_MS: u64 = 6 * 3_600_000;
/// Number of records read per batch.
const PAGE: usize = 256;

/// Returns for each period the longer one. 0 means indefinitely.
fn longest(a: Expiry, b: Expiry) -> Expiry {
    let longer = |a: u32, b: u32| if a.min(b) == 0 { 0 } else { a.max(b) };
    Expiry {
        idle_days: longer(a.idle_days, b.idle_days),
        visitor_days: longer(a.visitor_days, b.visitor_days),
        case_days: longer(a.case_days, b.case_days),
    }
}

/// Logs the failure of one part of a pass, so that the others still run.
fn unless_fault(result: ApiResult<()>) -> ApiResult<()> {
    match result {
        Err(error) if error.fault.is_none() => {
            tracing::warn!(
                reason = error.reason,
                "an expiry failed; the next pass repeats it"
            );
            Ok(())
        }
        result => result,
    }
}

impl RightsService {
    /// Runs one pass for all tenants.
    pub(super) async fn expire(&self, now: TimeMs) -> ApiResult<()> {
        unless_fault(Box::pin(self.notifier.delete_void()).await)?;
        let (control, mut after, mut idle_days) = (self.context.groups.control(), None, BTreeMap::new());
        loop {
            let page = control
                .with_view(|view| record::scan_all(view, Collection::Settings, after.as_ref(), PAGE))??;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            for tenant in page.into_iter().map(|(name, _)| name.owner) {
                let expiry = self.expiry_at(tenant, now)?;
                if expiry.case_days > 0 {
                    unless_fault(Box::pin(self.expire_cases(tenant, now)).await)?;
                }
                if expiry.visitor_days > 0 {
                    unless_fault(Box::pin(self.expire_visitors(tenant, now)).await)?;
                }
                if expiry.idle_days > 0 {
                    idle_days.insert(tenant, expiry.idle_days);
                }
            }
            tokio::task::yield_now().await;
        }
        match idle_days.is_empty() {
            true => Ok(()),
            false => Box::pin(self.close_idle(&idle_days, now)).await,
        }
    }

    /// Returns the periods that apply. Like a retention rule, a shorter one waits a day, in which it can be corrected.
    pub(in crate::rights) fn expiry_at(&self, tenant: Kid, now: TimeMs) -> ApiResult<Expiry> {
        let rules = self.gate.rules(tenant)?;
        let Some(policy) = rules
            .settings
            .policy
            .as_ref()
            .filter(|_| rules.unconfirmed_since.is_none())
        else {
            return Ok(Expiry::default());
        };
        let (mut expiry, mut version, mut since) =
            (policy.expiry.unwrap_or_default(), policy.version, policy.put_time);
        while expiry != Expiry::default() && stored_time(since).after_days(1) > now {
            if version <= 1 {
                return Ok(Expiry::default());
            }
            let earlier = self.policy_version(tenant, version - 1)?;
            (expiry, version, since) = (
                longest(expiry, earlier.expiry.unwrap_or_default()),
                earlier.version,
                earlier.put_time,
            );
        }
        Ok(expiry)
    }
}

/// Whether a period that started at `since` has ended.
pub(super) fn has_passed(since: TimeMs, days: u32, now: TimeMs) -> bool {
    days > 0 && since.after_days(days) <= now
}
