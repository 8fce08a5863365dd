//! `eunoe residency report` and `eunoe verify residency`: where a cluster's nodes and copies of its data are
//! located.

pub(crate) mod controls;

use std::path::PathBuf;

use clap::Subcommand;
use eunoe_cli_common::context::auditor_client;
use eunoe_cli_common::evidence::read_policy;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_verifier::residency::VerifiedResidency;

const REPORT_BYTES_MAX: u64 = 2 << 30;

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

/// Arguments of `eunoe verify residency`.
#[derive(clap::Args)]
pub(crate) struct VerifyArgs {
    /// Report file, of at most 2 GiB
    report: PathBuf,
    /// Verification policy that the report was issued for
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Also require latency evidence: each node proved possession of its key and its data to another node
    /// from within this many kilometres, such pairs connect all nodes, and no node responded faster than
    /// its site allows
    #[arg(long, value_name = "KM")]
    within: Option<u64>,
    /// Also require that no node or destination of data was ever outside these countries, such as de,at
    #[arg(long, value_name = "CODES", value_delimiter = ',', value_parser = country)]
    countries: Vec<String>,
}

fn country(text: &str) -> Result<String, &'static str> {
    let code = text.trim().to_ascii_uppercase();
    match code.as_str() {
        "EU" => Err("list the countries one by one"),
        // The Union's style guide has other codes for these two than a site has.
        "EL" => Ok("GR".to_owned()),
        "UK" => Ok("GB".to_owned()),
        _ if code.len() == 2 && code.bytes().all(|byte| byte.is_ascii_uppercase()) => Ok(code),
        _ => Err("expected ISO 3166-1 country codes, separated by commas, such as de,at"),
    }
}

/// Verifies a report offline and prints its contents.
pub(crate) fn verify(global: &Global, args: VerifyArgs) -> Result<(), Failure> {
    let policy = read_policy(&args.policy)?;
    let report = files::read_at_most(&args.report, REPORT_BYTES_MAX)?;
    let mut verified = VerifiedResidency::of(&report, &policy, args.within)?;
    if !args.countries.is_empty() {
        verified = verified.only_in(args.countries)?;
    }
    output::result(global.output, &verified.json(), || verified.text())
}
