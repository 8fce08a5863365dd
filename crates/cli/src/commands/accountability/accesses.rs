//! `eunoe subject accesses`: lists who read a person's data.

use clap::Subcommand;
use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self};
use eunoe_cli_common::reference;
use eunoe_client::accountability_types::ListAccessesRequest;
use eunoe_types::limits;
use eunoe_views::accesses::{access_json, access_text};

/// `eunoe subject …`
#[derive(Subcommand)]
pub(crate) enum AccessCommand {
    /// List who read a person's data, when and for which purpose, oldest first
    Accesses {
        /// The tenant's reference for the person
        subject: String,
    },
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: AccessCommand) -> Result<(), Failure> {
    let AccessCommand::Accesses { subject } = command;
    reference::warn(global.output, [("subject", &subject)]);
    let client = tenant_client(global).await?;
    let mut request = ListAccessesRequest {
        subject,
        page_size: i32::try_from(limits::PAGE_MAX).unwrap_or(0),
        ..Default::default()
    };
    loop {
        let page = client.list_accesses(request.clone()).await?;
        if !page.unconfirmed_nodes.is_empty() {
            let nodes = output::list(&page.unconfirmed_nodes);
            let message =
                format!("recent reads may be missing: nodes {nodes} did not confirm storing theirs");
            output::warn(global.output, &message);
        }
        for gap in &page.gaps {
            output::warn(global.output, &eunoe_views::accesses::gap_text(gap));
        }
        for access in &page.accesses {
            output::result(global.output, &access_json(access).into(), || access_text(access))?;
        }
        if page.next_page_token.is_empty() {
            return Ok(());
        }
        request.page_token = page.next_page_token;
    }
}
