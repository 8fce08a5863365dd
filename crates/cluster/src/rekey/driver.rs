//! Drives erasures from FENCED to REKEYED. The control group's leader fences the remaining keys below fenced
//! keys, re-keys when that is due, and deletes obsolete rows. Each step is a command that apply validates. If
//! a leader fails, its successor aborts the unfinished attempt (docs/design/erasure.md, rule R16).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, AttestDestroyed, Command};
use eunoe_types::{Fault, Kid};
use tokio::time::Instant;

use super::attempt::{abort_attempt, rekey};
use super::backlog::{FenceTimers, Now};
use super::proposal::propose;
use super::rekey_error::RekeyError;
use super::reshare;
use super::retry::RekeyRetries;
use super::schedule::due;
use super::unsaved::UnsavedTimer;
use crate::backup::key_export::ExportWait;
use crate::context::NodeContext;
use crate::custody::lease_expiry;
use crate::groups::wait_changed;
use crate::node_error::NodeError;
use crate::signing::attester::KeyRegistration;

/// How often the leader polls for work without a change notification.
const INTERVAL: Duration = Duration::from_millis(500);
/// Minimum delay between polls. Keys are created often and erased rarely, so not every entry needs one.
const POLL_DELAY: Duration = Duration::from_millis(50);
/// Maximum commands that delete replaced rows before the next re-key. Enough for what the largest re-key
/// leaves.
const SWEEPS_MAX: u32 = 64;
/// Delay after a failed attempt.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Runs due re-key steps whenever this node leads the control group. Runs until the node shuts down.
pub async fn drive(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.control_changes.watch();
    let period = Duration::from_secs(shared.config.erasure.epoch_period_s.into());
    let mut waiting = FenceTimers::new(period);
    let mut retries = RekeyRetries::new(period);
    let mut refresh = reshare::ReshareState::default();
    let mut exports = ExportWait::default();
    let mut unsaved = UnsavedTimer::new(period);
    loop {
        changed.mark_unchanged();
        if control.leadership().is_leader && control.with_view(control::epoch)??.is_some() {
            match step(
                &shared,
                &mut waiting,
                &mut refresh,
                &mut exports,
                &mut retries,
                &mut unsaved,
            )
            .await
            {
                Ok(true) => continue,
                Ok(false) => {}
                Err(RekeyError::Fatal(error)) => return Err(error),
                Err(failed) => {
                    tracing::warn!(%failed, "re-key failed; retrying");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
        wait_changed(&mut changed, INTERVAL).await;
        tokio::time::sleep(POLL_DELAY).await;
    }
}

/// Runs one due step and returns whether there was one.
async fn step(
    shared: &Arc<NodeContext>,
    waiting: &mut FenceTimers,
    refresh: &mut reshare::ReshareState,
    exports: &mut ExportWait,
    retries: &mut RekeyRetries,
    unsaved: &mut UnsavedTimer,
) -> Result<bool, RekeyError> {
    let control = shared.groups()?.control().clone();
    if let Some(id) = control.with_view(control::expanding)?? {
        propose(shared, Command::ExpandErasure(id).encode()).await?;
        return Ok(true);
    }
    // Steps that complete earlier erasures come first, because re-keys may run back to back or fail
    // repeatedly.
    if let Some(attestation) = control.with_view(|view| lease_expiry::next_lease_expiry(view, shared))?? {
        propose(shared, Command::LeaseExpired(attestation).encode()).await?;
        return Ok(true);
    }
    if let Some(attestation) = control.with_view(|view| attestation_to_repeat(view, shared))?? {
        propose(shared, Command::AttestDestroyed(attestation).encode()).await?;
        return Ok(true);
    }
    let mut sweeps = 0;
    while sweeps < SWEEPS_MAX && control.with_view(control::sweep_is_due)?? {
        propose(shared, Command::Sweep.encode()).await?;
        sweeps += 1;
    }
    let now = Now {
        time: shared.groups()?.clock().end_of_wait(),
        instant: Instant::now(),
    };
    let keys = control.with_view(|view| due(view, waiting, now))??;
    let waits = keys.is_some() && exports.should_wait(shared)?;
    if let Some(keys) = keys
        && !waits
        && retries.is_due(shared).await?
    {
        return rekey_or_abort(shared, keys, retries).await.map(|()| true);
    }
    let epoch = control.with_view(control::epoch)??;
    if epoch.is_some_and(|epoch| epoch.pending.is_some()) {
        // A previous leader started this attempt, and no due re-key would replace it.
        abort_attempt(shared).await;
        return Ok(true);
    }
    // Any re-key would invalidate an export in progress.
    if waits {
        return Ok(sweeps > 0);
    }
    let is_export_due = control.with_view(|view| unsaved.is_due(view))?? && !exports.should_wait(shared)?;
    let is_rotation_due = control.with_view(control::rotation_is_due)??;
    let is_due = (is_export_due || is_rotation_due) && shared.keyring.unsealed().is_ok();
    if (is_due || reshare::is_due(shared, refresh).await?) && retries.is_due(shared).await? {
        return rekey_or_abort(shared, Vec::new(), retries).await.map(|()| true);
    }
    Ok(sweeps > 0)
}

/// Returns this node's last attestation if it must be repeated. One attestation advances a limited number of
/// erasures, and no other node may have a new one.
fn attestation_to_repeat(
    view: &dyn StateView,
    shared: &NodeContext,
) -> Result<Option<AttestDestroyed>, Fault> {
    if !control::destruction_is_due(view)? || shared.signer.registration_status(view)? != KeyRegistration::Own
    {
        return Ok(None);
    }
    let node = shared.config.node_id;
    Ok(control::holder(view, node)?
        .map(|holder| shared.signer.attest_destroyed(holder.boot, holder.oldest())))
}

async fn rekey_or_abort(
    shared: &Arc<NodeContext>,
    keys: Vec<Kid>,
    retries: &mut RekeyRetries,
) -> Result<(), RekeyError> {
    let mut failed = Vec::new();
    let result = loop {
        match rekey(shared, keys.clone(), &failed).await {
            // The next attempt defers their shares. Each round adds a holder, so the loop ends.
            Err(RekeyError::NotStored(nodes)) => failed.extend(nodes),
            result => break result,
        }
    };
    match &result {
        Ok(()) => retries.succeeded(),
        Err(RekeyError::TooFewShares(_)) => retries.failed(Instant::now()),
        // Other failures are transient.
        Err(_) => {}
    }
    if result.is_err() {
        abort_attempt(shared).await;
    }
    result
}
