//! Reconciles this node's key material with the control group's applied state (docs/design/erasure.md, rule
//! R4): caches, the root in memory, the shares in the vault, and its attestation of what it destroyed. Every
//! action is driven by state, never by having seen a log entry.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, EpochRow, RootRow, VaultRolledBack};
use eunoe_types::Fault;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_vault::{Slot, VaultError};
use tokio::time::Instant;

use super::share_cleanup::Retention;
use super::{key_registration, share_cleanup};
use crate::backup::key_export;
use crate::context::NodeContext;
use crate::failpoint::{self, Failpoint};
use crate::groups::wait_changed;
use crate::node_error::NodeError;
use crate::signing::attester;
use crate::telemetry::metrics;

/// Interval between checks while work in progress still holds keys of a former root.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often the vault is scanned without a change notification, so that shares from a rolled-back vault are
/// destroyed.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long content keys may stay in memory after a fence. No caller receives them once the fence is applied.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// How often the current root's share is read. An unreadable share counts as lost, and the root is reshared.
const READ_INTERVAL: Duration = Duration::from_mins(1);

/// Returns the vault slot for this node's share of a root.
pub fn slot_of(epoch: &EpochRow) -> Result<Slot, Fault> {
    let attempt =
        u32::try_from(epoch.attempt).map_err(|_| Fault::broken("the epoch's attempt number is malformed"))?;
    Ok(Slot {
        epoch: epoch.epoch,
        attempt,
    })
}

/// Returns the vault slot for the share of the root being prepared, if any.
pub(crate) fn pending_slot(epoch: &EpochRow) -> Option<Slot> {
    let (epoch, attempt) = epoch.preparing()?;
    Some(Slot { epoch, attempt })
}

/// Returns whether a root may still be needed: it is the current one, or its switch may be committed but not
/// yet applied here (docs/design/erasure.md#erasure-flow).
fn is_needed(slot: Slot, epoch: &EpochRow, current: Slot) -> bool {
    let is_later = slot.epoch > epoch.epoch && slot.attempt > epoch.last_attempt;
    slot == current || pending_slot(epoch) == Some(slot) || is_later
}

/// Periodically removes what remains of fenced keys from the keyring. Runs until the node shuts down.
pub async fn sweep_keyring(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        let keyring = Arc::clone(&shared.keyring);
        shared.blocking(move || keyring.sweep()).await?;
    }
}

/// Destroys obsolete roots and records an attestation of that. Runs until the node shuts down.
pub async fn destroy_old_roots(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut changed = shared.control_changes.watch();
    let mut done = None;
    let mut next_scan = Instant::now();
    let mut share_read = ShareReadState::default();
    loop {
        changed.mark_unchanged();
        // Keys are created often and epochs change rarely, so scan the vault only when the set of needed
        // roots may have changed.
        let is_due = |epoch: &EpochRow| done != Some(needed_roots_key(epoch)) || Instant::now() >= next_scan;
        // Both come from one view: a later root may no longer need a share that this epoch's root does.
        let due = shared.groups()?.control().with_view(|view| {
            let epoch = control::epoch(view)?.filter(is_due);
            let due = epoch.map(|epoch| Ok::<_, Fault>((epoch, retention(view, &shared)?)));
            due.transpose()
        })??;
        if let Some((epoch, retention)) = due {
            let (remaining, oldest) =
                destroy_obsolete_shares(&shared, &epoch, retention, &mut share_read).await?;
            shared.signer.update_vault_class(&shared.config, &*shared.vault);
            // Attest even while shares remain: epochs may change faster than a vault deletes.
            let is_attested = match oldest {
                Some(oldest) => attest(&shared, oldest).await?,
                None => false,
            };
            done = (is_attested && remaining == RemainingRoots::Nothing).then(|| needed_roots_key(&epoch));
            if done.is_none() {
                match remaining {
                    // An export and a reshare are recorded in the control group.
                    RemainingRoots::Retained => wait_changed(&mut changed, INTERVAL).await,
                    RemainingRoots::InVault => tokio::time::sleep(INTERVAL).await,
                    RemainingRoots::InMemory | RemainingRoots::Nothing => {
                        tokio::time::sleep(DRAIN_POLL_INTERVAL).await
                    }
                }
                continue;
            }
        }
        let now = Instant::now();
        // Advance this before bootstrap too: waiting for a time in the past would be a busy loop.
        if now >= next_scan {
            next_scan = now + INTERVAL;
        }
        wait_changed(&mut changed, next_scan - now).await;
    }
}

