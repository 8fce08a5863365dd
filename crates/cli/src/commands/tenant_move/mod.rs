//! `eunoe move …`: moves a tenant to another cluster with everybody's rights.

mod counts;
mod export;
pub(crate) mod file;
mod import;
mod progress;

use std::path::PathBuf;

use clap::Subcommand;
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::move_types::{CancelMoveRequest, MovePart};
use eunoe_types::Role;
use serde_json::json;

/// `eunoe move …`
#[derive(Subcommand)]
pub(crate) enum MoveCommand {
    /// Stop the tenant in the source, and write its rules, decisions, holds and cases (role dpo)
    ExportRights {
        /// Output file, which is not encrypted
        #[arg(short, long = "out", value_name = "FILE")]
        out: PathBuf,
        /// State that no call of the tenant is in progress. Otherwise the export waits a minute for those to end
        #[arg(long)]
        writers_stopped: bool,
    },
    /// Write the stopped tenant's conversations and attributes, including restricted ones (role platform)
    ExportContent {
        /// Output file, which is not encrypted
        #[arg(short, long = "out", value_name = "FILE")]
        out: PathBuf,
    },
    /// Store a file in the target, and compare the counts: first the rights (role dpo), then the content (role
    /// platform). Repeat it after a failure
    Import {
        /// A file of export-rights or export-content. It is read twice, in entries of at most 2 MiB
        file: PathBuf,
    },
    /// Serve the tenant in the source again (role dpo)
    Cancel,
}

fn role_of(part: MovePart) -> Role {
    match part {
        MovePart::Rights => Role::Dpo,
        MovePart::Content | MovePart::Unspecified => Role::Platform,
    }
}

fn name_of(part: MovePart) -> &'static str {
    match part {
        MovePart::Rights => "rights",
        MovePart::Content | MovePart::Unspecified => "content",
    }
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: MoveCommand) -> Result<(), Failure> {
    match command {
        MoveCommand::ExportRights { out, writers_stopped } => {
            export::rights(global, &out, writers_stopped).await
        }
        MoveCommand::ExportContent { out } => export::content(global, &out).await,
        MoveCommand::Import { file } => import::run(global, &file).await,
        MoveCommand::Cancel => cancel(global).await,
    }
}

async fn cancel(global: &Global) -> Result<(), Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    let cancelled = client.cancel_move(CancelMoveRequest::default()).await?.cancelled;
    output::result(global.output, &json!({"cancelled": cancelled}), || {
        match cancelled {
            true => {
                "The tenant is served here again. Delete the exported files, and erase the tenant in the target: \
                 neither learns of later decisions."
            }
            false => "The tenant is not moving.",
        }
        .to_owned()
    })
}
