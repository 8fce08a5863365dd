//! `eunoe ropa`: the record of processing activities (GDPR Art. 30(1)) and its data-flow map.

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_views::page::destination::{self};
use eunoe_views::queries::fetch_record;
use eunoe_views::ropa::{FlowMap, Record};

/// `eunoe ropa`
#[derive(Args)]
pub(crate) struct RopaArgs {
    /// Generate only the data-flow map
    #[arg(long)]
    map: bool,
    /// File to write or replace: .html for a printable page, .json, or .svg with --map. Another extension
    /// gives a page, or JSON with --output json. Defaults to standard output
    #[arg(short, value_name = "FILE")]
    o: Option<PathBuf>,
}

/// Runs the command.
pub(crate) async fn run(global: &Global, arguments: RopaArgs) -> Result<(), Failure> {
    let record = fetch_record(global).await?;
    let file = destination::file(arguments.o, global.output);
    if arguments.map {
        destination::deliver(global.output, file, &FlowMap(&record))
    } else {
        destination::deliver(global.output, file, &Record(&record))
    }
}