/// Returns which shares of former roots this node retains.
fn retention(view: &dyn StateView, shared: &NodeContext) -> Result<Retention, Fault> {
    let own = shared.config.node_id;
    Ok(Retention {
        slots: control::retained_shares(view, own)?
            .into_iter()
            .map(Slot::from)
            .collect(),
        first_from: control::oldest_retained_epoch(view, own, key_export::can_export(shared))?,
    })
}

/// Returns the fields that determine which roots are needed.
fn needed_roots_key(epoch: &EpochRow) -> (u64, u64, u32, bool) {
    (
        epoch.epoch,
        epoch.attempt,
        epoch.last_attempt,
        epoch.pending.is_some(),
    )
}

/// The result of the last read of the current root's share.
#[derive(Default)]
struct ShareReadState {
    last: Option<(Slot, Instant)>,
    is_readable: bool,
}

impl ShareReadState {
    fn is_due(&self, current: Slot) -> bool {
        let was_read = |(slot, at): (Slot, Instant)| slot == current && Instant::now() < at + READ_INTERVAL;
        !self.last.is_some_and(was_read)
    }

    fn record(&mut self, current: Slot, read: Result<(), VaultError>) {
        self.last = Some((current, Instant::now()));
        self.is_readable = read.is_ok();
        if let Err(error) = read {
            tracing::error!(
                %error,
                "failed to read the root share in this node's vault; it counts as lost"
            );
        }
    }
}

/// What this node may still hold of roots before the current one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RemainingRoots {
    /// Nothing, and no more can arrive.
    Nothing,
    /// Work in progress holds keys.
    InMemory,
    /// The vault's deletion is deferred, or the vault is unresponsive.
    InVault,
    /// A share that is retained: that of the last exported key trees until the current ones are exported, or
    /// one that decrypts this node's deferred share until the root is reshared.
    Retained,
}

/// Stops the use of the keys of earlier epochs, and returns whether they are gone from memory.
async fn wipe_former_keys(shared: &Arc<NodeContext>, epoch: &EpochRow) -> Result<bool, NodeError> {
    let is_new = || owes_attestation(shared, epoch.epoch).unwrap_or_default();
    failpoint::reached_if(Failpoint::SwitchApplied, is_new);
    shared.keyring.refuse_before(epoch);
    if shared.keyring.has_stale_search_index() {
        let keyring = Arc::clone(&shared.keyring);
        let control = shared.groups()?.control().clone();
        let forget = move || control.with_view(|view| keyring.forget_erased(view));
        shared.blocking(forget).await???;
    }
    // Another epoch may start while this one's keys drain. The caller checks the state again.
    let is_drained = shared.keyring.former_is_gone(epoch);
    failpoint::reached_if(Failpoint::RootWiped, || is_drained && is_new());
    Ok(is_drained)
}

