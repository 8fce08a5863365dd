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

use super::rekey::wanted_holders;
use crate::backoff::Pauses;
use crate::context::Shared;
use crate::error::NodeError;
use crate::peer::outcome::PeerState;

/// How often holders are compared with voters.
const INTERVAL: Duration = Duration::from_secs(2);

/// One run of a node's process.
type Process = (NodeId, BootId);

/// When holders were last compared, and which processes needed a reshare.
#[derive(Default)]
pub(super) struct Refresh {
    looked: Option<Instant>,
    /// The processes that had no share then and have had none since.
    lacking: Vec<Process>,
    /// The last root that they had no share of.
    root: [u8; 32],
    /// Backoff before the next reshare for them.
    pauses: Pauses,
}

impl Refresh {
    /// Returns whether a reshare is useful `now`, given which processes store a share of this root. An
    /// unavailable vault would not store the next share either, so if a reshare left the same processes out,
    /// the delay grows, up to `max_delay`.
    fn is_of_use(&mut self, kept: &[(Process, bool)], root: [u8; 32], now: Instant, most: Duration) -> bool {
        self.lacking.retain(|process| !kept.contains(&(*process, true)));
        let lacking = kept.iter().filter(|(_, keeps)| !keeps);
        let lacking: Vec<Process> = lacking.map(|(process, _)| *process).collect();
        if lacking.is_empty() {
            return false;
        }
        if lacking.iter().any(|process| !self.lacking.contains(process)) {
            (self.lacking, self.root) = (lacking, root);
            self.pauses = Pauses::default();
        } else if self.root != root {
            self.root = root;
            self.pauses.lengthen(now, INTERVAL, most);
        }
        self.pauses.are_over(now)
    }
}

/// Returns whether the root should and can be reshared: a responsive voter has no valid share, or a node that
/// is no longer a voter has one. An unresponsive holder is waited for.
pub(super) async fn is_due(shared: &Arc<Shared>, refresh: &mut Refresh) -> Result<bool, NodeError> {
    let now = Instant::now();
    if refresh.looked.is_some_and(|looked| now < looked + INTERVAL) || shared.keyring.unsealed().is_err() {
        return Ok(false);
    }
    refresh.looked = Some(now);
    let control = shared.groups()?.control().clone();
    let root = control.with_view(control::root)??;
    let Some(made) = root.and_then(|root| root.made) else {
        return Ok(false);
    };
    if control.with_view(control::log_key_row)??.known_since.is_some() {
        return Ok(true);
    }
    let members = control.leadership().members;
    let wanted = control.with_view(|view| wanted_holders(view, &members))??;
    // With most voters suspended, too few vaults remain for a new root, so keep the old one.
    if wanted.voters.len() <= wanted.suspended {
        return Ok(false);
    }
    let wanted = [wanted.voters, wanted.recovery].concat();
    if made.kept.iter().any(|id| !wanted.contains(id)) {
        return Ok(true);
    }
    // A node that stopped before it acknowledged its share does not count as a holder, whatever its vault
    // contains.
    let keeps = |id: NodeId, kept: Option<bool>| made.kept.contains(&id) && kept == Some(true);
    let others = others_at_work(shared, &wanted).await.into_iter();
    let others = others.map(|state| ((state.node, state.boot), keeps(state.node, state.share_kept)));
    let own = shared.config.node_id;
    let this = wanted
        .contains(&own)
        .then(|| ((own, shared.boot), keeps(own, shared.keeps_share())));
    let kept: Vec<_> = others.chain(this).collect();
    let most = Duration::from_secs(shared.config.erasure.epoch_period_s.into());
    Ok(refresh.is_of_use(&kept, made.root_commit, now, most))
}

/// Pings the other nodes in `nodes` and returns the states of those that have started and hold a lease.
pub(super) async fn others_at_work(shared: &Shared, nodes: &[NodeId]) -> Vec<PeerState> {
    let others = nodes.iter().filter(|id| **id != shared.config.node_id);
    let states = join_all(others.map(|id| shared.peers.ping(*id))).await;
    let is_at_work = |state: &PeerState| state.started && state.lease_left_ms > 0;
    states.into_iter().flatten().filter(is_at_work).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOST: Duration = Duration::from_secs(10);

    fn process(node: u64) -> Process {
        (NodeId(node), BootId::default())
    }

    #[test]
    fn a_vault_that_stays_away_costs_a_new_root_more_and_more_rarely() {
        let (mut refresh, begun) = (Refresh::default(), Instant::now());
        let kept = [(process(2), true), (process(3), false)];
        let (mut root, mut made) = ([0; 32], Vec::new());
        for second in 0..60 {
            if refresh.is_of_use(&kept, root, begun + Duration::from_secs(second), MOST) {
                made.push(second);
                root[0] += 1;
            }
        }
        assert_eq!(made, [0, 3, 8, 17, 28, 39, 50]);
    }

    #[test]
    fn only_those_wait_whom_a_new_root_left_out() {
        let (mut refresh, now) = (Refresh::default(), Instant::now());
        let mut is_of_use = |kept: &[(Process, bool)], root| refresh.is_of_use(kept, [root; 32], now, MOST);
        let (two, three) = (process(2), process(3));
        assert!(is_of_use(&[(three, false)], 1));
        assert!(is_of_use(&[(three, false)], 1), "the attempt failed");
        assert!(!is_of_use(&[(three, false)], 2));
        assert!(
            is_of_use(&[(two, false), (three, false)], 2),
            "another node lacks a share"
        );
        assert!(!is_of_use(&[(two, true), (three, false)], 3));
        let three = (three.0, BootId([1; 16]));
        assert!(is_of_use(&[(three, false)], 3), "its process restarted");
        assert!(!is_of_use(&[(three, true)], 4));
        assert!(is_of_use(&[(three, false)], 4), "it lost its share");
    }
}
