//! `eunoe evidence`: the evidence pack for an impact assessment or an audit.

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::Output;
use eunoe_client::accountability_types::GetEvidencePackRequest;
use eunoe_types::Role;
use eunoe_views::page::destination::{self, Format};

/// `eunoe evidence`
#[derive(Args)]
pub(crate) struct EvidenceArgs {
    /// File to write or replace: .html for a printable page, and otherwise JSON, which `eunoe verify
    /// evidence` verifies. Defaults to standard output
    #[arg(short, value_name = "FILE")]
    o: Option<PathBuf>,
}

/// Runs the command.
pub(crate) async fn run(global: &Global, arguments: EvidenceArgs) -> Result<(), Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    let request = GetEvidencePackRequest {
        accepts_pages: true,
        ..GetEvidencePackRequest::default()
    };
    let response = client.get_evidence_pack(request).await?;
    let mut pack = response.pack.unwrap_or_default();
    client
        .audit()
        .append_residency_pages(&mut pack.residency_report, response.next_residency_page)
        .await?;
    // Only JSON can be verified, so a page must be asked for by its extension.
    let file = arguments.o.map(|path| match Format::of(&path, Output::Json) {
        Format::Html => (Format::Html, path),
        Format::Json | Format::Svg => (Format::Json, path),
    });
    destination::deliver(global.output, file, &pack)
}
