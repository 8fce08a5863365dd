//! Decides when to reshare the root although nothing is being erased: the voters differ from the holders, a
//! holder lost its share, or the transparency log's key must be rotated with the root
//! (docs/design/erasure.md#erasure-flow, docs/design/erasure.md#membership-changes). Until the root is
//! reshared, fewer lost vaults suffice to lose all data.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control;
use eunoe_types::{BootId, NodeId};
use futures::future::join_all;
use tokio::time::Instant;

use super::recipients::eligible_holders;
use crate::context::NodeContext;
use crate::node_error::NodeError;
use crate::peer::outcome::PeerState;
use crate::rekey::backoff::Backoff;

/// How often holders are compared with voters.
const INTERVAL: Duration = Duration::from_secs(2);

/// One run of a node's process.
type Process = (NodeId, BootId);

/// When holders were last compared, and which processes needed a reshare.
#[derive(Default)]
pub(super) struct ReshareState {
    last_check: Option<Instant>,
    /// The processes that had no share then and have had none since.
    lacking: Vec<Process>,
    /// The last root that they had no share of.
    root: [u8; 32],
    /// Backoff before the next reshare for them.
    backoff: Backoff,
}

impl ReshareState {
    /// Returns whether a reshare is useful `now`, given which processes store a share of this root. An
    /// unavailable vault would not store the next share either, so if a reshare left the same processes out,
    /// the delay grows, up to `max_delay`.
    fn is_useful(
        &mut self,
        has_share: &[(Process, bool)],
        root: [u8; 32],
        now: Instant,
        max_delay: Duration,
    ) -> bool {
        self.lacking
            .retain(|process| !has_share.contains(&(*process, true)));
        let lacking = has_share.iter().filter(|(_, keeps)| !keeps);
        let lacking: Vec<Process> = lacking.map(|(process, _)| *process).collect();
        if lacking.is_empty() {
            return false;
        }
        if lacking.iter().any(|process| !self.lacking.contains(process)) {
            self.lacking = lacking;
            self.root = root;
            self.backoff = Backoff::default();
        } else if self.root != root {
            self.root = root;
            self.backoff.record_failure(now, INTERVAL, max_delay);
        }
        self.backoff.is_due(now)
    }
}

/// Returns whether the root should and can be reshared: a responsive voter has no valid share, or a node that
/// is no longer a voter has one. An unresponsive holder is waited for.
pub(super) async fn is_due(shared: &Arc<NodeContext>, reshare: &mut ReshareState) -> Result<bool, NodeError> {
    let now = Instant::now();
    if reshare
        .last_check
        .is_some_and(|last_check| now < last_check + INTERVAL)
        || shared.keyring.unsealed().is_err()
    {
        return Ok(false);
    }
    reshare.last_check = Some(now);
    let control = shared.groups()?.control().clone();
    let root = control.with_view(control::root)??;
    let Some((holders, Some(commitments))) = root.map(|root| (root.sharing.holders, root.commitments)) else {
        return Ok(false);
    };
    if control.with_view(control::log_key_row)??.exposed_since.is_some() {
        return Ok(true);
    }
    let members = control.leadership().members;
    let eligible = control.with_view(|view| eligible_holders(view, &members))??;
    // With most voters suspended, too few vaults remain for a new root, so keep the old one.
    if eligible.voters.len() <= eligible.suspended {
        return Ok(false);
    }
    // A suspended node may remain a holder once it has stored no share of the current root.
    let is_deferred = |id: &NodeId| eligible.deferred.contains(id) && !commitments.stored_by.contains(id);
    let eligible = [&eligible.voters[..], &eligible.recovery].concat();
    if holders
        .iter()
        .any(|id| !eligible.contains(id) && !is_deferred(id))
    {
        return Ok(true);
    }
    // Only an acknowledged share counts, whatever the vault contains. A holder whose share is deferred needs
    // one of its own before it can destroy the earlier share and attest.
    let keeps = |process: Process, found: Option<bool>, is_unresponsive: bool| {
        let is_acknowledged = commitments.stored_by.contains(&process.0);
        Some((process, keeps_share(is_acknowledged, found, is_unresponsive)?))
    };
    let others = active_peers(shared, &eligible).await.into_iter();
    let others = others.filter_map(|state| {
        keeps(
            (state.node, state.boot),
            state.holds_share,
            state.vault_unresponsive,
        )
    });
    let own = shared.config.node_id;
    let this = keeps(
        (own, shared.boot),
        shared.keeps_share(),
        shared.vault_is_unresponsive(),
    );
    let has_share: Vec<_> = others.chain(this.filter(|_| eligible.contains(&own))).collect();
    let max_delay = Duration::from_secs(shared.config.erasure.epoch_period_s.into());
    Ok(reshare.is_useful(&has_share, commitments.root_commit, now, max_delay))
}

