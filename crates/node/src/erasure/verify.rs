//! A second look at each attempt at an epoch: every holder puts the new root together from the vaults, as it would have to
//! after a loss of power, and finds under it what it should, before the attempt can count (erasure.md §4.5, step 6).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, EpochRow, RootRow, VerifyEpoch};
use eunoe_custody::{KeyringError, VerifyError};
use eunoe_types::{Fault, NodeId};
use tokio::time::Instant;

use crate::context::Shared;
use crate::custody::custodian::pending_slot;
use crate::custody::keys::BARRIER_TIMEOUT;
use crate::custody::{attester, key_registration, unseal};
use crate::error::NodeError;
use crate::failpoint::{self, Failpoint};
use crate::groups::news;
use crate::transparency::log_key;

const INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a look that came to nothing.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// How long a holder whose turn it is not leaves an attempt to those whose turn it is.
const OTHERS_FIRST: Duration = Duration::from_secs(2);

/// Looks at each attempt that this node is a holder of. Ends with the node.
pub(crate) async fn verify_attempts(shared: Arc<Shared>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.custodian.watch();
    let mut turn = Turn::default();
    loop {
        changed.mark_unchanged();
        let found = control.with_view(|view| due(view, &shared))??;
        if let Some((epoch, root, is_first)) = found
            && turn.has_come(&epoch, is_first)
            && !look(&shared, &epoch, &root).await?
        {
            tokio::time::sleep(RETRY_PAUSE).await;
            continue;
        }
        news(&mut changed, INTERVAL).await;
    }
}

/// Since when this node leaves an attempt to others.
#[derive(Default)]
struct Turn(Option<(u32, Instant)>);

impl Turn {
    fn has_come(&mut self, epoch: &EpochRow, at_once: bool) -> bool {
        let attempt = epoch.last_attempt;
        let known = self.0.filter(|(known, _)| *known == attempt);
        let (_, since) = *self.0.insert(known.unwrap_or((attempt, Instant::now())));
        at_once || since.elapsed() >= OTHERS_FIRST
    }
}

/// Whether this holder is among the first to look at an attempt: as many as it takes, in turns. A look costs as much as making the
/// attempt did, and one more than needed proves nothing.
fn is_first(root: &RootRow, never: &[NodeId], own: NodeId, attempt: u32) -> bool {
    let kept = root.made.iter().flat_map(|made| &made.kept);
    let look: Vec<&NodeId> = kept.filter(|node| !never.contains(node)).collect();
    let place = look.iter().position(|node| **node == own);
    place.is_none_or(|place| (place + attempt as usize) % look.len() < root.looks_needed())
}

/// The attempt under way, if it waits for this node's word, which this process may give; and whether its turn is first.
fn due(
    view: &dyn eunoe_core::StateView,
    shared: &Shared,
) -> Result<Option<(EpochRow, RootRow, bool)>, Fault> {
    let own = shared.config.node_id;
    let Some(epoch) = control::epoch(view)?.filter(|epoch| epoch.pending.is_some()) else {
        return Ok(None);
    };
    let Some(root) = control::pending_root(view, &epoch)? else {
        return Ok(None);
    };
    let waits = root.made.is_some() && root.sharing.holders.contains(&own) && !root.verified.contains(&own);
    let named = control::was_granted(view, epoch.epoch + 1, (own, &shared.boot))?;
    // Recovery holders keep a share and look at nothing.
    let is_first = is_first(&root, &control::recovery_holders(view)?, own, epoch.last_attempt);
    Ok((waits && named).then_some((epoch, root, is_first)))
}

/// Looks at an attempt and says what it found; false if that was not possible now.
async fn look(shared: &Arc<Shared>, epoch: &EpochRow, root: &RootRow) -> Result<bool, NodeError> {
    let attempt = epoch.pending.zip(pending_slot(epoch));
    let (Ok(keys), Some((pending, slot))) = (shared.keyring.unsealed(), attempt) else {
        return Ok(false);
    };
    // What an attempt makes leads to all that is alive before it.
    let Ok(held) = shared.keyring.expect_root(epoch.epoch) else {
        return Ok(false);
    };
    let Some(rebuilt) = unseal::gather(shared, slot, root).await? else {
        return Ok(false);
    };
    let (control, looked_at, root_commit) = (
        shared.groups()?.control().clone(),
        epoch.clone(),
        rebuilt.commitment(),
    );
    let found = shared.behind(move || {
        let found = control.with_view(|view| {
            let next = keys.verify_epoch(view, &looked_at, &rebuilt)?;
            log_key::check(view, keys.realm(), (keys.log_key(), next.as_ref()), slot.epoch)
        });
        drop((rebuilt, held));
        found
    });
    let command = match found.await?? {
        Ok(()) => {
            match key_registration::ensure_registered(shared).await? {
                attester::Registered::Own => {}
                attester::Registered::NotYet => return Ok(false),
                attester::Registered::Others => return Ok(true),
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
                "an attempt at an epoch is given up: it is wrong"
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
    // Until its word is applied here, too, this node would look once more.
    Ok(groups.control().read_barrier(BARRIER_TIMEOUT).await.is_ok())
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::{MadeRoot, Sharing};

    use super::*;

    #[test]
    fn as_many_look_first_as_it_takes_and_each_has_its_turn() {
        let holders = [1, 4, 5].map(NodeId).to_vec();
        let root = RootRow {
            leads_to: 1,
            sharing: Sharing {
                holders: holders.clone(),
                threshold: 2,
            },
            made: Some(MadeRoot {
                root_commit: [0; 32],
                sub_keys: Vec::new(),
                kept: holders.clone(),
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
            // With one that never looks the other two always do.
            let never = [NodeId(5)];
            assert!((1..=3).all(|attempt| is_first(&root, &never, *node, attempt)));
        }
    }
}
