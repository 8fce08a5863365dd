//! Keeps what this node holds of keys in step with the control group's applied state (erasure.md R4): caches, the
//! root in memory, the shares in the vault, and its word for what it destroyed. Nothing here acts on having seen an
//! entry.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, EpochRow, RootRow, VaultRolledBack};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_vault::{Slot, VaultError};
use tokio::time::Instant;

use super::{attester, key_registration, share_cleanup};
use crate::backup::key_export;
use crate::context::Shared;
use crate::error::NodeError;
use crate::failpoint::{self, Failpoint};
use crate::groups::news;
use crate::telemetry::metrics;

/// Work under way with keys of a former root has so long before it is looked at again.
const DRAIN_PAUSE: Duration = Duration::from_millis(20);
/// How often the vault is looked at although nothing seems to have changed: a copy put back must not live.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long content keys may stay in memory after a fence: nobody is given them from the fence on.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// How often the share of the current root is read: one that cannot be read is none, and the root is shared anew.
const READ_INTERVAL: Duration = Duration::from_secs(60);

/// Where the vault keeps its share of a root.
pub fn slot_of(epoch: &EpochRow) -> Result<Slot, eunoe_types::Fault> {
    let attempt = u32::try_from(epoch.attempt)
        .map_err(|_| eunoe_types::Fault::broken("the attempt of the epoch is malformed"))?;
    Ok(Slot {
        epoch: epoch.epoch,
        attempt,
    })
}

/// Where the vault keeps its share of the root that is being prepared, if one is.
pub(crate) fn pending_slot(epoch: &EpochRow) -> Option<Slot> {
    let (epoch, attempt) = epoch.preparing()?;
    Some(Slot { epoch, attempt })
}

/// Whether a root may still be needed: the current one, and one whose switch may be committed and not yet applied
/// here (erasure.md §4.5).
fn is_needed(slot: Slot, epoch: &EpochRow, current: Slot) -> bool {
    let is_later = slot.epoch == epoch.epoch + 1 && slot.attempt > epoch.last_attempt;
    slot == current || pending_slot(epoch) == Some(slot) || is_later
}

/// Has the keyring forget what is left of fenced keys. Ends with the node.
pub(crate) async fn sweep_keyring(shared: Arc<Shared>) -> Result<(), NodeError> {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        let keyring = Arc::clone(&shared.keyring);
        shared.blocking(move || keyring.sweep()).await?;
    }
}

/// Destroys roots that are not needed, and says so in the log. Ends with the node.
pub(crate) async fn destroy_old_roots(shared: Arc<Shared>) -> Result<(), NodeError> {
    let mut changed = shared.custodian.watch();
    let (mut done, mut look_again) = (None, Instant::now());
    let mut reading = Reading::default();
    loop {
        changed.mark_unchanged();
        let epoch = shared.groups()?.control().with_view(control::epoch)??;
        // Keys are made often and epochs rarely: only what decides which roots are needed is worth a look at the vault.
        if let Some(epoch) = epoch
            && (done.as_ref() != Some(&needs(&epoch)) || Instant::now() >= look_again)
        {
            let (left, oldest) = forget(&shared, &epoch, &mut reading).await?;
            // Also while something is left: epochs may follow each other faster than a vault deletes.
            let is_said = match oldest {
                Some(oldest) => attest(&shared, oldest).await?,
                None => false,
            };
            done = (is_said && left == Left::Nothing).then(|| needs(&epoch));
            if done.is_none() {
                match left {
                    // The export is recorded in the control group.
                    Left::Unexported => news(&mut changed, INTERVAL).await,
                    Left::InVault => tokio::time::sleep(INTERVAL).await,
                    Left::InMemory | Left::Nothing => tokio::time::sleep(DRAIN_PAUSE).await,
                }
                continue;
            }
        }
        let now = Instant::now();
        // Also while the realm has not begun: a time that has passed would be waited for without a pause.
        if now >= look_again {
            look_again = now + INTERVAL;
        }
        news(&mut changed, look_again - now).await;
    }
}

/// What decides which roots are needed.
fn needs(epoch: &EpochRow) -> (u64, u64, u32, bool) {
    (
        epoch.epoch,
        epoch.attempt,
        epoch.last_attempt,
        epoch.pending.is_some(),
    )
}