/// Whether a process keeps its share, given what it `found` in its vault. `None` while it is still looking: a node
/// can unseal before that, and a restart is no reason for a new root.
fn keeps_share(is_acknowledged: bool, found: Option<bool>, is_unresponsive: bool) -> Option<bool> {
    match is_acknowledged {
        true => found.or(is_unresponsive.then_some(false)),
        false => Some(false),
    }
}

/// Pings the other nodes in `nodes` and returns the states of those that have started and hold a lease.
pub(super) async fn active_peers(shared: &NodeContext, nodes: &[NodeId]) -> Vec<PeerState> {
    let others = nodes.iter().filter(|id| **id != shared.config.node_id);
    let states = join_all(others.map(|id| shared.peers.ping(*id))).await;
    let is_active = |state: &PeerState| state.started && state.lease_left_ms > 0;
    states.into_iter().flatten().filter(is_active).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_DELAY: Duration = Duration::from_secs(10);

    #[test]
    fn a_holder_that_has_not_read_its_vault_yet_lacks_no_share() {
        assert_eq!(keeps_share(true, None, false), None);
        assert_eq!(
            keeps_share(true, None, true),
            Some(false),
            "its vault does not respond"
        );
        assert_eq!(keeps_share(true, Some(true), false), Some(true));
        assert_eq!(keeps_share(true, Some(false), false), Some(false));
        assert_eq!(
            keeps_share(false, Some(true), false),
            Some(false),
            "not acknowledged"
        );
    }

    fn process(node: u64) -> Process {
        (NodeId(node), BootId::default())
    }

    #[test]
    fn reshares_back_off_while_a_vault_stays_unavailable() {
        let mut reshare = ReshareState::default();
        let started = Instant::now();
        let has_share = [(process(2), true), (process(3), false)];
        let mut root = [0; 32];
        let mut reshares = Vec::new();
        for second in 0..60 {
            if reshare.is_useful(&has_share, root, started + Duration::from_secs(second), MAX_DELAY) {
                reshares.push(second);
                root[0] += 1;
            }
        }
        assert_eq!(reshares, [0, 3, 8, 17, 28, 39, 50]);
    }

    #[test]
    fn backoff_applies_only_to_processes_that_a_reshare_left_out() {
        let mut reshare = ReshareState::default();
        let now = Instant::now();
        let mut is_useful =
            |has_share: &[(Process, bool)], root| reshare.is_useful(has_share, [root; 32], now, MAX_DELAY);
        let two = process(2);
        let three = process(3);
        assert!(is_useful(&[(three, false)], 1));
        assert!(is_useful(&[(three, false)], 1), "the attempt failed");
        assert!(!is_useful(&[(three, false)], 2));
        assert!(
            is_useful(&[(two, false), (three, false)], 2),
            "another node lacks a share"
        );
        assert!(!is_useful(&[(two, true), (three, false)], 3));
        let three = (three.0, BootId([1; 16]));
        assert!(is_useful(&[(three, false)], 3), "its process restarted");
        assert!(!is_useful(&[(three, true)], 4));
        assert!(is_useful(&[(three, false)], 4), "it lost its share");
    }
}