/// Destroys obsolete shares and returns what remains. Once no old root is in memory or in flight, only the
/// shares that the vault lists remain, and this also returns the oldest epoch whose keys they can unwrap.
async fn destroy_obsolete_shares(
    shared: &Arc<NodeContext>,
    epoch: &EpochRow,
    retention: Retention,
    share_read: &mut ShareReadState,
) -> Result<(RemainingRoots, Option<u64>), NodeError> {
    if sabotage::is(Sabotage::AttestBeforeDestroy) && attest(shared, epoch.epoch).await? {
        tokio::time::sleep(INTERVAL).await;
    }
    let is_drained = wipe_former_keys(shared, epoch).await?;
    let current = slot_of(epoch)?;
    let now = epoch.clone();
    let vault = Arc::clone(&shared.vault);
    let read_due = share_read.is_due(current);
    let newest_time = shared.groups()?.control().with_view(control::newest_time)??;
    let scanned = shared.blocking(move || {
        vault.time_passed(newest_time);
        let slots = share_cleanup::destroy_obsolete_shares(&*vault, &retention, |slot| {
            is_needed(slot, &now, current)
        })?;
        let is_listed = slots.needed.contains(&current);
        let read = match (is_listed && read_due).then(|| vault.get(current).map(drop)) {
            Some(Err(error)) if error.is_transient() => return Err(error),
            read => read,
        };
        Ok((slots, is_listed, read))
    });
    let scanned = scanned.await?;
    let is_unresponsive = scanned.as_ref().is_err_and(VaultError::is_transient);
    shared.set_vault_is_unresponsive(is_unresponsive);
    let (slots, is_listed, read) = match scanned {
        Ok(scanned) => scanned,
        Err(error @ VaultError::Gone(_)) => {
            tracing::error!(%error, "this node's root share counts as lost; do not restart it before the \
                 other nodes have reshared the root");
            shared.set_keeps_share(false);
            return Ok((RemainingRoots::InVault, None));
        }
        Err(error) if error.is_transient() => {
            tracing::warn!(%error, "the vault is unresponsive; retrying");
            return Ok((RemainingRoots::InVault, None));
        }
        Err(error) => return Err(error.into()),
    };
    if let Some(read) = read {
        share_read.record(current, read);
    }
    shared.set_keeps_share(is_listed && share_read.is_readable);
    if !slots.destroyed.is_empty() {
        tracing::info!(
            shares = slots.destroyed.len(),
            "shares of old roots were destroyed in the vault"
        );
    }
    for slot in slots.destroyed {
        report_rollback(shared, slot).await?;
    }
    let oldest = is_drained.then(|| oldest_remaining_epoch(shared, epoch, &slots.old));
    let is_clean = slots.old.iter().all(|slot| slots.retained.contains(slot));
    let remaining = match (is_clean, is_drained) {
        (true, true) if !slots.retained.is_empty() => RemainingRoots::Retained,
        (true, true) => RemainingRoots::Nothing,
        (true, false) => RemainingRoots::InMemory,
        (false, _) => RemainingRoots::InVault,
    };
    Ok((remaining, oldest.transpose()?))
}

/// Returns the oldest epoch whose keys can be unwrapped from what this node holds: the `old` shares in its
/// vault, or the current root.
fn oldest_remaining_epoch(shared: &NodeContext, epoch: &EpochRow, old: &[Slot]) -> Result<u64, NodeError> {
    if old.is_empty() {
        return Ok(epoch.epoch);
    }
    let roots = shared.groups()?.control().with_view(control::roots)??;
    Ok(oldest_unwrappable_epoch(old, epoch.epoch, &roots))
}

fn oldest_unwrappable_epoch(old: &[Slot], current: u64, roots: &[(u64, u64, RootRow)]) -> u64 {
    let unwraps = |slot: &Slot| {
        let name = (slot.epoch, u64::from(slot.attempt));
        let root = roots
            .iter()
            .find(|(epoch, attempt, _)| (*epoch, *attempt) == name);
        // An unknown share may be from an aborted attempt, whose root can unwrap the previous epoch's keys.
        root.map_or(slot.epoch.saturating_sub(1), |(_, _, root)| root.unwraps_epoch)
    };
    // Shares of later epochs cannot unwrap anything older.
    let first = old.iter().take_while(|slot| slot.epoch == old[0].epoch);
    first.map(unwraps).fold(current, u64::min)
}

