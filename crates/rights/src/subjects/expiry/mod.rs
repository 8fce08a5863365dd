//! Ends what no retention rule covers, for the tenants whose policy has an expiry. The control group's leader runs
//! the passes. Each acts on stored state, so a new leader simply starts one, which reads all keys of those tenants.

mod idle;
mod pass;
mod schedule;
mod visitors;

use std::collections::BTreeMap;

use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{self, Collection};
use eunoe_proto::policy::Expiry;
use eunoe_types::{Kid, TimeMs};

use super::RightsService;
use super::cases::Awaited;
use pass::Pass;
use schedule::{Periods, Schedule};

/// Interval between passes, in milliseconds.
pub(super) const INTERVAL_MS: u64 = 6 * 3_600_000;
/// Number of records read per batch.
const PAGE: usize = 256;

/// What a leader remembers between its passes.
#[derive(Default)]
pub(super) struct Memory {
    schedule: Schedule,
    awaited: BTreeMap<Kid, Option<Awaited>>,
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

/// Logs the failure of one part of a pass, so that the others still run.
fn unless_fault<T: Default>(result: ApiResult<T>) -> ApiResult<T> {
    match result {
        Err(error) if error.fault.is_none() => {
            tracing::warn!(
                reason = error.reason,
                "an expiry failed; the next pass repeats it"
            );
            Ok(T::default())
        }
        result => result,
    }
}

impl RightsService {
    /// Runs one pass for all tenants.
    pub(super) async fn expire(&self, memory: &mut Memory, now: TimeMs) -> ApiResult<()> {
        unless_fault(Box::pin(self.notifier.delete_void()).await)?;
        let control = self.context.groups.control();
        let mut after = None;
        let mut periods = BTreeMap::new();
        loop {
            let page = control
                .with_view(|view| record::scan_all(view, Collection::Settings, after.as_ref(), PAGE))??;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            for tenant in page.into_iter().map(|(name, _)| name.owner) {
                let expiry = self.expiry_at(tenant, now)?;
                if expiry.case_days > 0 {
                    let awaited = memory.awaited.entry(tenant).or_default();
                    unless_fault(Box::pin(self.expire_cases(tenant, awaited, now)).await)?;
                }
                let idle = expiry.idle_days;
                let visitor = expiry.visitor_days;
                if idle > 0 || visitor > 0 {
                    periods.insert(tenant, Periods { idle, visitor });
                }
            }
            tokio::task::yield_now().await;
        }
        let schedule = std::mem::take(&mut memory.schedule);
        if periods.is_empty() {
            self.context.changed_keys.stop();
            return Ok(());
        }
        let pass = Pass {
            rights: self,
            periods,
            now,
            schedule,
            idle: idle::Idle::default(),
        };
        memory.schedule = Box::pin(pass.run()).await?;
        Ok(())
    }

    /// Returns the periods that apply. Like a retention rule, a shorter one waits a day, in which it can be corrected.
    pub(in crate::subjects) fn expiry_at(&self, tenant: Kid, now: TimeMs) -> ApiResult<Expiry> {
        let rules = self.gate.rules(tenant)?;
        let Some(policy) = rules
            .settings
            .policy
            .as_ref()
            .filter(|_| rules.unconfirmed_since.is_none())
        else {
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
pub(super) fn has_passed(since: TimeMs, days: u32, now: TimeMs) -> bool {
    days > 0 && since.after_days(days) <= now
}
