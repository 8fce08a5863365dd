//! Drives erasures from FENCED to REKEYED. The control group's leader fences the remaining keys below fenced
//! keys, re-keys when that is due, and deletes obsolete rows. Each step is a command that apply validates. If
//! a leader fails, its successor aborts the unfinished attempt (docs/design/erasure.md, rule R16).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::StateView;
use eunoe_core::control::{
    self, AttestDestroyed, Command, EpochRow, NodeRow, NodeState, Process, Rejection, Reply, RootCommitments,
    ShareEpoch, StartEpoch, SwitchEpoch,
};
use eunoe_crypto::DealtRoot;
use eunoe_custody::{EpochPlan, KeyringError, PreparedEpoch, root_commitments, share_among, sharing_params};
use eunoe_raft::Members;
use eunoe_types::{Fault, Kid, NodeId, limits};
use eunoe_vault::Slot;
use futures::future::{join, join_all};
use tokio::time::{Instant, timeout};

use super::backlog::FenceTimers;
use super::reshare;
use super::retry::RekeyRetries;
use super::schedule::due;
use crate::backup::key_export::ExportWait;
use crate::context::NodeContext;
use crate::custody::attester::KeyRegistration;
use crate::custody::lease_expiry;
use crate::env::{self, SystemEntropy};
use crate::error::NodeError;
use crate::failpoint::{self, Failpoint};
use crate::groups::{COMMAND_TIMEOUT, wait_changed};
use crate::peer::outcome::RootMaterial;
use crate::transparency::log_key;