/// Records that the vault contained a share that this node had attested as destroyed, which means that the
/// vault was rolled back to a copy.
async fn report_rollback(shared: &Arc<NodeContext>, slot: Slot) -> Result<(), NodeError> {
    let groups = shared.groups()?;
    let own = shared.config.node_id;
    let holder = groups.control().with_view(|view| control::holder(view, own))??;
    if holder.is_none_or(|holder| slot.epoch >= holder.share) {
        return Ok(());
    }
    metrics::count(&metrics::VAULT_ROLLBACKS, 1, &[]);
    tracing::error!(
        epoch = slot.epoch,
        attempt = slot.attempt,
        "a destroyed share reappeared in the vault and was destroyed again: the vault was rolled back to a \
         copy"
    );
    let command = Command::VaultRolledBack(shared.signer.sign(VaultRolledBack {
        node: own,
        boot: shared.boot,
        epoch: slot.epoch,
        attempt: slot.attempt,
        signature: attester::UNSIGNED,
    }));
    if let Err(error) = groups.propose_control(command.encode().into()).await {
        tracing::warn!(%error, "failed to record the vault rollback");
    }
    Ok(())
}

/// Attests that nothing on this node can unwrap keys from before epoch `oldest`, unless that is already
/// recorded. Call this only when it is true. Returns false if the attestation was not committed.
async fn attest(shared: &Arc<NodeContext>, oldest: u64) -> Result<bool, NodeError> {
    if !owes_attestation(shared, oldest)? {
        return Ok(true);
    }
    failpoint::reached(Failpoint::ShareDestroyed);
    // An attestation counts only if the node's key is registered.
    match key_registration::ensure_registered(shared).await? {
        attester::KeyRegistration::Own => {}
        attester::KeyRegistration::NotYet => return Ok(false),
        // The node cannot attest anything, so erasures list it as missing.
        attester::KeyRegistration::Others => return Ok(true),
    }
    let command = Command::AttestDestroyed(shared.signer.attest_destroyed(shared.boot, oldest));
    let proposed = shared.groups()?.propose_control(command.encode().into()).await;
    if let Err(error) = &proposed {
        tracing::warn!(%error, "the destruction of old roots is not recorded yet");
    } else {
        failpoint::reached(Failpoint::Attested);
    }
    Ok(proposed.is_ok())
}

/// Returns whether this node has yet to attest that nothing on it can unwrap keys from before epoch `oldest`.
fn owes_attestation(shared: &NodeContext, oldest: u64) -> Result<bool, NodeError> {
    let groups = shared.groups()?;
    let own = shared.config.node_id;
    let held = groups.control().with_view(|view| control::holder(view, own))??;
    Ok(held.is_some_and(|holder| holder.oldest() < oldest))
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::Sharing;

    use super::*;

    /// A scan may be slow, and the node catches up meanwhile.
    #[test]
    fn shares_of_attempts_that_are_not_applied_yet_are_needed() {
        let epoch = EpochRow {
            epoch: 4,
            attempt: 6,
            last_attempt: 7,
            root_commit: [0; 32],
            pending: None,
        };
        let slots = [(3, 5), (4, 6), (5, 7), (5, 8), (7, 11)];
        let needed = slots.map(|slot| is_needed(slot.into(), &epoch, (4, 6).into()));
        assert_eq!(needed, [false, true, false, true, true]);
    }

    #[test]
    fn remaining_shares_determine_the_oldest_attestable_epoch() {
        let root = |epoch, attempt, leads_to| {
            let sharing = Sharing {
                holders: Vec::new(),
                threshold: 1,
            };
            let row = RootRow {
                unwraps_epoch: leads_to,
                sharing,
                commitments: None,
                verified: Vec::new(),
            };
            (epoch, attempt, row)
        };
        // The first attempt at epoch 5 was aborted.
        let roots = [root(5, 7, 4), root(5, 8, 5), root(6, 9, 6)];
        let slot = |epoch, attempt| Slot { epoch, attempt };
        for (old, oldest) in [
            (vec![], 9),
            (vec![slot(6, 9)], 6),
            (vec![slot(5, 8), slot(6, 9)], 5),
            (vec![slot(5, 7), slot(5, 8), slot(6, 9)], 4),
            (vec![slot(3, 2), slot(6, 9)], 2),
            // An attempt at the epoch after the current one.
            (vec![slot(10, 12)], 9),
        ] {
            assert_eq!(oldest_unwrappable_epoch(&old, 9, &roots), oldest, "{old:?}");
        }
    }
}
