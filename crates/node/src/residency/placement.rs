//! The control group's placement policy, as this node obeys it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, NodeRow};
use eunoe_core::placement::{Policy, Site};
use eunoe_types::{Fault, NodeId};

use super::policy::{given_up, of_node};
use crate::context::Shared;
use crate::env;
use crate::error::NodeError;
use crate::identity::peer::PeerEntry;

/// Keeps the directory of peers, the placement policy, and from where clients may read, as the control group has them.
pub(crate) async fn follow_members(shared: Arc<Shared>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut applied = control.watch_applied();
    let mut told = None;
    loop {
        applied.mark_unchanged();
        let (policy, nodes, suspended, recovery) = control.with_view(|view| {
            shared.readers.follow(control::transfers(view)?);
            let (policy, nodes) = (control::placement_policy(view)?, control::nodes(view)?);
            let recovery = control::recovery_holders(view)?;
            Ok::<_, Fault>((policy, nodes, control::suspended(view)?, recovery))
        })??;
        follow(&shared, policy)?;
        let today = (policy, env::now().day());
        if let Some(policy) = policy
            && told.replace(today) != Some(today)
        {
            for over in given_up(policy, &shared.config) {
                tracing::error!("nothing is sent there any more: {over}");
            }
        }
        check_role((shared.config.node_id, shared.config.recovery), &nodes, &recovery)?;
        if !nodes.is_empty() {
            let (admitted, removed) = nodes.into_iter().partition(|node| node.state.is_admitted());
            shared.directory.replace_removed(entries(removed, &suspended)?);
            shared.directory.replace(entries(admitted, &suspended)?);
        }
        if applied.changed().await.is_err() {
            return Ok(());
        }
        // Members change rarely and keys often: not every entry is worth a scan.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Makes the cluster's policy the one that handshakes are judged by, from the moment on when it is known.
///
/// # Errors
///
/// If it does not allow this node's own site, or one that the node cannot do without: the node must not go on.
fn follow(shared: &Shared, policy: Option<Policy>) -> Result<(), NodeError> {
    let Some(policy) = policy else {
        return Ok(());
    };
    of_node(policy, &shared.config).map_err(NodeError::Misplaced)?;
    shared.directory.allow(policy);
    Ok(())
}

/// Whether a node is what its configuration says, once the cluster took it in. One that is not would wait for ever: for groups that
/// nobody lets it into, or for a root that it is never given.
fn check_role(
    (own, is_one): (NodeId, bool),
    nodes: &[NodeRow],
    recovery: &[NodeId],
) -> Result<(), NodeError> {
    let was_added_as_one = recovery.contains(&own);
    if nodes.iter().any(|node| node.id == own) && was_added_as_one != is_one {
        return Err(NodeError::OtherRole(was_added_as_one));
    }
    Ok(())
}

/// Nodes as the directory of peers holds them.
///
/// # Errors
///
/// If a row has a site that is none, which `apply` lets nobody write.
fn entries(nodes: Vec<NodeRow>, suspended: &[NodeId]) -> Result<Vec<(NodeId, PeerEntry)>, Fault> {
    let entry = |node: NodeRow| {
        let site = Site::parse(&node.site).map_err(|_| Fault::broken("the site of a node is malformed"))?;
        let entry = PeerEntry {
            address: node.peer_address,
            spki_sha256: node.spki_sha256,
            site,
            suspended: suspended.contains(&node.id),
        };
        Ok((node.id, entry))
    };
    nodes.into_iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::NodeState;

    use super::*;

    #[test]
    fn a_node_ends_if_the_cluster_added_it_as_something_else() {
        let added = |id: u64| NodeRow {
            id: NodeId(id),
            client_address: String::new(),
            peer_address: String::new(),
            spki_sha256: [0; 32],
            site: "de/fra/fra1".to_owned(),
            state: NodeState::Admitted,
        };
        let (nodes, recovery) = ([added(1), added(6)], [NodeId(6)]);
        // Nobody added 7 yet.
        for good in [(1, false), (6, true), (7, true), (7, false)] {
            let own = (NodeId(good.0), good.1);
            assert!(check_role(own, &nodes, &recovery).is_ok(), "{good:?}");
        }
        for (id, is_one) in [(1, true), (6, false)] {
            let refused = check_role((NodeId(id), is_one), &nodes, &recovery);
            assert!(matches!(refused, Err(NodeError::OtherRole(was)) if was != is_one));
        }
    }
}