/// What came of reading the share of the current root.
#[derive(Default)]
struct Reading {
    last: Option<(Slot, Instant)>,
    is_readable: bool,
}

impl Reading {
    fn is_due(&self, current: Slot) -> bool {
        let was_read = |(slot, at): (Slot, Instant)| slot == current && Instant::now() < at + READ_INTERVAL;
        !self.last.is_some_and(was_read)
    }

    fn note(&mut self, current: Slot, read: Result<(), VaultError>) {
        self.last = Some((current, Instant::now()));
        self.is_readable = read.is_ok();
        if let Err(error) = read {
            tracing::error!(
                %error,
                "the share of the root in this node's vault cannot be read: it counts as lost"
            );
        }
    }
}

/// What this node may still have of roots before the current one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Left {
    /// Nothing, and nothing can come.
    Nothing,
    /// Work under way holds keys.
    InMemory,
    /// The vault deletes later, or does not answer now.
    InVault,
    /// The share of the last root whose key trees are exported, because those of the current one are not yet.
    Unexported,
}

/// Destroys the shares that are not needed, and says what is left: from the moment when it is clear that no root is on its
/// way, nothing but what the vault lists. From then on also the oldest epoch to whose keys any of it leads.
async fn forget(
    shared: &Arc<Shared>,
    epoch: &EpochRow,
    reading: &mut Reading,
) -> Result<(Left, Option<u64>), NodeError> {
    if sabotage::is(Sabotage::WordBeforeDeed) && attest(shared, epoch.epoch).await? {
        tokio::time::sleep(INTERVAL).await;
    }
    let is_new = || owes_word(shared, epoch.epoch).unwrap_or_default();
    failpoint::reached_if(Failpoint::SwitchApplied, is_new);
    shared.keyring.refuse_before(epoch);
    // Another epoch may begin while this one's keys drain: the caller looks at the state again.
    let is_drained = shared.keyring.former_is_gone(epoch);
    failpoint::reached_if(Failpoint::RootWiped, || is_drained && is_new());
    let (current, now, vault) = (slot_of(epoch)?, epoch.clone(), Arc::clone(&shared.vault));
    let read_due = reading.is_due(current);
    let keeps_from = key_export::keeps_from(shared)?;
    let passed = shared.groups()?.control().with_view(control::newest_time)??;
    let looked = shared.blocking(move || {
        vault.time_passed(passed);
        let tidied = share_cleanup::tidy(&*vault, keeps_from, |slot| is_needed(slot, &now, current))?;
        let is_listed = tidied.needed.contains(&current);
        let read = match (is_listed && read_due).then(|| vault.get(current).map(drop)) {
            Some(Err(error)) if error.is_passing() => return Err(error),
            read => read,
        };
        Ok((tidied, is_listed, read))
    });
    let looked = looked.await?;
    let is_silent = looked.as_ref().is_err_and(VaultError::is_passing);
    shared.set_vault_is_silent(is_silent);
    let (tidied, is_listed, read) = match looked {
        Ok(looked) => looked,
        Err(error @ VaultError::Gone(_)) => {
            tracing::error!(%error, "this node's share of the root counts as lost: do not restart it before the others share the root");
            shared.set_keeps_share(false);
            return Ok((Left::InVault, None));
        }
        Err(error) if error.is_passing() => {
            tracing::warn!(%error, "the vault does not answer; it is asked again");
            return Ok((Left::InVault, None));
        }
        Err(error) => return Err(error.into()),
    };
    if let Some(read) = read {
        reading.note(current, read);
    }
    shared.set_keeps_share(is_listed && reading.is_readable);
    if !tidied.destroyed.is_empty() {
        tracing::info!(
            shares = tidied.destroyed.len(),
            "shares of old roots were destroyed in the vault"
        );
    }
    for slot in tidied.destroyed {
        report_return(shared, slot).await?;
    }
    let oldest = is_drained.then(|| oldest_left(shared, epoch, &tidied.old));
    let is_clean = tidied.old.iter().all(|slot| tidied.kept == Some(*slot));
    let left = match (is_clean, is_drained) {
        (true, true) if tidied.kept.is_some() => Left::Unexported,
        (true, true) => Left::Nothing,
        (true, false) => Left::InMemory,
        (false, _) => Left::InVault,
    };
    Ok((left, oldest.transpose()?))
}

