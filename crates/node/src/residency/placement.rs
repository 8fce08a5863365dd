//! Enforces the control group's placement policy on this node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::config::placement::{check_node, expired_sinks};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, NodeRow};
use eunoe_core::placement::Policy;
use eunoe_types::{Fault, NodeId};

use super::transfers::TransferPolicy;
use crate::membership::peer_entries::update_directory;

/// Keeps the peer directory and the placement policy in sync with the control group.
pub(crate) async fn follow_members(
    shared: Arc<NodeContext>,
    readers: TransferPolicy,
) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    {
        // From now on, the observer of applied entries does this under the same lock.
        let _guard = shared.keyring.update_lock();
        control.with_view(|view| readers.reconcile(view))??;
    }
    let mut applied = control.watch_applied();
    let mut last_logged = None;
    loop {
        applied.mark_unchanged();
        let (policy, nodes, recovery) = control.with_view(|view| {
            let policy = control::placement_policy(view)?;
            let nodes = control::nodes(view)?;
            let recovery = control::recovery_holders(view)?;
            Ok::<_, Fault>((policy, nodes, recovery))
        })??;
        apply_policy(&shared, policy)?;
        let today = (policy, env::now().day());
        if let Some(policy) = policy
            && last_logged.replace(today) != Some(today)
        {
            for over in expired_sinks(policy, &shared.config) {
                tracing::error!("stopped sending data to a sink: {over}");
            }
        }
        check_role(shared.config.node_id, shared.config.recovery, &nodes, &recovery)?;
        shared.directory.set_recovery_holders(recovery);
        update_directory(&shared, &control)?;
        if applied.changed().await.is_err() {
            return Ok(());
        }
        // Membership changes rarely and keys change often, so do not scan on every entry.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Applies the cluster's policy to handshakes, as soon as the policy is known.
///
/// # Errors
///
/// If it does not allow this node's own site, or a site that the node depends on. The node must then shut
/// down.
fn apply_policy(shared: &NodeContext, policy: Option<Policy>) -> Result<(), NodeError> {
    let Some(policy) = policy else {
        return Ok(());
    };
    check_node(policy, &shared.config).map_err(NodeError::PlacementViolation)?;
    shared.directory.set_policy(policy);
    Ok(())
}

/// Checks that an admitted node's role matches its configuration. On a mismatch the node would wait
/// indefinitely, for groups that it is never added to or for a root that it never receives.
fn check_role(
    own: NodeId,
    is_recovery: bool,
    nodes: &[NodeRow],
    recovery: &[NodeId],
) -> Result<(), NodeError> {
    let was_added_as_recovery = recovery.contains(&own);
    if nodes.iter().any(|node| node.id == own) && was_added_as_recovery != is_recovery {
        return Err(NodeError::OtherRole(was_added_as_recovery));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use eunoe_core::control::NodeState;

    use super::*;

    #[test]
    fn node_fails_if_the_cluster_added_it_in_another_role() {
        let added = |id: u64| NodeRow {
            id: NodeId(id),
            client_address: String::new(),
            peer_address: String::new(),
            spki_sha256: [0; 32],
            site: "de/fra/fra1".to_owned(),
            state: NodeState::Admitted,
        };
        let nodes = [added(1), added(6)];
        let recovery = [NodeId(6)];
        // Node 7 has not been added yet.
        for valid in [(1, false), (6, true), (7, true), (7, false)] {
            let (id, is_recovery) = valid;
            assert!(
                check_role(NodeId(id), is_recovery, &nodes, &recovery).is_ok(),
                "{valid:?}"
            );
        }
        for (id, is_recovery) in [(1, true), (6, false)] {
            let refused = check_role(NodeId(id), is_recovery, &nodes, &recovery);
            assert_matches!(refused, Err(NodeError::OtherRole(was)) if was != is_recovery);
        }
    }
}
