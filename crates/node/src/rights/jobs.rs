//! The background work for rights. The control group's leader completes the jobs that calls left, and the
//! releases of holds. It acts on stored state, so a crash or a new leader loses nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control;
use eunoe_core::record::{self, Collection, RecordName};
use eunoe_proto::rights::Cleanup;

use super::family::stored_kid;
use super::holds::expired_days::{self, Done};
use crate::api_error::ApiResult;
use crate::chat::Edge;
use crate::error::NodeError;

/// Interval between rounds.
const INTERVAL: Duration = Duration::from_secs(1);
/// Number of rounds between checks of the day keys that holds pin.
const HOLD_ROUNDS: u64 = 10;
/// Number of jobs read per batch.
const PAGE: usize = 256;

/// What the leader knows of a job from the previous round.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Seen {
    version: u64,
    /// If a hold blocked the job: the number of holds that its tenant had released by then.
    blocked_at: Option<u64>,
}

#[derive(Default)]
struct Runner {
    round: u64,
    jobs: BTreeMap<RecordName, Seen>,
    days: Done,
}

/// Returns the task that runs until the node stops. Between rounds it does not keep the edge alive.
pub(crate) fn run(edge: &Edge) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let (weak, stopping) = (Arc::downgrade(&edge.inner), edge.inner.stopping.clone());
    let rounds = async move {
        let mut runner = Runner::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let Some(inner) = weak.upgrade() else {
                return Ok(());
            };
            let edge = Edge { inner };
            if edge.inner.groups.control().leadership().is_leader
                && edge.inner.keys.unsealed().is_ok()
                && let Err(error) = runner.run_round(&edge).await
            {
                tracing::warn!(
                    reason = error.reason,
                    "background work for rights failed; retrying"
                );
                error.fault.map_or(Ok(()), Err)?;
            }
        }
    };
    async move { stopping.run_until_cancelled(rounds).await.unwrap_or(Ok(())) }
}

impl Runner {
    async fn run_round(&mut self, edge: &Edge) -> ApiResult<()> {
        self.round += 1;
        self.run_jobs(edge).await?;
        edge.continue_index().await?;
        if self.round.is_multiple_of(HOLD_ROUNDS) {
            self.tend_holds(edge).await?;
        }
        Ok(())
    }

    async fn run_jobs(&mut self, edge: &Edge) -> ApiResult<()> {
        let control = edge.inner.groups.control();
        let (earlier, mut after, mut failure) = (std::mem::take(&mut self.jobs), None, None);
        loop {
            let page =
                control.with_view(|view| record::scan_all(view, Collection::Job, after.as_ref(), PAGE))??;
            let Some((last, _)) = page.last() else {
                return failure.map_or(Ok(()), Err);
            };
            after = Some(last.clone());
            for (name, row) in page {
                let (tenant, version) = (name.owner, row.sealed.version);
                let releases = control
                    .with_view(|view| control::rights(view, &tenant))??
                    .map(|row| row.releases);
                let known = earlier.get(&name).filter(|seen| seen.version == version);
                let mut blocked_at = known.and_then(|seen| seen.blocked_at);
                // A new job is left for one round to the call that created it.
                if known.is_some() && blocked_at != releases {
                    let mut cleanup = Cleanup::default();
                    match edge.run_job(tenant, stored_kid(&name.id)?, &mut cleanup).await {
                        Ok(()) => blocked_at = releases.filter(|_| cleanup.pending),
                        Err(error) if error.fault.is_some() => return Err(error),
                        // One failing job must not stop the others.
                        Err(error) => failure = Some(error),
                    }
                }
                self.jobs.insert(name, Seen { version, blocked_at });
            }
        }
    }

    async fn tend_holds(&mut self, edge: &Edge) -> ApiResult<()> {
        let holds = edge
            .inner
            .groups
            .control()
            .with_view(|view| control::holds(view, None))??;
        for (tenant, id, _) in holds.iter().filter(|(_, _, hold)| hold.is_released) {
            edge.finish_release(*tenant, *id).await?;
        }
        let tenants: BTreeSet<_> = holds.iter().map(|(tenant, _, _)| *tenant).collect();
        let mut done = Done::new();
        for tenant in tenants {
            done.extend(expired_days::remove_unheld(edge.records(), tenant, &self.days).await?);
        }
        self.days = done;
        Ok(())
    }
}
