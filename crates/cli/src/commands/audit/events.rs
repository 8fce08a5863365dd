//! `eunoe audit events`: prints audit events as JSON lines.

use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::millis;
use eunoe_cli_common::options::{Global, date_or_time};
use eunoe_cli_common::{output, reference};
use eunoe_client::audit_types::ListAuditEventsRequest;
use eunoe_client::types::Timestamp;
use eunoe_client::{Client, ErrorCode};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Arguments of `eunoe audit events`.
#[derive(clap::Args)]
pub(crate) struct EventsArgs {
    /// Keep printing new events, also across outages of the cluster
    #[arg(long)]
    follow: bool,
    /// Start after the event whose key `eunoe.cursor` has this value
    #[arg(long, value_name = "CURSOR")]
    after: Option<String>,
    /// Print only the events of tokens with this subject
    #[arg(long, value_name = "SUBJECT")]
    user: Option<String>,
    /// Print only the events of tokens from this issuer
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// Print only the events about the person with this reference, and the revocations of tokens with this subject
    #[arg(long, value_name = "REFERENCE")]
    subject: Option<String>,
    /// Print only the events of this action, such as ExportSubject
    #[arg(long, value_name = "NAME")]
    action: Option<String>,
    /// Print only the events about the hold, case, erasure or other object with this id
    #[arg(long, value_name = "ID")]
    object: Option<String>,
    /// Subjects of tokens, separated by commas. Their events get the key `user.name`, which `eunoe verify events` refuses
    #[arg(long, value_name = "SUBJECTS", value_delimiter = ',')]
    names: Vec<String>,
    #[command(flatten)]
    period: Period,
}

/// The time that a question is about.
#[derive(clap::Args)]
pub(super) struct Period {
    /// Start of the period: a date, which starts at 00:00 UTC, or a time
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    pub(super) since: Option<Timestamp>,
    /// End of the period, which is not part of it. For one whole day, give the next day's date
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    pub(super) until: Option<Timestamp>,
}

impl Period {
    /// Refuses an empty period, whose answer would read as if nothing had happened.
    pub(super) fn check(&self) -> Result<(), Failure> {
        match self.since.as_ref().zip(self.until.as_ref()) {
            Some((since, until)) if millis(until) <= millis(since) => Err(Failure::usage(
                "--until must be after --since; for one whole day, give the next day's date",
            )),
            Some(_) | None => Ok(()),
        }
    }
}

pub(super) async fn print(global: &Global, client: &Client, args: EventsArgs) -> Result<(), Failure> {
    args.period.check()?;
    let subject = args.subject.unwrap_or_default();
    reference::warn(global.output, [("--subject", &subject)]);
    let mut request = ListAuditEventsRequest {
        after: args.after.unwrap_or_default(),
        tenant: global.tenant.clone().unwrap_or_default(),
        user: args.user.unwrap_or_default(),
        subject,
        issuer: args.issuer.unwrap_or_default(),
        action: args.action.unwrap_or_default(),
        object_id: args.object.unwrap_or_default(),
        names: args.names,
        since_time: args.period.since,
        until_time: args.period.until,
    };
    let mut was_available = true;
    loop {
        let has_more = match client.audit().events(request.clone()).await {
            Ok(page) => {
                // The bytes are verified, so they are changed only if a node sends control characters.
                let lines = page.events.iter().map(|event| output::printable(event) + "\n");
                output::bytes(String::from_iter(lines).as_bytes())?;
                request.after = page.cursor;
                was_available = true;
                page.has_more
            }
            Err(error)
                if args.follow
                    && matches!(error.code, ErrorCode::Unavailable | ErrorCode::DeadlineExceeded) =>
            {
                if std::mem::take(&mut was_available) {
                    output::warn(global.output, &format!("{error}; retrying"));
                }
                false
            }
            Err(error) => return Err(error.into()),
        };
        match (has_more, args.follow) {
            (true, _) => {}
            (false, true) => tokio::time::sleep(POLL_INTERVAL).await,
            (false, false) => return Ok(()),
        }
    }
}