/// How often the leader polls for work without a change notification.
const INTERVAL: Duration = Duration::from_millis(500);
/// Minimum delay between polls. Keys are created often and erased rarely, so not every entry needs one.
const POLL_DELAY: Duration = Duration::from_millis(50);
/// Maximum staging commands in flight. Other writes queue behind them.
const CHUNKS_IN_FLIGHT: usize = 4;
/// Maximum commands that delete replaced rows before the next re-key. Enough for what the largest re-key
/// leaves.
const SWEEPS_MAX: u32 = 64;
/// How long holders may take to verify an attempt.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(30);
/// Delay after a failed attempt.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Why a re-key attempt failed. Nothing is lost: the next attempt starts from scratch.
#[derive(Debug, thiserror::Error)]
enum RekeyError {
    #[error("this node holds no keys")]
    Sealed,
    #[error("the control group did not commit a re-key step in time")]
    NotCommitted,
    #[error("the control group rejected a re-key step: {0:?}")]
    Refused(Rejection),
    #[error("too few nodes can store shares of a new root: {0}")]
    TooFewHolders(usize),
    #[error("too few vaults stored their shares of the new root: {0}")]
    TooFewShares(usize),
    #[error("too few nodes verified the attempt in time")]
    NotVerified,
    #[error(transparent)]
    Fatal(#[from] NodeError),
}

impl From<Fault> for RekeyError {
    fn from(fault: Fault) -> Self {
        Self::Fatal(fault.into())
    }
}

impl From<KeyringError> for RekeyError {
    fn from(error: KeyringError) -> Self {
        match error {
            KeyringError::Sealed
            | KeyringError::LeaseOver
            | KeyringError::StaleRoot
            | KeyringError::Behind => Self::Sealed,
            KeyringError::WrongRoot
            | KeyringError::NameTaken
            | KeyringError::DayOver
            | KeyringError::Key(_)
            | KeyringError::Seal(_)
            | KeyringError::Fault(_) => Self::Fatal(error.into()),
        }
    }
}

/// Runs due re-key steps whenever this node leads the control group. Runs until the node shuts down.
pub(crate) async fn drive(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.custodian.watch();
    let period = Duration::from_secs(shared.config.erasure.epoch_period_s.into());
    let (mut waiting, mut retries) = (FenceTimers::new(period), RekeyRetries::new(period));
    let (mut refresh, mut exports) = (reshare::ReshareState::default(), ExportWait::default());
    loop {
        changed.mark_unchanged();
        if control.leadership().is_leader && control.with_view(control::epoch)??.is_some() {
            match step(&shared, &mut waiting, &mut refresh, &mut exports, &mut retries).await {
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
    let keys = control.with_view(|view| due(view, waiting, (env::now(), Instant::now())))??;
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
    let is_rotation_due = control.with_view(control::rotation_is_due)?? && shared.keyring.unsealed().is_ok();
    if (is_rotation_due || reshare::is_due(shared, refresh).await?) && retries.is_due(shared).await? {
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

async fn propose(shared: &Arc<NodeContext>, command: impl Into<Bytes>) -> Result<(), RekeyError> {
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
async fn abort_attempt(shared: &Arc<NodeContext>) {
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

/// The processes that receive the new root, and how it is shared among the voters among them and the recovery
/// holders.
struct Recipients {
    processes: Vec<Process>,
    sharing: control::Sharing,
}

/// Selects all admitted nodes that respond, have bound their ids to their disks, and have not permanently
/// retired their keys.
///
/// A selected node counts as a holder and may not start on an empty disk. A node that has not started yet may
/// still need to.
async fn recipients(shared: &Arc<NodeContext>) -> Result<Recipients, RekeyError> {
    let control = shared.groups()?.control().clone();
    let (own, members) = (shared.config.node_id, control.leadership().members);
    let eligible = control.with_view(|view| eligible_holders(view, &members))??;
    // A node outside the group would not learn of the attempt.
    let given = control.with_view(root_recipients)??.into_iter();
    let given: Vec<NodeId> = given.filter(|id| members.nodes.contains_key(id)).collect();
    let others: BTreeSet<NodeId> = given.iter().chain(&eligible.recovery).copied().collect();
    let others = others.into_iter().filter(|id| *id != own);
    let states = join_all(others.map(|id| shared.peers.ping(id))).await;
    let mut started = vec![shared.process()];
    let responses = states.into_iter().flatten().filter(|state| state.started);
    started.extend(responses.map(|state| state.process()));
    let holders = started.iter().map(|process| process.node);
    let holders = holders.filter(|id| eligible.voters.contains(id) || eligible.recovery.contains(id));
    let sharing = share_among(holders, eligible.voters.len() + eligible.suspended);
    started.retain(|process| given.contains(&process.node));
    if sharing.holders.len() < usize::from(sharing.threshold) {
        return Err(RekeyError::TooFewHolders(sharing.holders.len()));
    }
    Ok(Recipients {
        processes: started,
        sharing,
    })
}

/// The nodes that should store shares of the root.
pub(super) struct EligibleHolders {
    pub(crate) voters: Vec<NodeId>,
    /// Number of suspended voters. They store no share, but must not lower the threshold.
    pub(crate) suspended: usize,
    pub(crate) recovery: Vec<NodeId>,
}

/// Returns all eligible holders: the voters, and the recovery holders that are members, provided that there
/// are two voters to verify the re-key.
pub(super) fn eligible_holders(view: &dyn StateView, members: &Members) -> Result<EligibleHolders, Fault> {
    let (sharers, recovery) = (share_recipients(view)?, control::recovery_holders(view)?);
    let barred = control::suspended(view)?;
    let suspended = members.voters.iter().filter(|id| barred.contains(id)).count();
    let voters = members.voters.iter().copied();
    let voters: Vec<NodeId> = voters.filter(|id| sharers.contains(id)).collect();
    let may_join = |id: &NodeId| voters.len() > 1 && sharers.contains(id) && members.nodes.contains_key(id);
    let recovery = recovery.into_iter().filter(may_join);
    Ok(EligibleHolders {
        recovery: recovery
            .take(limits::ROOT_HOLDERS_MAX.saturating_sub(voters.len()))
            .collect(),
        suspended,
        voters,
    })
}

/// Returns the nodes that may receive a root.
pub(crate) fn root_recipients(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let recovery = control::recovery_holders(view)?;
    let given = recipients_in(view)?.map(|node| node.id);
    Ok(given.filter(|id| !recovery.contains(id)).collect())
}

/// Returns the nodes that may receive a share of a newly generated root.
fn share_recipients(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let staying = recipients_in(view)?.filter(|node| node.state != NodeState::Leaving);
    Ok(staying.map(|node| node.id).collect())
}

fn recipients_in(view: &dyn StateView) -> Result<impl Iterator<Item = NodeRow>, Fault> {
    let holders = control::holders(view)?;
    let is_retired = move |id: NodeId| holders.iter().any(|(holder, row)| *holder == id && row.retired);
    let (nodes, suspended) = (control::nodes(view)?.into_iter(), control::suspended(view)?);
    let is_barred = move |id: NodeId| suspended.contains(&id) || is_retired(id);
    Ok(nodes.filter(move |node| node.state.is_admitted() && !is_barred(node.id)))
}

async fn rekey_or_abort(
    shared: &Arc<NodeContext>,
    keys: Vec<Kid>,
    retries: &mut RekeyRetries,
) -> Result<(), RekeyError> {
    let result = rekey(shared, keys).await;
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

/// Re-keys to the next epoch, leaving out these keys. With no keys, only the root and its holders change,
/// plus some page keys during a full re-key.
async fn rekey(shared: &Arc<NodeContext>, keys: Vec<Kid>) -> Result<(), RekeyError> {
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
        time: env::now(),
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
