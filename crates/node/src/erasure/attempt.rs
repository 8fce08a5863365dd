//! One re-key attempt, from its plan to the switch to its epoch.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::control::{
    self, Command, EpochRow, Reply, RootCommitments, ShareEpoch, StartEpoch, SwitchEpoch,
};
use eunoe_crypto::DealtRoot;
use eunoe_custody::{EpochPlan, PreparedEpoch, root_commitments, sharing_params};
use eunoe_types::{Fault, Kid, NodeId};
use eunoe_vault::Slot;
use futures::future::{join, join_all};
use tokio::time::{Instant, timeout};

use super::recipients::{Recipients, recipients};
use super::rekey_error::RekeyError;
use crate::context::NodeContext;
use crate::env::SystemEntropy;
use crate::error::NodeError;
use crate::failpoint::{self, Failpoint};
use crate::groups::{COMMAND_TIMEOUT, wait_changed};
use crate::peer::outcome::RootMaterial;
use crate::transparency::log_key;

/// Maximum staging commands in flight. Other writes queue behind them.
const CHUNKS_IN_FLIGHT: usize = 4;
/// How long holders may take to verify an attempt.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(30);

/// Re-keys to the next epoch, leaving out these keys. With no keys, only the root and its holders change,
/// plus some page keys during a full re-key.
pub(super) async fn rekey(shared: &Arc<NodeContext>, keys: Vec<Kid>) -> Result<(), RekeyError> {
    let control = shared.groups()?.control().clone();
    let count = keys.len();
    let before: EpochRow = control
        .with_view(control::epoch)??
        .ok_or_else(|| Fault::broken("a fenced key is older than the first epoch"))?;
    let (epoch, attempt) = (before.epoch + 1, before.last_attempt + 1);
    let plan = plan(shared, keys).await?;
    let recipients = recipients(shared).await?;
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
            Some(log_key::announce(keys.realm(), (keys.log_key(), &next), epoch))
        }
        None => None,
    };
    stage(shared, chunks).await?;
    let commitments = install(shared, Slot { epoch, attempt }, dealt, &recipients).await?;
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
    let (control, arena) = (shared.groups()?.control().clone(), shared.keyring.arena().clone());
    let make = move || {
        control.with_view(|view| {
            unsealed.prepare_epoch(view, &plan, attempt, sharing, &arena, &mut SystemEntropy)
        })
    };
    let prepared = shared.low_priority(make).await??;
    prepared.map_err(RekeyError::from)
}

/// Sends the new root to the memory of all recipients and its shares to the holders' vaults. Returns the
/// root's public commitments, with the holders whose vaults stored their shares.
async fn install(
    shared: &Arc<NodeContext>,
    slot: Slot,
    dealt: DealtRoot,
    recipients: &Recipients,
) -> Result<RootCommitments, RekeyError> {
    let (own, sharing) = (shared.config.node_id, &recipients.sharing);
    let share_of = |node: NodeId| {
        let position = sharing.holders.binary_search(&node).ok()?;
        dealt.share(position).map(|share| share.encode())
    };
    let mut stored = Vec::new();
    if let Some(share) = share_of(own) {
        let vault = Arc::clone(&shared.vault);
        failpoint::reached(Failpoint::ShareArrived);
        match shared.blocking(move || vault.put(slot, &share)).await? {
            Ok(()) => {
                failpoint::reached(Failpoint::ShareStored);
                stored.push(own);
            }
            Err(error) if error.is_transient() => {
                tracing::warn!(%error, "the vault failed to store its share of a new root");
            }
            Err(error) => return Err(NodeError::from(error).into()),
        }
    }
    // A recovery holder stores a share but never receives the root.
    let is_given = |node: &NodeId| recipients.processes.iter().any(|process| process.node == *node);
    let given = recipients.processes.iter().map(|process| process.node);
    let others: BTreeSet<NodeId> = given.chain(sharing.holders.iter().copied()).collect();
    let others = others.into_iter().filter(|id| *id != own);
    let installs = others.map(async |id| {
        let given = RootMaterial {
            slot,
            root: is_given(&id).then(|| dealt.root().encode()),
            share: share_of(id),
        };
        let is_holder = given.share.is_some();
        let installed = shared.peers.install_root(id, given, &**shared).await;
        (installed.is_ok() && is_holder).then_some(id)
    });
    stored.extend(join_all(installs).await.into_iter().flatten());
    if stored.len() < usize::from(sharing.threshold) {
        return Err(RekeyError::TooFewShares(stored.len()));
    }
    let commitments = root_commitments(&dealt, stored);
    let held = shared.keyring.expect_root(slot.epoch.saturating_sub(1))?;
    shared.keyring.keep_next(dealt.into_root(), held)?;
    Ok(commitments)
}

/// Waits until enough nodes have verified the attempt.
async fn await_verified(shared: &Arc<NodeContext>, attempt: u32) -> Result<(), RekeyError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.custodian.watch();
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

pub(super) async fn propose(shared: &Arc<NodeContext>, command: impl Into<Bytes>) -> Result<(), RekeyError> {
    let reply = shared.groups()?.propose_control(command.into()).await;
    check_reply(&reply.map_err(|_| RekeyError::NotCommitted)?)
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

fn check_reply(reply: &[u8]) -> Result<(), RekeyError> {
    match Reply::decode(reply).map_err(Fault::from)? {
        Reply::Done => Ok(()),
        Reply::Rejected(rejection) => Err(RekeyError::Refused(rejection)),
        Reply::Keys(_) | Reply::Erasure { .. } => Err(RekeyError::NotCommitted),
    }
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
