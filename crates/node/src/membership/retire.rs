//! Graceful removal. A node that has left the control group destroys all its roots and attests to that before
//! its admission ends. The attestation is final: the node never receives a root again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::outcome::ProposeOutcome;
use eunoe_core::control::{self, Command, HOLDS_NONE, NodeState, Reply};
use eunoe_types::{GroupId, NodeId};
use eunoe_vault::VaultError;
use tokio::time::{Instant, sleep, timeout};

/// How long work in progress has to finish. Longer than a peer may take to respond to a request for a root.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(12);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to search for a leader.
const ATTEST_TIMEOUT: Duration = Duration::from_secs(8);
const ATTEST_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Destroys every root and attests to that, asking `by` for the leader. Returns false on timeout; the request
/// can be repeated. The node stays sealed until it restarts.
pub(crate) async fn retire(shared: &Arc<NodeContext>, by: NodeId) -> bool {
    if !may_retire(shared, by).unwrap_or_default() {
        tracing::error!(%by, "refused to destroy all roots: this node is not leaving, and the requester is no voter");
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

/// Whether this node knows that it is leaving. It may have left the control group before it applied that, so
/// the word of a voter counts too. Otherwise the key of any learner could empty every vault.
fn may_retire(shared: &NodeContext, by: NodeId) -> Result<bool, NodeError> {
    let control = shared.groups()?.control().clone();
    let own = control.with_view(|view| control::node(view, shared.config.node_id))??;
    Ok(own.is_some_and(|own| own.state == NodeState::Leaving) || control.leadership().members.is_voter(by))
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
