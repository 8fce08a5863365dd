//! `eunoe relay`: posts a webhook when a conversation has changed. It has no content and no reference, and the position
//! is saved only after the endpoint has accepted it.

use std::path::Path;
use std::time::{Duration, SystemTime};

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::desk_types::WatchChangesRequest;
use eunoe_client::types::Timestamp;
use eunoe_client::{Client, ClientError, ErrorCode};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::args::ChangesArgs;
use crate::delivery::{Attempt, Endpoint, persist};
use crate::schedule::delays;

const RETRY_MIN: Duration = Duration::from_millis(200);
const RETRY_MAX: Duration = Duration::from_mins(1);
/// How often a tenant that does not exist yet is looked for.
const TENANT_INTERVAL: Duration = Duration::from_secs(1);

/// Relays until SIGTERM, SIGINT or the status 410.
pub async fn run(global: &Global, arguments: ChangesArgs) -> Result<(), Failure> {
    let mut stop_signals = StopSignals::of_service()?;
    let endpoint = Endpoint::new(&arguments.endpoint, global.output)?;
    tokio::select! {
        relayed = Box::pin(persist(global.output, || relay(global, &arguments, &endpoint))) => relayed,
        () = stop_signals.next() => Ok(()),
    }
}

fn read_position(path: &Path) -> Result<String, Failure> {
    if !path
        .try_exists()
        .map_err(|error| Failure::file("read", path, &error))?
    {
        return Ok(String::new());
    }
    let saved = files::read(path)?.trim().to_owned();
    match saved.is_empty() {
        true => Err(Failure::file("use", path, &"it is empty; delete it to start now")),
        false => Ok(saved),
    }
}

fn is_unknown_tenant(error: &ClientError) -> bool {
    error.code == ErrorCode::NotFound && error.field.as_deref() == Some("tenant")
}

/// Continues from the saved position.
async fn relay(global: &Global, arguments: &ChangesArgs, endpoint: &Endpoint) -> Result<(), Failure> {
    let mut relay = Relay {
        saved: read_position(&arguments.position_file)?,
        client: Box::pin(tenant_client(global)).await?,
        purpose: &global.purpose,
        position_file: &arguments.position_file,
        endpoint,
        has_waited: false,
    };
    loop {
        match Box::pin(relay.follow()).await {
            Err(Failure::Client { error, .. }) if is_unknown_tenant(&error) && relay.saved.is_empty() => {
                if !std::mem::replace(&mut relay.has_waited, true) {
                    output::warn(
                        global.output,
                        "the tenant does not exist yet; waiting for its first conversation",
                    );
                }
                sleep(TENANT_INTERVAL).await;
            }
            Err(Failure::Client { error, .. }) if is_unknown_tenant(&error) => {
                relay.deliver_for_all("RESET").await?;
                return Err(Failure::local(
                    "the tenant was erased; delete the position file to wait for a new one",
                ));
            }
            result => return result,
        }
    }
}

struct Relay<'a> {
    client: Client,
    purpose: &'a str,
    position_file: &'a Path,
    endpoint: &'a Endpoint,
    saved: String,
    /// Whether the tenant did not exist at first. All of its conversations are then new.
    has_waited: bool,
}

impl Relay<'_> {
    async fn follow(&mut self) -> Result<(), Failure> {
        let mut watch = self.client.watch_changes(WatchChangesRequest {
            purpose: self.purpose.to_owned(),
            position: self.saved.clone(),
            relist: self.has_waited,
            ..WatchChangesRequest::default()
        });
        loop {
            let response = Box::pin(watch.next()).await?;
            if response.reset {
                self.deliver_for_all("RESET").await?;
            } else if response.reload {
                self.deliver_for_all("RELOAD").await?;
            }
            for changed in &response.conversations {
                let id = format!("{}-{}", changed.conversation_id, changed.change_id);
                let details = json!({"conversation": changed.conversation_id, "head_seq": changed.head_seq});
                self.deliver(&id, "MESSAGES", details).await?;
            }
            self.save(response.position)?;
        }
    }

    fn save(&mut self, position: String) -> Result<(), Failure> {
        if position != self.saved {
            files::write(self.position_file, &format!("{position}\n"), Access::Public)?;
            self.saved = position;
        }
        Ok(())
    }

    /// Posts an event that concerns every conversation. A repeat gets a new id, because more may have changed by then.
    async fn deliver_for_all(&self, kind: &str) -> Result<(), Failure> {
        self.deliver(&hex(&random::<16>()?), kind, json!({})).await
    }

    async fn deliver(&self, id: &str, kind: &str, mut body: Value) -> Result<(), Failure> {
        body["id"] = id.into();
        body["kind"] = kind.into();
        body["tenant"] = self.client.tenant().into();
        body["type"] = format!("eunoe.{}", kind.to_lowercase()).into();
        body["timestamp"] = Timestamp::from(SystemTime::now()).to_string().into();
        for delay in delays(RETRY_MIN, RETRY_MAX) {
            match self.endpoint.attempt(id, kind, &body).await? {
                Attempt::Delivered => break,
                Attempt::Failed(asked) => sleep(asked.unwrap_or_default().max(delay).min(RETRY_MAX)).await,
                Attempt::Gone => return Err(Failure::local("the webhook is gone (HTTP 410); correct --url")),
            }
        }
        Ok(())
    }
}
