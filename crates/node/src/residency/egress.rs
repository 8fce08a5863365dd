//! Tells the control group's log what leaves this node: what it sends something to, and from which countries clients read.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, CountReads, NoteSink, Outside, Reply, SinkKind};
use eunoe_core::placement::Site;
use tokio::time::sleep;

use crate::context::Shared;
use crate::env;
use crate::error::NodeError;

/// Until the next attempt to say something.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// How often reads are told of. What was counted since the last time is lost with the process.
const COUNT_PAUSE: Duration = Duration::from_secs(600);

/// Says where everything stands that this node sends something to, then counts for as long as the node lives.
pub async fn tell(shared: Arc<Shared>) -> Result<(), NodeError> {
    for (field, site) in shared.config.sinks() {
        let kind = match field {
            "vault.site" => SinkKind::Vault,
            "telemetry.otlp_site" => SinkKind::Telemetry,
            // Backups are recorded one by one.
            _ => continue,
        };
        // The log takes no place where nothing may be sent, and nothing is.
        while shared.directory.allows(site) && !is_noted(&shared, kind, site).await? {
            sleep(RETRY_PAUSE).await;
        }
    }
    loop {
        sleep(COUNT_PAUSE).await;
        let reads = shared.readers.take();
        if reads.is_empty() {
            continue;
        }
        let counted = Outside::Reads(CountReads {
            node: shared.config.node_id,
            reads: reads.into_iter().collect(),
        });
        if !say(&shared, counted).await? {
            // It may be in the log all the same: counting it again would tell of more reads than there were.
            tracing::warn!("from where clients read could not be told to the log, which counts less now");
        }
    }
}

async fn is_noted(shared: &Shared, kind: SinkKind, site: &Site) -> Result<bool, NodeError> {
    let control = shared.groups()?.control().clone();
    if control.with_view(|view| control::knows_sink(view, kind, site.as_str()))?? {
        return Ok(true);
    }
    let new = NoteSink {
        kind,
        site: site.to_string(),
        time: env::now(),
    };
    say(shared, Outside::Sink(new)).await
}

/// Whether the log has it now.
async fn say(shared: &Shared, said: Outside) -> Result<bool, NodeError> {
    let command = Command::Outside(said).encode();
    let reply = shared.groups()?.propose_control(command.into()).await;
    Ok(reply.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done)))
}
