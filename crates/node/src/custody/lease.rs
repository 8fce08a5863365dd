//! The key lease of this node, and the leases that it grants while it leads the control group (erasure.md §4.6, R3).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, NodeId};
use tokio::time::Instant;

use crate::config::Erasure;
use crate::context::Shared;
use crate::error::NodeError;
use crate::groups::news;
use crate::peer::outcome::{GrantedLease, RefusedGrant};

/// How long the leader may take to prove that it leads.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);
/// A renewal is asked for after this part of the lease.
const RENEW_PART: u32 = 4;
/// A leader that says nothing for this part of the lease is asked again, or another one: the rest must suffice.
const PATIENCE_PART: u32 = 8;
/// How long work under way may hold on to keys after the lease. Others wait for two seconds.
const WIPE_TIMEOUT: Duration = Duration::from_millis(1_500);
const WIPE_PAUSE: Duration = Duration::from_millis(20);
/// How often a node without a lease looks whether it has one.
const IDLE_PAUSE: Duration = Duration::from_secs(1);
/// The pause after a renewal that failed.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Renews the lease for as long as the node runs. How long a lease is says who grants it, but it is never longer than this node
/// would make it.
pub(crate) async fn keep(shared: Arc<Shared>) -> Result<(), NodeError> {
    let mut lasts = Duration::from_millis(shared.config.erasure.lease_ms());
    loop {
        let renewed = renew(&shared, lasts).await?;
        lasts = renewed.unwrap_or(lasts);
        tokio::time::sleep(renewed.map_or(RETRY_PAUSE, pause_after)).await;
    }
}

/// Forgets all keys the moment that the lease is over, and ends the node if work under way holds on to one: others count on
/// it that nothing is left (erasure.md §4.6). Whoever runs the node ends its process at once then.
pub(crate) async fn watch(shared: Arc<Shared>) -> Result<(), NodeError> {
    let mut changed = shared.custodian.watch();
    loop {
        changed.mark_unchanged();
        let left_ms = shared.keyring.lease().left_ms();
        if left_ms > 0 {
            tokio::time::sleep(Duration::from_millis(left_ms)).await;
            continue;
        }
        // Also if there is nothing but the root of an epoch to come.
        if !shared.keyring.is_wiped() {
            shared.keyring.seal();
            shared.hub.keys_changed();
            tracing::warn!("the key lease is over: the node holds no keys until the cluster renews it");
        }
        let deadline = Instant::now() + WIPE_TIMEOUT;
        while !shared.keyring.is_wiped() && shared.keyring.lease().left_ms() == 0 {
            if Instant::now() >= deadline {
                return Err(NodeError::KeysInUse);
            }
            tokio::time::sleep(WIPE_PAUSE).await;
        }
        news(&mut changed, IDLE_PAUSE).await;
    }
}

/// When a lease that lasts so long is renewed.
fn pause_after(lasts: Duration) -> Duration {
    (lasts / RENEW_PART).max(RETRY_PAUSE)
}

/// How long its renewal may take.
fn patience(lasts: Duration) -> Duration {
    ROUND_TIMEOUT.min(lasts / PATIENCE_PART)
}

/// Renews a lease that lasts so long; says how long the next one does, if it was granted.
async fn renew(shared: &Arc<Shared>, lasts: Duration) -> Result<Option<Duration>, NodeError> {
    let control = shared.groups()?.control().clone();
    let asked_ms = shared.keyring.lease().now_ms();
    let now = control.leadership();
    let granted = match now.leader {
        _ if now.is_leader => grant(shared, shared.config.node_id).await.ok(),
        Some(leader) => shared.peers.renew_lease(leader, patience(lasts)).await.ok(),
        None => None,
    };
    let Some(granted) = granted else {
        return Ok(None);
    };
    if control
        .wait_applied(granted.control_index, ROUND_TIMEOUT)
        .await
        .is_err()
    {
        return Ok(None);
    }
    let ttl_ms = taken_ms(granted, &shared.config.erasure);
    shared.keyring.lease().renew(asked_ms, ttl_ms);
    shared.custodian.lease_renewed();
    Ok(Some(Duration::from_millis(ttl_ms)))
}

/// How long a lease is used. The log names this process with the length of its own configuration, and whoever waits for the end
/// of its lease waits for that.
fn taken_ms(granted: GrantedLease, own: &Erasure) -> u64 {
    granted.ttl_ms.min(own.lease_ms())
}

/// Grants a lease, if this node leads the control group now: a majority confirms it after the request came, so that
/// the lease begins before the round that bounds it ends. It names the position of that round, which includes every
/// fence and switch that was answered.
pub(crate) async fn grant(shared: &Arc<Shared>, node: NodeId) -> Result<GrantedLease, RefusedGrant> {
    let groups = shared.groups().map_err(|_| RefusedGrant::NotRecorded)?;
    let control = groups.control();
    if !control.leadership().is_leader {
        return Err(RefusedGrant::NotRecorded);
    }
    // Whoever gets none may ask for ever, and must not be taken for one that has a lease.
    may_have(control, node)?;
    // Before the round: nobody may think that the node has none while the answer is on its way.
    shared.granted.note(node, shared.keyring.lease().now_ms());
    let position = if sabotage::is(Sabotage::LeaseWithoutRound) {
        control.applied().ok_or(RefusedGrant::NotRecorded)?
    } else {
        // Not through another leader, who knows nothing of this lease and may call it over.
        let confirmed = control.leader_barrier(ROUND_TIMEOUT).await;
        confirmed.map_err(|_| RefusedGrant::NotRecorded)?
    };
    may_have(control, node)?;
    Ok(GrantedLease {
        ttl_ms: shared.config.erasure.lease_ms(),
        control_index: position.index,
    })
}

/// Whether a node may have a lease: it is admitted, and a member of the control group. One that has left the group, and has
/// not said yet that it holds no root, hears of no fence and no epoch any more. A suspended node has none, and gives none.
fn may_have(control: &GroupHandle, node: NodeId) -> Result<(), RefusedGrant> {
    let is_member = control.leadership().members.nodes.contains_key(&node);
    let may = control.with_view(|view| {
        let suspended = control::suspended(view)?;
        let is_good = !suspended.contains(&node) && !suspended.contains(&control.node_id());
        Ok::<_, Fault>(is_good && control::is_admitted(view, node)? && !control::is_sealed(view)?)
    });
    match may {
        Ok(Ok(true)) if is_member => Ok(()),
        Ok(Ok(_)) => Err(RefusedGrant::NotAdmitted),
        Ok(Err(_)) | Err(_) => Err(RefusedGrant::NotRecorded),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_used_no_longer_than_the_log_says_of_this_process() {
        let own = Erasure {
            lease_s: 30,
            ..Erasure::default()
        };
        for (ttl_ms, taken) in [(5_000, 5_000), (30_000, 30_000), (900_000, 30_000)] {
            let granted = GrantedLease {
                ttl_ms,
                control_index: 1,
            };
            assert_eq!(taken_ms(granted, &own), taken);
        }
    }
}
