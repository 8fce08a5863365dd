//! Fills the peer directory from the control group's state.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::identity::peer::{PeerEntry, SpkiHash};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::StateView;
use eunoe_core::control::{self, NodeRow};
use eunoe_core::placement::Site;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, NodeId};

/// Makes the directory match what this node has applied. Before genesis, the configured members stay.
///
/// A node that is behind, such as a new one that replays the log, may not know a member's latest key. Until
/// it has caught up, it therefore also accepts the configured key, unless it knows that key to be retired.
/// It keeps doing so for a member whose key is revoked, because announcing a new key may need that member's
/// vote, and with `tls.accept_configured_keys`, because no member may have its recorded key any more.
pub(crate) fn update_directory(shared: &NodeContext, control: &GroupHandle) -> Result<(), NodeError> {
    // Holding the lock keeps an older state from overwriting a newer one.
    let knows_keys = shared.knows_member_keys.lock();
    let knows_keys = knows_keys.unwrap_or_else(PoisonError::into_inner);
    let mut admitted = Vec::new();
    let mut removed = Vec::new();
    control.with_view(|view| {
        shared.directory.revocations().reconcile(view)?;
        let suspended = control::suspended(view)?;
        for row in control::nodes(view)? {
            let is_revoked = control::revoked_key(view, &row.spki_sha256)?.is_some();
            let configured = shared
                .config
                .member(row.id)
                .filter(|_| !*knows_keys || is_revoked || shared.config.tls.accept_configured_keys);
            let entry = PeerEntry {
                suspended: suspended.contains(&row.id),
                ..peer_entry(view, &row, configured.map(|member| member.spki_sha256))?
            };
            match row.state.is_admitted() {
                true => admitted.push((row.id, entry)),
                false => removed.push((row.id, entry)),
            }
        }
        Ok::<_, Fault>(())
    })??;
    if !admitted.is_empty() || !removed.is_empty() {
        keep_later_members(
            shared.config.node_id,
            &mut admitted,
            &removed,
            shared.config.peer_entries(),
        );
        shared.directory.replace_removed(removed);
        shared.directory.replace(admitted);
    }
    Ok(())
}

/// A new node replays a log that starts without it, and perhaps without the leader that sends it. Until it
/// reaches its own admission, it keeps the configured members that the log has not named yet.
fn keep_later_members<Entry>(
    own: NodeId,
    admitted: &mut Vec<(NodeId, Entry)>,
    removed: &[(NodeId, Entry)],
    configured: impl Iterator<Item = (NodeId, Entry)>,
) {
    let named: BTreeSet<NodeId> = admitted.iter().chain(removed).map(|(id, _)| *id).collect();
    if !named.contains(&own) {
        admitted.extend(configured.filter(|(id, _)| *id != own && !named.contains(id)));
    }
}

/// The entry of a node that is not suspended. It accepts the node's key, a pending one and, unless it is
/// retired, `unrecorded`.
///
/// # Errors
///
/// If the row has a malformed site, which `apply` never accepts.
pub fn peer_entry(
    view: &dyn StateView,
    row: &NodeRow,
    unrecorded: Option<SpkiHash>,
) -> Result<PeerEntry, Fault> {
    let mut other_keys = Vec::from_iter(control::pending_tls_key(view, row.id)?);
    if let Some(key) = unrecorded
        && key != row.spki_sha256
        && !other_keys.contains(&key)
        && !control::is_retired_tls_key(view, &key)?
    {
        other_keys.push(key);
    }
    Ok(PeerEntry {
        address: row.peer_address.clone(),
        spki_sha256: row.spki_sha256,
        other_keys,
        site: Site::parse(&row.site).map_err(|_| Fault::broken("the site of a node is malformed"))?,
        suspended: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaying_node_keeps_the_members_that_joined_before_it() {
        let entries = |ids: &[u64]| ids.iter().map(|id| (NodeId(*id), ())).collect::<Vec<_>>();
        let directory = |admitted: &[u64], removed: &[u64]| {
            let mut admitted = entries(admitted);
            let configured = entries(&[1, 2, 4, 5, 6]).into_iter();
            keep_later_members(NodeId(5), &mut admitted, &entries(removed), configured);
            admitted.iter().map(|(id, ())| id.0).collect::<Vec<_>>()
        };
        assert_eq!(directory(&[1, 2, 3], &[]), [1, 2, 3, 4, 6]);
        assert_eq!(directory(&[1, 3], &[2]), [1, 3, 4, 6]);
        assert_eq!(directory(&[1, 3, 4, 5], &[2]), [1, 3, 4, 5]);
    }
}
