//! Ends what no retention rule covers, for the tenants whose policy has an expiry. The control group's leader runs
//! the passes. Each acts on stored state, so a new leader simply starts one, which reads all keys of those tenants.

mod idle;
mod pass;
mod schedule;
mod visitors;

use std::collections::BTreeMap;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{self, Collection};
use eunoe_types::{Kid, TimeMs};

use super::RightsService;
use crate::cases::awaited::Awaited;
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
                let expiry = self.policies.expiry_at(tenant, now)?;
                if expiry.case_days > 0 {
                    let awaited = memory.awaited.entry(tenant).or_default();
                    unless_fault(Box::pin(self.cases.expire_cases(tenant, awaited, now)).await)?;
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
}
