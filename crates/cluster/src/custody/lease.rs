//! This node's key lease, and the leases that it grants while it leads the control group
//! (docs/design/erasure.md#leases-and-unsealing, rule R3).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, NodeId};
use tokio::time::Instant;

use crate::config::Erasure;
use crate::context::NodeContext;
use crate::groups::wait_changed;
use crate::node_error::NodeError;
use crate::peer::outcome::{GrantedLease, RefusedGrant};

/// How long the leader may take to confirm its leadership.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);
/// A renewal is requested after the lease duration divided by this.
const RENEW_DIVISOR: u32 = 4;
/// A renewal times out after the lease duration divided by this, so that enough of the lease remains to retry
/// with the same or another leader.
const TIMEOUT_DIVISOR: u32 = 8;
/// How long work in progress may hold keys after the lease expires. Other nodes wait two seconds.
const WIPE_TIMEOUT: Duration = Duration::from_millis(1_500);
const WIPE_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often a node without a lease checks whether it has obtained one.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Delay after a failed renewal.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Renews the lease for as long as the node runs. The grantor sets the duration, capped at this node's
/// configured one.
pub async fn keep_renewed(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut ttl = Duration::from_millis(shared.config.erasure.lease_ms());
    loop {
        let renewed = renew(&shared, ttl).await?;
        ttl = renewed.unwrap_or(ttl);
        tokio::time::sleep(renewed.map_or(RETRY_DELAY, renewal_delay)).await;
    }
}

/// Drops all keys as soon as the lease expires, and shuts the node down if work in progress still holds one:
/// other nodes rely on none remaining (docs/design/erasure.md#leases-and-unsealing). The caller must then
/// terminate the process immediately.
pub async fn enforce_expiry(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut changed = shared.control_changes.watch();
    loop {
        changed.mark_unchanged();
        let left_ms = shared.keyring.lease().left_ms();
        if left_ms > 0 {
            tokio::time::sleep(Duration::from_millis(left_ms)).await;
            continue;
        }
        // This also covers a keyring that holds only the root of an upcoming epoch.
        if !shared.keyring.is_wiped() {
            shared.keyring.seal();
            shared.key_changes.notify();
            tracing::warn!("the key lease expired: the node holds no keys until the cluster renews it");
        }
        let deadline = Instant::now() + WIPE_TIMEOUT;
        while !shared.keyring.is_wiped() && shared.keyring.lease().left_ms() == 0 {
            if Instant::now() >= deadline {
                return Err(NodeError::KeysInUse);
            }
            tokio::time::sleep(WIPE_POLL_INTERVAL).await;
        }
        wait_changed(&mut changed, IDLE_POLL_INTERVAL).await;
    }
}

/// Returns the delay before renewing a lease of this duration.
fn renewal_delay(ttl: Duration) -> Duration {
    (ttl / RENEW_DIVISOR).max(RETRY_DELAY)
}

/// Returns the timeout for renewing a lease of this duration, without the time on the network.
fn renewal_timeout(ttl: Duration) -> Duration {
    ROUND_TIMEOUT.min(ttl / TIMEOUT_DIVISOR)
}

/// Renews a lease of duration `ttl`. Returns the new lease's duration if one was granted.
async fn renew(shared: &Arc<NodeContext>, ttl: Duration) -> Result<Option<Duration>, NodeError> {
    let control = shared.groups()?.control().clone();
    let requested_ms = shared.keyring.lease().now_ms();
    let now = control.leadership();
    let granted = match now.leader {
        _ if now.is_leader => grant(shared, shared.config.node_id).await.ok(),
        Some(leader) => {
            // The call takes one round trip, and the leader's confirmation about another.
            let travel = 2 * shared.links.round_trip(leader).unwrap_or_default();
            shared
                .peers
                .renew_lease(leader, renewal_timeout(ttl) + travel)
                .await
                .ok()
        }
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
    let ttl_ms = effective_ttl_ms(granted, &shared.config.erasure);
    shared.keyring.lease().renew(requested_ms, ttl_ms);
    shared.control_changes.notify();
    Ok(Some(Duration::from_millis(ttl_ms)))
}

/// Returns how long a granted lease is used. The log records this process's configured duration, and other
/// nodes wait only that long for its lease to expire.
fn effective_ttl_ms(granted: GrantedLease, own: &Erasure) -> u64 {
    granted.ttl_ms.min(own.lease_ms())
}

/// Grants a lease if this node currently leads the control group. A quorum confirms leadership after the
/// request arrives, so the lease starts before the end of the round that bounds it. The grant carries that
/// round's index, which covers every acknowledged fence and switch.
pub async fn grant(shared: &Arc<NodeContext>, node: NodeId) -> Result<GrantedLease, RefusedGrant> {
    let groups = shared.groups().map_err(|_| RefusedGrant::NotRecorded)?;
    let control = groups.control();
    if !control.leadership().is_leader {
        return Err(RefusedGrant::NotRecorded);
    }
    // Check first: an ineligible node may keep asking indefinitely and must not be recorded as holding a
    // lease.
    check_eligible(control, node)?;
    // Record before the round, so that the node does not count as unleased while the response is in flight.
    shared
        .granted_leases
        .record(node, shared.keyring.lease().now_ms());
    let position = if sabotage::is(Sabotage::LeaseWithoutRound) {
        control.applied().ok_or(RefusedGrant::NotRecorded)?
    } else {
        // Never forward to another leader, which does not know of this lease and might declare it expired.
        let confirmed = control.leader_barrier(ROUND_TIMEOUT).await;
        confirmed.map_err(|_| RefusedGrant::NotRecorded)?
    };
    check_eligible(control, node)?;
    Ok(GrantedLease {
        ttl_ms: shared.config.erasure.lease_ms(),
        control_index: position.index,
    })
}

/// Checks that a node may have a lease: it is admitted and a member of the control group. A node that has
/// left the group, but not yet attested that it holds no root, learns of no further fences or epochs. A
/// suspended node neither receives nor grants leases.
fn check_eligible(control: &GroupHandle, node: NodeId) -> Result<(), RefusedGrant> {
    let is_member = control.leadership().members.nodes.contains_key(&node);
    let eligible = control.with_view(|view| {
        let suspended = control::suspended(view)?;
        let is_active = !suspended.contains(&node) && !suspended.contains(&control.node_id());
        Ok::<_, Fault>(is_active && control::is_admitted(view, node)? && !control::is_sealed(view)?)
    });
    match eligible {
        Ok(Ok(true)) if is_member => Ok(()),
        Ok(Ok(_)) => Err(RefusedGrant::NotAdmitted),
        Ok(Err(_)) | Err(_) => Err(RefusedGrant::NotRecorded),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_is_capped_at_the_configured_duration() {
        let own = Erasure {
            lease_s: 30,
            ..Erasure::default()
        };
        for (ttl_ms, expected) in [(5_000, 5_000), (30_000, 30_000), (900_000, 30_000)] {
            let granted = GrantedLease {
                ttl_ms,
                control_index: 1,
            };
            assert_eq!(effective_ttl_ms(granted, &own), expected);
        }
    }
}
