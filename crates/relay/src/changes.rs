//! `eunoe relay`: posts a webhook when a conversation has changed. It has no content and no reference, and the position
//! is saved only after the endpoint has accepted it.

use std::time::Duration;

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::desk_types::Head;
use serde_json::json;
use tokio::time::sleep;

use crate::args::ChangesArgs;
use crate::delivery::{Attempt, Endpoint, persist};
use crate::schedule::delays;

const KIND: &str = "MESSAGES";
const RETRY_MIN: Duration = Duration::from_millis(200);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// Relays until SIGTERM, SIGINT or the status 410.
pub async fn run(global: &Global, arguments: ChangesArgs) -> Result<(), Failure> {
    let mut stop_signals = StopSignals::of_service()?;
    let endpoint = Endpoint::new(&arguments.endpoint, global.output)?;
    tokio::select! {
        relayed = Box::pin(persist(global.output, || relay(global, &arguments, &endpoint))) => relayed,
        () = stop_signals.next() => Ok(()),
    }
}

/// Continues from the saved position.
async fn relay(global: &Global, arguments: &ChangesArgs, endpoint: &Endpoint) -> Result<(), Failure> {
    let path = &arguments.position_file;
    let mut saved = String::new();
    if path
        .try_exists()
        .map_err(|error| Failure::file("read", path, &error))?
    {
        saved = files::read(path)?.trim().to_owned();
        if saved.is_empty() {
            return Err(Failure::file("use", path, &"it is empty; delete it to start now"));
        }
    }
    let client = Box::pin(tenant_client(global)).await?;
    let mut watch = client.watch_heads(global.purpose.clone(), saved.clone());
    while let Some(response) = Box::pin(watch.next()).await {
        let response = response?;
        for head in response.heads.iter().filter(|head| head.head_seq > 0) {
            deliver(endpoint, client.tenant(), head).await?;
        }
        if response.position != saved {
            files::write(path, &format!("{}\n", response.position), Access::Public)?;
            saved = response.position;
        }
    }
    Ok(())
}

async fn deliver(endpoint: &Endpoint, tenant: &str, head: &Head) -> Result<(), Failure> {
    let id = format!("{}-{}", head.conversation_id, head.head_seq);
    let body = json!({"id": id, "kind": KIND, "tenant": tenant, "conversation": head.conversation_id, "head_seq": head.head_seq});
    for delay in delays(RETRY_MIN, RETRY_MAX) {
        match endpoint.attempt(&id, KIND, &body).await? {
            Attempt::Delivered => break,
            Attempt::Failed(asked) => sleep(asked.unwrap_or_default().max(delay).min(RETRY_MAX)).await,
            Attempt::Gone => return Err(Failure::local("the webhook is gone (HTTP 410); correct --url")),
        }
    }
    Ok(())
}