/// The oldest epoch to whose keys anything leads that this node has: the `old` shares that its vault lists, or the current
/// root.
fn oldest_left(shared: &Shared, epoch: &EpochRow, old: &[Slot]) -> Result<u64, NodeError> {
    if old.is_empty() {
        return Ok(epoch.epoch);
    }
    let roots = shared.groups()?.control().with_view(control::roots)??;
    Ok(oldest_led_to(old, epoch.epoch, &roots))
}

fn oldest_led_to(old: &[Slot], current: u64, roots: &[(u64, u64, RootRow)]) -> u64 {
    let leads_to = |slot: &Slot| {
        let name = (slot.epoch, u64::from(slot.attempt));
        let root = roots
            .iter()
            .find(|(epoch, attempt, _)| (*epoch, *attempt) == name);
        // One that is not known may be of an attempt that never counted, which leads to the keys of the epoch before.
        root.map_or(slot.epoch.saturating_sub(1), |(_, _, root)| root.leads_to)
    };
    // Those of later epochs lead to nothing older.
    let first = old.iter().take_while(|slot| slot.epoch == old[0].epoch);
    first.map(leads_to).fold(current, u64::min)
}

/// Says in the log that a share was in the vault of which this node had said that it is destroyed: somebody put the vault
/// back from a copy.
async fn report_return(shared: &Arc<Shared>, slot: Slot) -> Result<(), NodeError> {
    let (groups, own) = (shared.groups()?, shared.config.node_id);
    let said = groups.control().with_view(|view| control::holder(view, own))??;
    if said.is_none_or(|said| slot.epoch >= said.share) {
        return Ok(());
    }
    metrics::count(&metrics::VAULT_ROLLBACKS, 1, &[]);
    tracing::error!(
        epoch = slot.epoch,
        attempt = slot.attempt,
        "a share that was destroyed is in the vault again, and was destroyed again: the vault was put back from a copy"
    );
    let command = Command::VaultRolledBack(shared.signer.sign(VaultRolledBack {
        node: own,
        boot: shared.boot,
        epoch: slot.epoch,
        attempt: slot.attempt,
        signature: attester::UNSIGNED,
    }));
    if let Err(error) = groups.propose_control(command.encode().into()).await {
        tracing::warn!(%error, "that the vault was put back is not recorded");
    }
    Ok(())
}

/// Says that nothing on this node leads to keys of before the epoch `oldest`, unless the log says it already. To be called
/// when that is so; false if the log did not take it.
async fn attest(shared: &Arc<Shared>, oldest: u64) -> Result<bool, NodeError> {
    if !owes_word(shared, oldest)? {
        return Ok(true);
    }
    failpoint::reached(Failpoint::ShareDestroyed);
    // Its word counts only if the log has its key.
    match key_registration::ensure_registered(shared).await? {
        attester::Registered::Own => {}
        attester::Registered::NotYet => return Ok(false),
        // There is nothing that it could say: erasures name it as silent.
        attester::Registered::Others => return Ok(true),
    }
    let command = Command::AttestDestroyed(shared.signer.word(shared.boot, oldest));
    let said = shared.groups()?.propose_control(command.encode().into()).await;
    if let Err(error) = &said {
        tracing::warn!(%error, "the destruction of old roots is not recorded yet");
    } else {
        failpoint::reached(Failpoint::Attested);
    }
    Ok(said.is_ok())
}

/// Whether the log does not have this node's word yet that nothing on it leads to keys of before the epoch `oldest`.
fn owes_word(shared: &Shared, oldest: u64) -> Result<bool, NodeError> {
    let (groups, own) = (shared.groups()?, shared.config.node_id);
    let held = groups.control().with_view(|view| control::holder(view, own))??;
    Ok(held.is_some_and(|holder| holder.oldest() < oldest))
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::Sharing;

    use super::*;

    #[test]
    fn a_share_that_is_left_lets_a_node_speak_of_what_it_does_not_lead_to() {
        let root = |epoch, attempt, leads_to| {
            let sharing = Sharing {
                holders: Vec::new(),
                threshold: 1,
            };
            let row = RootRow {
                leads_to,
                sharing,
                made: None,
                verified: Vec::new(),
            };
            (epoch, attempt, row)
        };
        // The first attempt at epoch 5 was given up.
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
            assert_eq!(oldest_led_to(&old, 9, &roots), oldest, "{old:?}");
        }
    }
}
