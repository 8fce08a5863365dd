//! Verification of re-key attempts. Before an attempt can take effect, each share holder reconstructs the new
//! root from the vaults, as it would after a power loss, and checks that the root unwraps the expected keys
//! (docs/design/erasure.md#erasure-flow).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, EpochRow, RootRow, VerifyEpoch};
use eunoe_crypto::RootKey;
use eunoe_keyring::{KeyringError, VerifyError};
use eunoe_types::{Fault, NodeId};
use eunoe_vault::Slot;
use tokio::time::Instant;

use crate::context::NodeContext;
use crate::custody::custodian::pending_slot;
use crate::custody::keys::BARRIER_TIMEOUT;
use crate::custody::{key_registration, reconstruction};
use crate::failpoint::{self, Failpoint};
use crate::groups::wait_changed;
use crate::node_error::NodeError;
use crate::signing::attester;
use crate::transparency::log_key;

const INTERVAL: Duration = Duration::from_secs(1);
/// Delay before retrying a verification that could not complete.
const RETRY_DELAY: Duration = Duration::from_millis(300);
/// How long a holder that is not among the first verifiers waits before it verifies an attempt itself.
const DEFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Verifies each attempt for which this node is a holder. Runs until the node shuts down.
pub async fn verify_attempts(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.control_changes.watch();
    let mut turn = Turn::default();
    loop {
        changed.mark_unchanged();
        let found = control.with_view(|view| attempt_to_verify(view, &shared))??;
        if let Some((epoch, root, is_first)) = found
            && turn.has_come(&epoch, is_first)
            && !verify_attempt(&shared, &epoch, &root).await?
        {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }
        wait_changed(&mut changed, INTERVAL).await;
    }
}

/// The attempt that this node is deferring to other holders, and when it started to defer.
#[derive(Default)]
struct Turn(Option<(u32, Instant)>);

impl Turn {
    fn has_come(&mut self, epoch: &EpochRow, immediately: bool) -> bool {
        let attempt = epoch.last_attempt;
        let known = self.0.filter(|(known, _)| *known == attempt);
        let (_, since) = *self.0.insert(known.unwrap_or((attempt, Instant::now())));
        immediately || since.elapsed() >= DEFER_TIMEOUT
    }
}

/// Whether this holder is among the first to verify an attempt. Only the required number go first, in
/// rotation: verifying costs as much as generating the attempt, and an extra verification proves nothing
/// more.
fn is_first(root: &RootRow, excluded: &[NodeId], own: NodeId, attempt: u32) -> bool {
    let stored_by = root.commitments.iter().flat_map(|made| &made.stored_by);
    let verifiers: Vec<&NodeId> = stored_by.filter(|node| !excluded.contains(node)).collect();
    let position = verifiers.iter().position(|node| **node == own);
    position
        .is_none_or(|position| (position + attempt as usize) % verifiers.len() < root.verifications_needed())
}

/// The pending attempt, if it awaits this node's attestation and this process is allowed to give it. Also
/// returns whether this node is among the first verifiers.
fn attempt_to_verify(
    view: &dyn eunoe_core::StateView,
    shared: &NodeContext,
) -> Result<Option<(EpochRow, RootRow, bool)>, Fault> {
    let own = shared.config.node_id;
    let Some(epoch) = control::epoch(view)?.filter(|epoch| epoch.pending.is_some()) else {
        return Ok(None);
    };
    let Some(root) = control::pending_root(view, &epoch)? else {
        return Ok(None);
    };
    let awaits_this_node =
        root.commitments.is_some() && root.sharing.holders.contains(&own) && !root.verified.contains(&own);
    let is_granted = control::was_granted(view, epoch.epoch + 1, own, &shared.boot)?;
    // Recovery holders store a share but never verify.
    let is_first = is_first(&root, &control::recovery_holders(view)?, own, epoch.last_attempt);
    Ok((awaits_this_node && is_granted).then_some((epoch, root, is_first)))
}

