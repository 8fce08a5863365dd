//! `eunoe recipient relay`: posts a recipient's notifications to its webhook, and acknowledges each one that
//! the webhook accepts. It keeps no state of its own, so it may be stopped at any time. [`changes`] posts
//! webhooks for new messages in the same way.
#![forbid(unsafe_code)]

mod args;
pub mod changes;
mod delivery;
mod outbox;
mod proxy;
mod schedule;
mod secret;
mod webhook;

use std::time::{Duration, Instant};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::accountability_types::Notification;
use eunoe_views::recipient::{kind, notification_json};
use tokio::time::sleep;

use delivery::{Attempt, Endpoint, persist};
use schedule::Schedule;

pub use args::{ChangesArgs, RelayArgs};
pub use outbox::Outbox;

/// Nothing is sent from an older page, because the person may have been erased or restricted since.
const PAGE_AGE_MAX: Duration = Duration::from_secs(5);
/// Small, because a page that gets too old is pulled again, and the ledger records every pull of attributes.
const PAGE_SIZE: usize = 50;

/// Relays until SIGTERM, SIGINT or the status 410, or with `--drain` until nothing is left.
pub async fn run(global: &Global, arguments: RelayArgs) -> Result<(), Failure> {
    let mut stop_signals = StopSignals::of_service()?;
    let endpoint = Endpoint::new(&arguments.endpoint, global.output)?;
    tokio::select! {
        relayed = Box::pin(relay(global, &arguments, endpoint)) => relayed,
        () = stop_signals.next() => Ok(()),
    }
}

async fn relay(global: &Global, arguments: &RelayArgs, endpoint: Endpoint) -> Result<(), Failure> {
    let mut relay = Relay {
        format: global.output,
        outbox: persist(global.output, || Outbox::connect(global, &arguments.recipient)).await?,
        endpoint,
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
    endpoint: Endpoint,
    schedule: Schedule,
    is_transfer_blocked: bool,
}

impl Relay {
    /// Offers every page of the outbox to the schedule.
    async fn round(&mut self) -> Result<(), Failure> {
        let mut token = String::new();
        while !self.schedule.is_round_full() {
            let outbox = &self.outbox;
            let current = token.as_str();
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
        let mut body = notification_json(notification);
        body.insert("tenant".to_owned(), self.outbox.tenant().into());
        body.insert("recipient".to_owned(), self.outbox.recipient().into());
        match self
            .endpoint
            .attempt(&notification.id, kind(notification), &body.into())
            .await?
        {
            Attempt::Delivered => {
                let outbox = &self.outbox;
                let ids = std::slice::from_ref(&notification.id);
                persist(self.format, || outbox.ack(ids)).await?;
                self.schedule.delivered(notification);
            }
            Attempt::Failed(retry_after) => self.schedule.failed(notification, retry_after, Instant::now()),
            Attempt::Gone => {
                return Err(Failure::local(
                    "the webhook is gone (HTTP 410). The notifications stay in the outbox: correct --url, or remove the \
                     recipient from the policy",
                ));
            }
        }
        Ok(())
    }
}
