//! The background work for rights. The control group's leader completes the jobs that calls left, and the
//! releases of holds, and runs the passes of expiry. It acts on stored state, so a crash or a new leader loses nothing.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use eunoe_chat::storage::keeping::{Keeping, Kept};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control;
use eunoe_core::record::{self, Collection, RecordName};
use eunoe_proto::rights::Cleanup;
use eunoe_types::TimeMs;

use super::overdue::days::{self, Done};
use super::{RightsService, expiry};
use crate::stored::stored_kid;

/// Interval between rounds.
const INTERVAL: Duration = Duration::from_secs(1);
/// Number of rounds between checks of the day keys that holds and restrictions keep.
const HOLD_ROUNDS: u64 = 10;
/// Number of rounds between attempts of a blocked job, whose obstacle may also have expired.
const RETRY_ROUNDS: u64 = 3_600;
/// Number of jobs read per batch.
const PAGE: usize = 256;

/// What the leader knows of a job from the previous round.
struct Seen {
    version: u64,
    /// Set if its last run has left work.
    blocked_by: Option<Kept>,
}

#[derive(Default)]
struct Runner {
    round: u64,
    jobs: BTreeMap<RecordName, Seen>,
    days: Done,
}

/// Returns the task that runs until the node stops. Between rounds it does not keep the services alive.
pub(crate) fn run(rights: &Arc<RightsService>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let stopping = rights.context.stopping.clone();
    let rights = Arc::downgrade(rights);
    let passes = run_expiry(rights.clone());
    let rounds = async move {
        let mut runner = Runner::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let Some(rights) = rights.upgrade() else {
                return Ok(());
            };
            if rights.context.groups.control().leadership().is_leader
                && rights.context.keys.unsealed().is_ok()
                && let Err(error) = runner.run_round(&rights).await
            {
                tracing::warn!(
                    reason = error.reason,
                    "background work for rights failed; retrying"
                );
                error.fault.map_or(Ok(()), Err)?;
            }
        }
    };
    let both = async move { tokio::try_join!(Box::pin(rounds), Box::pin(passes)).map(drop) };
    async move { stopping.run_until_cancelled(both).await.unwrap_or(Ok(())) }
}

/// Runs the passes of expiry concurrently with the rounds, which a long pass must not delay.
async fn run_expiry(rights: Weak<RightsService>) -> Result<(), NodeError> {
    let mut due = TimeMs(0);
    let mut memory = expiry::Memory::default();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(rights) = rights.upgrade() else {
            return Ok(());
        };
        let groups = &rights.context.groups;
        let now = rights.context.groups.clock().expiry_time();
        if !groups.control().leadership().is_leader {
            rights.context.changed_keys.stop();
            memory = expiry::Memory::default();
        } else if now > due && rights.context.keys.unsealed().is_ok() {
            due = TimeMs(now.0 + expiry::INTERVAL_MS);
            if let Err(error) = Box::pin(rights.expire(&mut memory, now)).await {
                tracing::warn!(
                    reason = error.reason,
                    "an expiry failed; the next pass repeats it"
                );
                error.fault.map_or(Ok(()), Err)?;
            }
        }
    }
}

impl Runner {
    async fn run_round(&mut self, rights: &RightsService) -> ApiResult<()> {
        self.round += 1;
        self.run_jobs(rights).await?;

        if self.round.is_multiple_of(HOLD_ROUNDS) {
            self.tend_holds(rights).await?;
        }
        Ok(())
    }

    async fn run_jobs(&mut self, rights: &RightsService) -> ApiResult<()> {
        let control = rights.context.groups.control();
        let earlier = std::mem::take(&mut self.jobs);
        let mut after = None;
        let mut failure = None;
        loop {
            let page =
                control.with_view(|view| record::scan_all(view, Collection::Job, after.as_ref(), PAGE))??;
            let Some((last, _)) = page.last() else {
                return failure.map_or(Ok(()), Err);
            };
            after = Some(last.clone());
            for (name, row) in page {
                let tenant = name.owner;
                if control.with_view(|view| control::is_moving(view, &tenant))?? {
                    // Once the move has ended, the job counts as new.
                    continue;
                }
                let version = row.sealed.version;
                let known = earlier.get(&name).filter(|seen| seen.version == version);
                let mut blocked_by = known.and_then(|seen| seen.blocked_by.clone());
                let is_due = match &blocked_by {
                    Some(_) if self.round.is_multiple_of(RETRY_ROUNDS) => true,
                    Some(kept) => Keeping::of(rights.context.records(), tenant).may_be_freed(kept)?,
                    // A new job is left for one round to the call that created it.
                    None => known.is_some(),
                };
                if is_due {
                    let mut cleanup = Cleanup::default();
                    match rights.run_job(tenant, stored_kid(&name.id)?, &mut cleanup).await {
                        Ok(kept) => blocked_by = cleanup.pending.then_some(kept),
                        Err(error) if error.fault.is_some() => return Err(error),
                        // One failing job must not stop the others.
                        Err(error) => failure = Some(error),
                    }
                }
                self.jobs.insert(name, Seen { version, blocked_by });
            }
        }
    }

    async fn tend_holds(&mut self, rights: &RightsService) -> ApiResult<()> {
        let holds = rights
            .context
            .groups
            .control()
            .with_view(|view| control::holds(view, None))??;
        for (tenant, id, _) in holds.iter().filter(|(_, _, hold)| hold.is_released) {
            rights.finish_release(*tenant, *id).await?;
        }
        self.days = Box::pin(days::remove_unkept(rights, &self.days)).await?;
        Ok(())
    }
}
