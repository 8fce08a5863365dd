//! `eunoe recipient relay`: posts a recipient's notifications to its webhook, and acknowledges each one that
//! the webhook accepts. It keeps no state of its own, so it may be stopped at any time.
#![forbid(unsafe_code)]

mod args;
mod outbox;
mod proxy;
mod schedule;
mod secret;
mod webhook;

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::spelling;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output, printable};
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::accountability_types::Notification;
use eunoe_views::recipient::{kind, notification_json};
use serde_json::{Value, json};
use tokio::sync::oneshot;
use tokio::time::sleep;

use schedule::{Schedule, delays};
use webhook::{Answer, Webhook};

pub use args::RelayArgs;
pub use outbox::Outbox;

/// Nothing is sent from an older page, because the person may have been erased or restricted since.
const PAGE_AGE_MAX: Duration = Duration::from_secs(5);
/// Small, because a page that gets too old is pulled again, and the ledger records every pull of attributes.
const PAGE_SIZE: usize = 50;
const CLUSTER_RETRY_MIN: Duration = Duration::from_millis(200);
const CLUSTER_RETRY_MAX: Duration = Duration::from_secs(5);

/// Relays until SIGTERM, SIGINT or the status 410, or with `--drain` until nothing is left.
pub async fn run(global: &Global, arguments: RelayArgs) -> Result<(), Failure> {
    let mut stop_signals = StopSignals::of_service()?;
    let secrets = secret::read_all(&arguments.secret_file, global.output)?;
    let webhook = Webhook::new(
        &arguments.url,
        secrets,
        arguments.ca_file.as_deref(),
        global.output,
    )?;
    tokio::select! {
        relayed = Box::pin(relay(global, &arguments, webhook)) => relayed,
        () = stop_signals.next() => Ok(()),
    }
}

async fn relay(global: &Global, arguments: &RelayArgs, webhook: Webhook) -> Result<(), Failure> {
    let mut relay = Relay {
        format: global.output,
        outbox: persist(global.output, || Outbox::connect(global, &arguments.recipient)).await?,
        webhook: Arc::new(webhook),
        schedule: Schedule::new(),
        is_transfer_blocked: false,
    };
    loop {
        relay.round().await?;
        match relay.schedule.end_round(arguments.interval, Instant::now()) {
            None if arguments.drain => return Ok(()),
            wait => sleep(wait.unwrap_or(arguments.interval)).await,
        }
    }
}

struct Relay {
    format: Output,
    outbox: Outbox,
    webhook: Arc<Webhook>,
    schedule: Schedule,
    is_transfer_blocked: bool,
}

impl Relay {
    /// Offers every page of the outbox to the schedule.
    async fn round(&mut self) -> Result<(), Failure> {
        let mut token = String::new();
        while !self.schedule.is_round_full() {
            let (outbox, current) = (&self.outbox, token.as_str());
            let pull = move || async move {
                let started = Instant::now();
                outbox.pull(current, PAGE_SIZE).await.map(|page| (page, started))
            };
            let (page, pulled_at) = persist(self.format, pull).await?;
            if page.transfer_blocked && !self.is_transfer_blocked {
                self.outbox.warn_blocked(self.format);
            }
            self.is_transfer_blocked = page.transfer_blocked;
            if pulled_at.elapsed() > PAGE_AGE_MAX {
                output::warn(
                    self.format,
                    "the cluster responded too slowly to send from its response",
                );
            }
            if !self.send_page(&page.notifications, pulled_at).await? {
                continue;
            }
            if page.next_page_token.is_empty() {
                break;
            }
            token = page.next_page_token;
        }
        Ok(())
    }

    /// Sends what the schedule admits. Returns false if the page got too old and must be pulled again.
    async fn send_page(
        &mut self,
        notifications: &[Notification],
        pulled_at: Instant,
    ) -> Result<bool, Failure> {
        for notification in notifications {
            if !self.schedule.admit(notification, Instant::now()) {
                continue;
            }
            sleep(self.schedule.pause(Instant::now())).await;
            if pulled_at.elapsed() > PAGE_AGE_MAX {
                return Ok(false);
            }
            self.attempt(notification).await?;
        }
        Ok(true)
    }

    async fn attempt(&mut self, notification: &Notification) -> Result<(), Failure> {
        let answer = self.post(notification).await?;
        let (is_delivered, retry_after) = match &answer {
            Answer::Status { code, retry_after } => ((200..300).contains(code), *retry_after),
            Answer::Failed(_) => (false, None),
        };
        print_attempt(self.format, notification, &answer, is_delivered)?;
        if matches!(answer, Answer::Status { code: 410, .. }) {
            return Err(Failure::local(
                "the webhook is gone (HTTP 410). The notifications stay in the outbox: correct --url, or remove the \
                 recipient from the policy",
            ));
        }
        if !is_delivered {
            self.schedule.failed(notification, retry_after, Instant::now());
            return Ok(());
        }
        let (outbox, ids) = (&self.outbox, std::slice::from_ref(&notification.id));
        persist(self.format, || outbox.ack(ids)).await?;
        self.schedule.delivered(notification);
        Ok(())
    }

    async fn post(&self, notification: &Notification) -> Result<Answer, Failure> {
        let mut body = notification_json(notification);
        body.insert("tenant".to_owned(), self.outbox.tenant().into());
        body.insert("recipient".to_owned(), self.outbox.recipient().into());
        let (id, body) = (notification.id.clone(), Value::from(body).to_string());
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

fn print_attempt(
    format: Output,
    notification: &Notification,
    answer: &Answer,
    is_delivered: bool,
) -> Result<(), Failure> {
    let (id, kind) = (&notification.id, kind(notification));
    let mut json = json!({"id": id, "kind": kind, "delivered": is_delivered});
    let detail = match answer {
        Answer::Status { code, .. } => {
            json["status"] = (*code).into();
            format!("HTTP {code}")
        }
        Answer::Failed(cause) => {
            json["failure"] = cause.as_str().into();
            printable(cause)
        }
    };
    let state = if is_delivered { "delivered" } else { "FAILED" };
    output::result(format, &json, || {
        format!("{id}  {}  {state}  {detail}", spelling(kind))
    })
}

/// Repeats a call to the cluster until it succeeds or fails in a way that no retry can change.
async fn persist<T, F>(format: Output, mut call: impl FnMut() -> F) -> Result<T, Failure>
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
