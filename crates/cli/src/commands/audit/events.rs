//! `eunoe audit events`: prints audit events as JSON lines.

use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::audit_types::ListAuditEventsRequest;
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
}

pub(super) async fn print(global: &Global, client: &Client, args: EventsArgs) -> Result<(), Failure> {
    let mut request = ListAuditEventsRequest {
        after: args.after.unwrap_or_default(),
        tenant: global.tenant.clone().unwrap_or_default(),
        user: args.user.unwrap_or_default(),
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
