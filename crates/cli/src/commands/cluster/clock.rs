//! `eunoe cluster clock …`: confirms or rewinds the cluster's time.

use std::time::{SystemTime, UNIX_EPOCH};

use clap::{Args, Subcommand};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use eunoe_client::cluster_types::ConfirmTimeRequest;
use eunoe_views::cluster::clock::{clock_json, clock_text};

/// `eunoe cluster clock …`
#[derive(Subcommand)]
pub(crate) enum ClockCommand {
    /// Confirm that the nodes' clocks are right after a jump or a stop, instead of waiting for a day. Data
    /// whose retention period has expired by that time is then erased
    Confirm(TimeArgs),
    /// Take the cluster's time back to that of the nodes' clocks after it was advanced wrongly. This ends
    /// `CLOCK_BEHIND`. Erased data stays erased
    Rewind(TimeArgs),
}

/// The time that the operator has verified.
#[derive(Args)]
pub(crate) struct TimeArgs {
    /// The current time in seconds since the Unix epoch. The nodes' clocks must be within five minutes of it.
    /// The default is this machine's clock
    #[arg(long, value_name = "SECONDS")]
    now: Option<u64>,
}

pub(super) async fn run(
    global: &Global,
    cluster: &Cluster<'_>,
    command: ClockCommand,
) -> Result<(), Failure> {
    let (arguments, rewind) = match command {
        ClockCommand::Confirm(arguments) => (arguments, false),
        ClockCommand::Rewind(arguments) => (arguments, true),
    };
    let own = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let time_ms = arguments.now.unwrap_or(own.as_secs()).saturating_mul(1_000);
    let clock = cluster
        .confirm_time(ConfirmTimeRequest { time_ms, rewind })
        .await?;
    output::result(global.output, &clock_json(&clock), || clock_text(&clock))
}
