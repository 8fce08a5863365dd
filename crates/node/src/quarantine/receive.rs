//! Checks another node's report of a rollback.

use std::sync::Arc;

use eunoe_cluster::context::NodeContext;
use eunoe_proto::peer::ReportRollbackRequest as Report;
use eunoe_raft::GroupHandle;
use eunoe_types::{GroupId, NodeId};

use super::{Rollbacks, attestation, store};

/// A rolled-back node may not know that its leader has become a voter.
fn votes_or_leads(group: &GroupHandle, node: NodeId) -> bool {
    let known = group.leadership();
    known.members.is_voter(node) || known.leader == Some(node)
}

/// Returns whether the reported node is quarantined, or `None` if the report cannot be checked yet.
pub(crate) async fn receive(
    shared: &NodeContext,
    rollbacks: &Arc<Rollbacks>,
    from: NodeId,
    report: Report,
) -> Option<bool> {
    let node = NodeId(report.node_id);
    let is_known = rollbacks.is_quarantined(node);
    let Ok(groups) = shared.groups() else {
        return is_known.then_some(true);
    };
    let is_suspended = shared.directory.get(from).is_some_and(|entry| entry.suspended);
    let is_from_voter = votes_or_leads(groups.control(), from) && !is_suspended;
    let is_own = node == shared.config.node_id;
    let is_accepted = match groups.get(GroupId(report.group)) {
        _ if is_known => true,
        _ if report.quarantined => {
            from == node || (is_from_voter && shared.directory.nodes().contains(&node))
        }
        Some(group) if is_own && votes_or_leads(&group, from) => group.lacks(&report.entry).await.ok()?,
        Some(_) | None => false,
    };
    if is_accepted {
        let attested = attestation::own_epoch(&shared.signer, &report.attestation).filter(|_| is_own);
        let report = Report {
            node_id: node.0,
            quarantined: true,
            attested_epoch: attested.unwrap_or_default(),
            ..Report::default()
        };
        store(shared, rollbacks, report)
            .await
            .map_err(|error| shared.fail(error))
            .ok()?;
    }
    Some(is_accepted)
}
