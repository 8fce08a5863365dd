//! The tasks that keep the records of usage current. While they wait, they do not keep the services alive.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::{usage, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::StateView;
use eunoe_core::record::{self, Collection};
use eunoe_proto::record::StoredUsage;
use eunoe_raft::watch;
use eunoe_types::{Kid, limits};
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::UsageService;
use crate::gate::growth::quota_left;

/// How long a call waits for the measurement that it requested.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The least and the most time between the leader's checks.
const PAUSE: (Duration, Duration) = (Duration::from_secs(5), Duration::from_hours(24));
/// How often a node reports what it has admitted.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// Records that are written concurrently.
const WRITES: usize = 32;

/// Counts the requests for a measurement, and those that one has answered.
#[derive(Default)]
pub(crate) struct Requests {
    made: watch::Sender<u64>,
    answered: watch::Sender<u64>,
}

impl Requests {
    /// Requests a measurement, and returns whether it finished in time.
    pub(super) async fn measured(&self) -> bool {
        self.made.send_modify(|made| *made += 1);
        let number = *self.made.borrow();
        let mut answered = self.answered.subscribe();
        timeout(WAIT_MAX, answered.wait_for(|it| *it >= number))
            .await
            .is_ok()
    }
}

/// Which records a measurement replaces.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    All,
    /// Those of tenants at their quota, whose usage has changed.
    AtQuota,
}

/// Returns the task that measures on request. On the control group's leader it also measures daily, and for a
/// hundredth of the time while a tenant is at its quota, because only a measurement credits erased data.
pub(crate) fn measure(
    service: &Arc<UsageService>,
) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let weak = Arc::downgrade(service);
    let requests = Arc::clone(&service.requests);
    let stopping = service.context.stopping.clone();
    let task = async move {
        let mut made = requests.made.subscribe();
        let mut pause = PAUSE.0;
        let mut last = Instant::now();
        loop {
            wait_changed(&mut made, pause).await;
            let Some(service) = weak.upgrade() else {
                return Ok(());
            };
            let number = *made.borrow();
            let started = Instant::now();
            let leads = service.context.groups.control().leadership().is_leader;
            let is_due = number > *requests.answered.borrow() || (leads && last.elapsed() >= PAUSE.1);
            let scope = match (is_due, leads) {
                (true, _) => Scope::All,
                (false, true) => Scope::AtQuota,
                (false, false) => continue,
            };
            let measured = service.measure(scope).await;
            drop(service);
            pause = (started.elapsed() * 100).clamp(PAUSE.0, PAUSE.1);
            if let Err(error) = measured {
                tracing::debug!(reason = error.reason, "failed to measure the usage; retrying");
                error.fault.map_or(Ok(()), Err)?;
                pause = started.elapsed().max(PAUSE.0);
            } else if scope == Scope::All {
                requests.answered.send_replace(number);
                last = started;
            }
        }
    };
    async move { stopping.run_until_cancelled(task).await.unwrap_or(Ok(())) }
}

/// Returns the task that adds what this node has admitted to the tenants' records.
pub(crate) fn report(
    service: &Arc<UsageService>,
) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let weak = Arc::downgrade(service);
    async move {
        loop {
            sleep(REPORT_INTERVAL).await;
            let Some(service) = weak.upgrade() else {
                return Ok(());
            };
            let unreported = service.gate.unreported.lock().clone();
            for (tenant, bytes) in unreported {
                if let Err(error) = service.report(tenant, bytes).await {
                    error.fault.map_or(Ok(()), Err)?;
                }
            }
        }
    }
}

impl UsageService {
    /// Reports bytes once they are a hundredth of the quota, or reach it.
    async fn report(&self, tenant: Kid, bytes: u64) -> ApiResult<()> {
        let stored = self.stored(tenant)?;
        let Some((quota, left)) = stored.quota_bytes.zip(quota_left(&stored)) else {
            self.gate.unreported.lock().remove(&tenant);
            return Ok(());
        };
        if bytes >= left.min(quota / 100).max(1) {
            let add = |stored: &mut StoredUsage| {
                stored.admitted_bytes = stored.admitted_bytes.saturating_add(bytes)
            };
            self.update(tenant, add).await?;
            self.gate
                .unreported
                .lock()
                .entry(tenant)
                .and_modify(|it| *it -= bytes);
        }
        Ok(())
    }

    async fn measure(&self, scope: Scope) -> ApiResult<()> {
        let groups = &self.context.groups;
        let before = self.records_in(scope)?;
        if before.is_empty() {
            return Ok(());
        }
        let started = groups.clock().date_or_own();
        let found = usage::measure(groups).await?;
        for batch in before.chunks(WRITES) {
            let mut writes = Vec::new();
            for (tenant, old) in batch {
                let found = found.get(tenant).copied().unwrap_or_default();
                let is_same =
                    (old.measured_bytes, old.admitted_before_bytes) == (found.bytes, old.admitted_bytes);
                let replace = move |stored: &mut StoredUsage| {
                    stored.measured_ms = started.0;
                    stored.measured_bytes = found.bytes;
                    stored.conversations = found.conversations;
                    stored.messages = found.messages;
                    stored.admitted_before_bytes = old.admitted_bytes;
                };
                if scope == Scope::All || !is_same {
                    writes.push(self.update(*tenant, replace));
                }
            }
            let mut errors = join_all(writes).await.into_iter().filter_map(Result::err);
            errors
                .find(|error| error.reason != "ERASED")
                .map_or(Ok(()), Err)?;
        }
        self.context.keys.barrier().await.map(drop)
    }

    /// Returns the tenants in a scope, with their records.
    fn records_in(&self, scope: Scope) -> ApiResult<Vec<(Kid, StoredUsage)>> {
        let collection = match scope {
            Scope::All => Collection::TenantName,
            Scope::AtQuota => Collection::Usage,
        };
        let mut found = Vec::new();
        let mut after = None;
        loop {
            let scan =
                |view: &dyn StateView| record::scan_all(view, collection, after.as_ref(), limits::PAGE_MAX);
            let rows = self.context.groups.control().with_view(scan)??;
            if rows.is_empty() {
                return Ok(found);
            }
            for (name, _) in rows {
                let stored = self.stored(name.owner)?;
                if scope == Scope::All || quota_left(&stored) == Some(0) {
                    found.push((name.owner, stored));
                }
                after = Some(name);
            }
        }
    }
}
