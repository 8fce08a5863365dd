//! Records this node's egress in the control group: the external sinks that it sends data to, and the
//! countries from which clients read.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, Command, CountReads, EgressCommand, RecordSink, Reply, SinkKind};
use eunoe_core::placement::Site;
use tokio::time::sleep;

use super::transfers::TransferPolicy;

/// Delay before retrying a proposal.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// How often read counts are reported. Counts since the last report are lost if the process exits.
const REPORT_INTERVAL: Duration = Duration::from_mins(10);

/// Records the location of each of this node's sinks, then reports read counts for as long as the node runs.
pub async fn report_egress(shared: Arc<NodeContext>, readers: TransferPolicy) -> Result<(), NodeError> {
    for (field, site) in shared.config.sinks() {
        let kind = match field {
            "vault.site" => SinkKind::Vault,
            "telemetry.otlp_site" => SinkKind::Telemetry,
            // Backups are recorded individually.
            _ => continue,
        };
        // The control group rejects a site that the policy forbids, and nothing is sent to such a site.
        while shared.directory.allows(site) && !ensure_recorded(&shared, kind, site).await? {
            sleep(RETRY_DELAY).await;
        }
    }
    loop {
        sleep(REPORT_INTERVAL).await;
        let reads = readers.take();
        if reads.is_empty() {
            continue;
        }
        let counted = EgressCommand::Reads(CountReads {
            node: shared.config.node_id,
            reads: reads.into_iter().collect(),
        });
        if !propose_record(&shared, counted).await? {
            // Do not retry: the counts may have been committed, and would then be counted twice.
            tracing::warn!("failed to record reads by country; the transparency log may undercount them");
        }
    }
}

async fn ensure_recorded(shared: &NodeContext, kind: SinkKind, site: &Site) -> Result<bool, NodeError> {
    let control = shared.groups()?.control().clone();
    if control.with_view(|view| control::is_sink_recorded(view, kind, site.as_str()))?? {
        return Ok(true);
    }
    let new = RecordSink {
        kind,
        site: site.to_string(),
        time: env::now(),
    };
    propose_record(shared, EgressCommand::Sink(new)).await
}

/// Proposes a record and returns whether it was committed.
async fn propose_record(shared: &NodeContext, record: EgressCommand) -> Result<bool, NodeError> {
    let command = Command::Egress(record).encode();
    let reply = shared.groups()?.propose_control(command.into()).await;
    Ok(reply.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done)))
}
