//! What both relays do: post a webhook, report the attempt, and outlast an outage of the cluster.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::spelling;
use eunoe_cli_common::output::{self, Output, printable};
use serde_json::{Value, json};
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::args::EndpointArgs;
use crate::schedule::delays;
use crate::secret;
use crate::webhook::{Answer, Webhook};

const CLUSTER_RETRY_MIN: Duration = Duration::from_millis(200);
const CLUSTER_RETRY_MAX: Duration = Duration::from_secs(5);

/// The endpoint, and the format in which attempts are printed.
pub(crate) struct Endpoint {
    webhook: Arc<Webhook>,
    format: Output,
}

/// How an attempt has ended.
pub(crate) enum Attempt {
    Delivered,
    /// It has the wait that the endpoint asks for.
    Failed(Option<Duration>),
    /// The endpoint wants no further webhook.
    Gone,
}

impl Endpoint {
    /// Reads the secrets and checks the URL. It sends nothing.
    pub(crate) fn new(arguments: &EndpointArgs, format: Output) -> Result<Self, Failure> {
        let secrets = secret::read_all(&arguments.secret_file, format)?;
        let webhook = Webhook::new(&arguments.url, secrets, arguments.ca_file.as_deref(), format)?;
        Ok(Self {
            webhook: Arc::new(webhook),
            format,
        })
    }

    /// Posts one webhook, and prints the result.
    pub(crate) async fn attempt(&self, id: &str, kind: &str, body: &Value) -> Result<Attempt, Failure> {
        let answer = self.post(id.to_owned(), body.to_string()).await?;
        let attempt = match answer {
            Answer::Status { code: 200..300, .. } => Attempt::Delivered,
            Answer::Status { code: 410, .. } => Attempt::Gone,
            Answer::Status { retry_after, .. } => Attempt::Failed(retry_after),
            Answer::Failed(_) => Attempt::Failed(None),
        };
        let is_delivered = matches!(attempt, Attempt::Delivered);
        let mut json = json!({"id": id, "kind": kind, "delivered": is_delivered});
        let detail = match answer {
            Answer::Status { code, .. } => {
                json["status"] = code.into();
                format!("HTTP {code}")
            }
            Answer::Failed(cause) => {
                json["failure"] = cause.as_str().into();
                printable(&cause)
            }
        };
        let state = if is_delivered { "delivered" } else { "FAILED" };
        output::result(self.format, &json, || {
            format!("{id}  {}  {state}  {detail}", spelling(kind))
        })?;
        Ok(attempt)
    }

    async fn post(&self, id: String, body: String) -> Result<Answer, Failure> {
        let webhook = Arc::clone(&self.webhook);
        let (sender, receiver) = oneshot::channel();
        // The runtime would wait for a task of `spawn_blocking`, so a stalled endpoint could delay the exit.
        let spawned = thread::Builder::new().spawn(move || {
            // The receiver is gone only if the relay is stopping.
            let _ = sender.send(webhook.post(&id, &body));
        });
        spawned.map_err(|error| Failure::io("start a request", &error))?;
        receiver
            .await
            .map_err(|error| Failure::io("complete a request", &error))
    }
}

/// Repeats a call to the cluster until it succeeds or fails in a way that no retry can change.
pub(crate) async fn persist<T, F>(format: Output, mut call: impl FnMut() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let mut waits = delays(CLUSTER_RETRY_MIN, CLUSTER_RETRY_MAX);
    loop {
        match call().await {
            Err(Failure::Client { error, .. }) if error.is_retryable() => {
                output::warn(format, &format!("retrying a call to the cluster: {error}"));
            }
            result => return result,
        }
        sleep(waits.next().unwrap_or(CLUSTER_RETRY_MAX)).await;
    }
}