/// Verifies an attempt and proposes the result. Returns false if that is not possible right now.
async fn verify_attempt(
    shared: &Arc<NodeContext>,
    epoch: &EpochRow,
    root: &RootRow,
) -> Result<bool, NodeError> {
    let attempt = epoch.pending.zip(pending_slot(epoch));
    let (Ok(keys), Some((pending, slot))) = (shared.keyring.unsealed(), attempt) else {
        return Ok(false);
    };
    // An attempt's new root can unwrap every key that was live before it.
    let Ok(held) = shared.keyring.expect_root(epoch.epoch) else {
        return Ok(false);
    };
    let Some((rebuilt, has_valid_keys)) = reconstruct(shared, slot, root).await? else {
        return Ok(false);
    };
    let control = shared.groups()?.control().clone();
    let pending_epoch = epoch.clone();
    let root_commit = rebuilt.commitment();
    let found = shared.low_priority(move || {
        let found = control.with_view(|view| {
            if !has_valid_keys {
                return Err(VerifyError::Wrong(
                    "a share key or a deferred share does not match the root",
                ));
            }
            let next = keys.verify_epoch(view, &pending_epoch, &rebuilt)?;
            log_key::check(view, keys.realm(), keys.log_key(), next.as_ref(), slot.epoch)
        });
        drop((rebuilt, held));
        found
    });
    let command = match found.await?? {
        Ok(()) => {
            match key_registration::ensure_registered(shared).await? {
                attester::KeyRegistration::Own => {}
                attester::KeyRegistration::NotYet => return Ok(false),
                attester::KeyRegistration::Others => return Ok(true),
            }
            failpoint::reached(Failpoint::Verified);
            Command::VerifyEpoch(shared.signer.sign(VerifyEpoch {
                attempt: slot.attempt,
                node: shared.config.node_id,
                digest: pending.digest,
                root_commit,
                signature: attester::UNSIGNED,
            }))
        }
        Err(VerifyError::Wrong(what)) => {
            tracing::error!(
                epoch = slot.epoch,
                attempt = slot.attempt,
                what,
                "aborting a re-key attempt that failed verification"
            );
            Command::AbortEpoch {
                attempt: slot.attempt,
            }
        }
        Err(VerifyError::Keyring(
            KeyringError::Sealed | KeyringError::LeaseOver | KeyringError::StaleRoot | KeyringError::Behind,
        )) => {
            return Ok(false);
        }
        Err(VerifyError::Keyring(error)) => return Err(error.into()),
    };
    let groups = shared.groups()?;
    if groups.propose_control(command.encode().into()).await.is_err() {
        return Ok(false);
    }
    // Wait until the attestation is applied locally, or this node would verify the attempt again.
    Ok(groups.control().read_barrier(BARRIER_TIMEOUT).await.is_ok())
}

/// Reconstructs an attempt's root. Also returns whether its recorded share keys and the deferred shares in
/// the vaults are the right ones.
async fn reconstruct(
    shared: &Arc<NodeContext>,
    slot: Slot,
    root: &RootRow,
) -> Result<Option<(RootKey, bool)>, NodeError> {
    let Ok(shares) = reconstruction::request_shares(shared, slot, root).await? else {
        return Ok(None);
    };
    let arena = shared.keyring.arena();
    let recorded = reconstruction::share_keys(shared, slot)?;
    let is_valid = recorded.map_or(Ok(true), |recorded| shares.matches(&recorded, arena))?;
    Ok(shares.root(arena)?.map(|root| (root, is_valid)))
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::{RootCommitments, Sharing};

    use super::*;

    #[test]
    fn only_the_required_holders_verify_first_and_they_rotate() {
        let holders = [1, 4, 5].map(NodeId).to_vec();
        let root = RootRow {
            unwraps_epoch: 1,
            sharing: Sharing {
                holders: holders.clone(),
                threshold: 2,
            },
            commitments: Some(RootCommitments {
                root_commit: [0; 32],
                sub_keys: Vec::new(),
                stored_by: holders.clone(),
            }),
            verified: Vec::new(),
        };
        let first = |attempt| {
            holders
                .iter()
                .filter(|node| is_first(&root, &[], **node, attempt))
                .count()
        };
        assert_eq!([1, 2, 3].map(first), [2, 2, 2]);
        for node in holders.iter() {
            assert!((1..=3).any(|attempt| !is_first(&root, &[], *node, attempt)));
            // If one holder never verifies, the other two always go first.
            let excluded = [NodeId(5)];
            assert!((1..=3).all(|attempt| is_first(&root, &excluded, *node, attempt)));
        }
    }
}
