//! This node's part in key changes: it reports that it uses its announced key, and stops accepting the keys
//! in its configuration once it has caught up.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, Command, KeyChange, KeyCommand, Reply};
use eunoe_raft::GroupHandle;
use eunoe_types::GroupId;

use super::peer_entries::update_directory;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const BARRIER_MAX: Duration = Duration::from_secs(5);

/// Runs for as long as the node does. `presented` returns the identity in the certificate that is in use.
pub async fn follow_keys(
    shared: Arc<NodeContext>,
    presented: impl Fn() -> PeerIdentity + Send,
) -> Result<(), NodeError> {
    let mut was_refused = false;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let (Some(control), own) = (shared.group(GroupId::CONTROL), presented()) else {
            continue;
        };
        let is_refused = shared
            .directory
            .get(own.node)
            .is_some_and(|entry| !entry.matches(&own))
            || shared.directory.revocations().has_key(&own.spki_sha256);
        if is_refused && !was_refused {
            tracing::error!(
                "the cluster has not admitted this node's key, or has retired or revoked it; install the \
                 current key, or announce a new one with `eunoe cluster change-key`"
            );
        }
        was_refused = is_refused;
        let followed = async {
            catch_up(&shared, &control).await?;
            adopt(&shared, &control, own).await
        };
        // The groups stop before this task does.
        if let Err(error) = followed.await
            && shared.group(GroupId::CONTROL).is_some()
        {
            return Err(error);
        }
    }
}

/// Drops the configured keys from the directory once the control group has confirmed this node's state.
async fn catch_up(shared: &NodeContext, control: &GroupHandle) -> Result<(), NodeError> {
    let knows_keys = || {
        let knows_keys = shared.knows_member_keys.lock();
        knows_keys.unwrap_or_else(PoisonError::into_inner)
    };
    if *knows_keys() || !shared.has_genesis() || control.read_barrier(BARRIER_MAX).await.is_err() {
        return Ok(());
    }
    *knows_keys() = true;
    update_directory(shared, control)
}

/// Retires this node's previous key if it presents the pending one.
async fn adopt(shared: &NodeContext, control: &GroupHandle, own: PeerIdentity) -> Result<(), NodeError> {
    let pending = control.with_view(|view| control::pending_tls_key(view, own.node))??;
    if pending != Some(own.spki_sha256) {
        return Ok(());
    }
    let command = Command::TlsKey(KeyCommand::Adopt(KeyChange {
        node: own.node,
        spki_sha256: own.spki_sha256,
        time: env::now(),
    }));
    let reply = shared.groups()?.propose_control(command.encode().into()).await;
    if reply.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done)) {
        tracing::info!("the node uses its new key, and the previous one is retired");
    }
    Ok(())
}
