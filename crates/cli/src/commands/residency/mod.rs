//! `eunoe residency report` and `eunoe verify residency`: where a cluster's nodes and copies of its data are
//! located.

pub(crate) mod controls;

use std::path::{Path, PathBuf};

use clap::Subcommand;
use eunoe_cli_common::context::auditor_client;
use eunoe_cli_common::evidence::read_policy;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_verifier::residency::VerifiedResidency;

/// The commands.
#[derive(Subcommand)]
pub(crate) enum ResidencyCommand {
    /// Fetch a report of where nodes and copies of the data are located (role auditor). Verify it with
    /// `eunoe verify residency`
    Report {
        /// Output file. Defaults to standard output
        #[arg(short, value_name = "FILE")]
        o: Option<PathBuf>,
    },
}

/// Runs the command.
pub(crate) async fn run(global: &Global, command: ResidencyCommand) -> Result<(), Failure> {
    let ResidencyCommand::Report { o } = command;
    let report = auditor_client(global).await?.audit().residency_report().await?;
    match o {
        Some(path) => files::write(&path, &report, Access::Public),
        None => output::bytes(report.as_bytes()),
    }
}

/// Verifies a report offline and prints its contents. If `within` is set, the report must also show that each
/// node is within that many kilometres of another.
pub(crate) fn verify(
    global: &Global,
    report: &Path,
    policy: &Path,
    within: Option<u64>,
) -> Result<(), Failure> {
    let policy = read_policy(policy)?;
    let verified = VerifiedResidency::of(&files::read_bytes(report)?, &policy, within)?;
    output::result(global.output, &verified.json(), || verified.text())
}
