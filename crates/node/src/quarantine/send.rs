//! Reports rollbacks: a finding to the node that it concerns, and a quarantine to all nodes.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::{StateView, control};
use eunoe_proto::peer::ReportRollbackRequest as Report;
use eunoe_types::{Fault, GroupId, NodeId};
use futures::future::{join_all, try_join_all};
use tokio::time::sleep;

use super::{Rollbacks, attestation, store};

/// Shorter than an election, in which the rolled-back node could otherwise vote.
const FINDING_INTERVAL: Duration = Duration::from_millis(250);
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// A report on `node` with its attestation. If that cannot be read, the node destroys no share.
fn report_on(shared: &NodeContext, node: NodeId) -> Report {
    let read = |view: &dyn StateView| {
        let epoch = control::holder(view, node)?.map_or(0, |holder| holder.share);
        Ok::<_, Fault>((epoch, attestation::find(view, node, epoch)?.unwrap_or_default()))
    };
    let control = shared.group(GroupId::CONTROL);
    let (attested_epoch, attestation) = control
        .and_then(|it| it.with_view(read).ok()?.ok())
        .unwrap_or_default();
    Report {
        node_id: node.0,
        attested_epoch,
        attestation: attestation.into(),
        ..Report::default()
    }
}

async fn forget(shared: &NodeContext, rollbacks: &Arc<Rollbacks>, report: Report) -> Result<(), NodeError> {
    let rollbacks = Arc::clone(rollbacks);
    Ok(shared.blocking(move || rollbacks.remove(&report)).await??)
}

/// Repeats what this node has found as a leader, until the node concerned confirms or disproves it.
pub(crate) async fn report_findings(
    shared: Arc<NodeContext>,
    rollbacks: Arc<Rollbacks>,
) -> Result<(), NodeError> {
    // The groups are gone when the node is shutting down.
    while let Ok(groups) = shared.groups().map(|groups| groups.local()) {
        let mut findings = Vec::from_iter(rollbacks.reports().into_values());
        for group in groups {
            findings.extend(group.lost_entries().into_iter().map(|(node, entry)| Report {
                group: group.id().0,
                entry,
                ..report_on(&shared, node)
            }));
        }
        findings.retain(|finding| {
            let node = NodeId(finding.node_id);
            !rollbacks.is_quarantined(node) && shared.directory.nodes().contains(&node)
        });
        try_join_all(Vec::from_iter(
            findings
                .into_iter()
                .map(|finding| deliver(&shared, &rollbacks, finding)),
        ))
        .await?;
        sleep(FINDING_INTERVAL).await;
    }
    Ok(())
}

async fn deliver(shared: &NodeContext, rollbacks: &Arc<Rollbacks>, finding: Report) -> Result<(), NodeError> {
    let answer = shared
        .peers
        .report_rollback(NodeId(finding.node_id), finding.clone(), CALL_TIMEOUT)
        .await;
    match answer.map(|response| response.quarantined) {
        Ok(true) => {
            store(
                shared,
                rollbacks,
                Report {
                    quarantined: true,
                    ..finding
                },
            )
            .await
        }
        Ok(false) => forget(shared, rollbacks, finding).await,
        Err(_) => store(shared, rollbacks, finding).await,
    }
}

/// Repeats each quarantine until its node is removed. Peers may have been away, and that node may be rolled back again.
pub(crate) async fn announce_quarantines(
    shared: Arc<NodeContext>,
    rollbacks: Arc<Rollbacks>,
) -> Result<(), NodeError> {
    while let Some(group) = shared.group(GroupId::CONTROL) {
        for (node, report) in rollbacks.reports() {
            let row = group.with_view(|view| control::node(view, node))??;
            if node != shared.config.node_id && row.is_some_and(|row| !row.state.is_admitted()) {
                forget(&shared, &rollbacks, report).await?;
            } else if report.quarantined {
                announce(&shared, node).await;
            }
        }
        drop(group);
        sleep(ANNOUNCEMENT_INTERVAL).await;
    }
    Ok(())
}

/// Announces to all peers that `node` is quarantined.
pub(super) async fn announce(shared: &NodeContext, node: NodeId) {
    let report = Report {
        quarantined: true,
        ..report_on(shared, node)
    };
    let mut peers = shared.directory.nodes();
    peers.retain(|peer| *peer != shared.config.node_id);
    join_all(
        peers
            .into_iter()
            .map(|peer| shared.peers.report_rollback(peer, report.clone(), CALL_TIMEOUT)),
    )
    .await;
}
