//! Graceful removal. A node that has left the control group destroys all its roots and attests to that before
//! its admission ends. The attestation is final: the node never receives a root again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::outcome::ProposeOutcome;
use eunoe_core::StateView;
use eunoe_core::control::{self, Command, HOLDS_NONE, NodeState, Reply};
use eunoe_proto::peer::ConfirmDepartureRequest;
use eunoe_types::{Fault, GroupId, NodeId};
use eunoe_vault::VaultError;
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

/// How long work in progress has to finish. Longer than a peer may take to respond to a request for a root.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(12);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
const BARRIER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a voter has to confirm the departure.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);
/// How long to search for a leader.
const ATTEST_TIMEOUT: Duration = Duration::from_secs(8);
const ATTEST_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Destroys every root and attests to that, asking `by` for the leader. Returns false on timeout; the request
/// can be repeated. The node stays sealed until it restarts.
pub(crate) async fn retire(shared: &Arc<NodeContext>, by: NodeId) -> bool {
    if !may_retire(shared, by).await.unwrap_or_default() {
        tracing::error!(%by, "refused to destroy all roots: neither this node's state nor two voters confirm its departure");
        return false;
    }
    tracing::info!(%by, "the node is being removed; destroying all its roots");
    match destroy_all_roots(shared).await {
        Ok(true) => attest(shared, by).await,
        Ok(false) => {
            tracing::warn!("the node still holds keys");
            false
        }
        Err(error) => {
            tracing::error!(%error, "the node could not destroy its roots");
            false
        }
    }
}

/// Whether a node is leaving and no root needs its share. Leaving alone is not enough: any node can propose that for
/// all others, and would then empty their vaults before the root is reshared.
fn has_departed(view: &dyn StateView, node: NodeId) -> Result<bool, Fault> {
    let is_leaving = control::node(view, node)?.is_some_and(|row| row.state == NodeState::Leaving);
    Ok(is_leaving && !control::shares_root(view, node)?)
}

/// Whether the current state shows that a node may destroy its roots.
pub(crate) async fn confirms_departure(shared: &NodeContext, node: NodeId) -> bool {
    let Some(control) = shared.group(GroupId::CONTROL) else {
        return false;
    };
    control.read_barrier(BARRIER_TIMEOUT).await.is_ok()
        && matches!(control.with_view(|view| has_departed(view, node)), Ok(Ok(true)))
}

/// Whether this node has applied its departure. It may have left the control group before that, so the word of two
/// voters counts too, or that of the only other one, which could destroy the root by itself.
async fn may_retire(shared: &NodeContext, by: NodeId) -> Result<bool, NodeError> {
    let own = shared.config.node_id;
    let control = shared.groups()?.control().clone();
    if control.with_view(|view| has_departed(view, own))?? {
        return Ok(true);
    }
    let mut voters = Vec::from_iter(control.leadership().members.voters.iter().copied());
    voters.retain(|voter| *voter != own);
    let needed = voters.len().clamp(1, 2);
    let suspended = control.with_view(control::suspended)??;
    voters.retain(|voter| !suspended.contains(voter));
    let confirms = async |voter: NodeId| {
        let asked = shared
            .peers
            .confirm_departure(voter, ConfirmDepartureRequest {}, CONFIRM_TIMEOUT);
        voter == by || asked.await.is_ok()
    };
    let answers = join_all(Vec::from_iter(voters.into_iter().map(confirms))).await;
    Ok(answers.into_iter().filter(|is_confirmed| *is_confirmed).count() >= needed)
}

/// Destroys all roots and returns whether nothing of them remains on this node.
async fn destroy_all_roots(shared: &Arc<NodeContext>) -> Result<bool, NodeError> {
    let drained = async {
        loop {
            // A root that was in flight may have come into use in the meantime.
            shared.keyring.retire();
            shared.key_changes.notify();
            if shared.keyring.is_empty() {
                return;
            }
            sleep(DRAIN_POLL_INTERVAL).await;
        }
    };
    if timeout(DRAIN_TIMEOUT, drained).await.is_err() {
        return Ok(false);
    }
    // No root is in flight any more, so only the shares that the vault lists remain.
    let vault = Arc::clone(&shared.vault);
    let destroyed = shared.blocking(move || {
        for slot in vault.list()? {
            vault.destroy(slot)?;
        }
        Ok::<_, VaultError>(vault.list()?.is_empty())
    });
    Ok(destroyed.await??)
}

/// Records the attestation that this node holds no root. It no longer learns of leader changes, so it asks a
/// node that may know.
async fn attest(shared: &Arc<NodeContext>, by: NodeId) -> bool {
    let attestation = shared.signer.attest_destroyed(shared.boot, HOLDS_NONE);
    let command = Bytes::from(Command::AttestDestroyed(attestation).encode());
    let deadline = Instant::now() + ATTEST_TIMEOUT;
    let mut to = by;
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        if remaining.is_zero() {
            return false;
        }
        let proposed = shared
            .peers
            .propose(to, GroupId::CONTROL, command.clone(), remaining)
            .await;
        to = match proposed {
            ProposeOutcome::Reply(reply) => return Reply::decode(&reply) == Ok(Reply::Done),
            ProposeOutcome::NotLeader(Some(leader)) if leader != shared.config.node_id => leader,
            ProposeOutcome::NotLeader(_)
            | ProposeOutcome::Overloaded
            | ProposeOutcome::Unreachable
            | ProposeOutcome::Unknown => by,
        };
        sleep(ATTEST_RETRY_DELAY).await;
    }
}
