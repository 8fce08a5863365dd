//! One re-key attempt, from its plan to the switch to its epoch.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::control::{self, Command, EpochRow, ShareEpoch, StartEpoch, SwitchEpoch};
use eunoe_keyring::{EpochPlan, PreparedEpoch, sharing_params};
use eunoe_types::{Fault, Kid, NodeId};
use eunoe_vault::Slot;
use futures::future::join;
use tokio::time::{Instant, timeout};

use super::distribution::distribute;
use super::proposal::{check_reply, propose};
use super::recipients::recipients;
use super::rekey_error::RekeyError;
use crate::context::NodeContext;
use crate::env::SystemEntropy;
use crate::failpoint::{self, Failpoint};
use crate::groups::{COMMAND_TIMEOUT, wait_changed};
use crate::transparency::log_key;

/// Maximum staging commands in flight. Other writes queue behind them.
const CHUNKS_IN_FLIGHT: usize = 4;
/// How long holders may take to verify an attempt.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(30);

/// Re-keys to the next epoch, leaving out these keys. With no keys, only the root and its holders change,
/// plus some page keys during a full re-key. The `failed` nodes are treated as absent.
pub(super) async fn rekey(
    shared: &Arc<NodeContext>,
    keys: Vec<Kid>,
    failed: &[NodeId],
) -> Result<(), RekeyError> {
    let control = shared.groups()?.control().clone();
    let count = keys.len();
    let before: EpochRow = control
        .with_view(control::epoch)??
        .ok_or_else(|| Fault::broken("a fenced key is older than the first epoch"))?;
    let epoch = before.epoch + 1;
    let attempt = before.last_attempt + 1;
    let plan = plan(shared, keys).await?;
    let recipients = recipients(shared, failed).await?;
    let start = StartEpoch {
        epoch,
        attempt,
        keys: plan.keys.clone(),
        pages: plan.pages.clone(),
        recipients: recipients.processes.clone(),
        sharing: recipients.sharing.clone(),
    };
    propose(shared, Command::StartEpoch(start).encode()).await?;
    failpoint::reached(Failpoint::EpochStarted);
    // If the attempt fails, its root can unwrap every key that is live now.
    let held = shared.keyring.expect_root(before.epoch)?;
    let sharing = sharing_params(&recipients.sharing)?;
    let PreparedEpoch {
        dealt,
        chunks,
        digest,
        log_key,
    } = prepare(shared, plan, attempt, sharing).await?;
    let log_key = match log_key {
        Some(next) => {
            let keys = shared.keyring.unsealed().map_err(|_| RekeyError::Sealed)?;
            Some(log_key::announce(keys.realm(), keys.log_key(), &next, epoch))
        }
        None => None,
    };
    stage(shared, chunks).await?;
    let commitments = distribute(shared, Slot { epoch, attempt }, dealt, &recipients).await?;
    drop(held);
    let share = ShareEpoch {
        attempt,
        commitments,
        log_key,
    };
    propose(shared, Command::ShareEpoch(share).encode()).await?;
    failpoint::reached(Failpoint::SharesProposed);
    await_verified(shared, attempt).await?;
    let switch = SwitchEpoch {
        attempt,
        digest,
        time: shared.groups()?.clock().date_or_own(),
    };
    let submitted = async { failpoint::reached(Failpoint::SwitchProposed) };
    // Order matters: the proposal starts before the failpoint is reached.
    let (switched, ()) = join(propose(shared, Command::SwitchEpoch(switch).encode()), submitted).await;
    switched?;
    tracing::info!(epoch, attempt, keys = count, "switched to a new epoch");
    Ok(())
}

async fn plan(shared: &Arc<NodeContext>, keys: Vec<Kid>) -> Result<EpochPlan, RekeyError> {
    let unsealed = shared.keyring.unsealed().map_err(|_| RekeyError::Sealed)?;
    let control = shared.groups()?.control().clone();
    let planned = shared
        .blocking(move || control.with_view(|view| unsealed.plan_epoch(view, keys)))
        .await??;
    planned.map_err(RekeyError::from)
}

async fn prepare(
    shared: &Arc<NodeContext>,
    plan: EpochPlan,
    attempt: u32,
    sharing: eunoe_crypto::Sharing,
) -> Result<PreparedEpoch, RekeyError> {
    let unsealed = shared.keyring.unsealed().map_err(|_| RekeyError::Sealed)?;
    let control = shared.groups()?.control().clone();
    let arena = shared.keyring.arena().clone();
    let make = move || {
        control.with_view(|view| {
            unsealed.prepare_epoch(view, &plan, attempt, sharing, &arena, &mut SystemEntropy)
        })
    };
    let prepared = shared.low_priority(make).await??;
    prepared.map_err(RekeyError::from)
}

/// Waits until enough nodes have verified the attempt.
async fn await_verified(shared: &Arc<NodeContext>, attempt: u32) -> Result<(), RekeyError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.control_changes.watch();
    let deadline = Instant::now() + VERIFY_TIMEOUT;
    loop {
        changed.mark_unchanged();
        let verified = control.with_view(|view| {
            let epoch = control::epoch(view)?.filter(|epoch| epoch.last_attempt == attempt);
            let root = epoch
                .map(|epoch| control::pending_root(view, &epoch))
                .transpose()?;
            Ok::<_, Fault>(root.flatten().map(|root| root.is_verified()))
        })??;
        match verified {
            // A verifier aborted the attempt.
            None => return Err(RekeyError::NotVerified),
            Some(true) => return Ok(()),
            Some(false) => {}
        }
        let remaining = deadline.saturating_duration_since(Instant::now());
        if remaining.is_zero() {
            return Err(RekeyError::NotVerified);
        }
        wait_changed(&mut changed, remaining).await;
    }
}

/// Stages the prepared chunks. They are ordered and only this node proposes them, so they can be pipelined.
async fn stage(shared: &Arc<NodeContext>, chunks: Vec<Vec<u8>>) -> Result<(), RekeyError> {
    let control = shared.groups()?.control().clone();
    let chunks: Vec<Bytes> = chunks.into_iter().map(Bytes::from).collect();
    for batch in chunks.chunks(CHUNKS_IN_FLIGHT) {
        let replies = timeout(COMMAND_TIMEOUT, control.propose_many(batch.to_vec())).await;
        let replies = replies.map_err(|_| RekeyError::NotCommitted)?;
        // An overloaded node may reject one, and the following ones then arrive out of order.
        let committed: Vec<Bytes> = replies.into_iter().map_while(Result::ok).collect();
        committed.iter().try_for_each(|reply| check_reply(reply))?;
        for chunk in &batch[committed.len()..] {
            propose(shared, chunk.clone()).await?;
        }
        failpoint::reached(Failpoint::ChunkProposed);
    }
    Ok(())
}

/// Aborts an attempt that will not be finished, which unfreezes its pages.
pub(super) async fn abort_attempt(shared: &Arc<NodeContext>) {
    let Ok(groups) = shared.groups() else { return };
    let epoch = groups.control().with_view(control::epoch);
    if let Ok(Ok(Some(epoch))) = epoch
        && epoch.pending.is_some()
    {
        let command = Command::AbortEpoch {
            attempt: epoch.last_attempt,
        };
        if let Err(failed) = propose(shared, command.encode()).await {
            tracing::warn!(%failed, "failed to abort a re-key attempt");
        }
    }
}
