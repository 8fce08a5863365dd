//! `eunoe export`: writes a tenant's conversations in the native format of `eunoe import`.

mod changes;
mod destination;
mod exceptions;
mod line;
mod people;
mod reader;
mod spool;
mod summary;

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::{Global, desk_page_size};
use eunoe_cli_common::output::{self, Output};
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::Client;
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest};

use changes::{Changes, Visited};
use destination::Destination;
use people::Inventory;
use reader::Outcome;
use summary::Summary;

/// `eunoe export`
#[derive(Args)]
pub(crate) struct ExportArgs {
    /// Output file. Attachments go to the directory FILE.attachments. Defaults to standard output, with the
    /// attachments in base64
    #[arg(short, long = "out", value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Exports the tenant, and prints what was written and what was left out.
pub(crate) async fn run(global: &Global, arguments: ExportArgs) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    // A signal must not leave the temporary files behind.
    let mut signals = StopSignals::new()?;
    let mut export = Export {
        client,
        purpose: global.purposes.first().cloned(),
        exempt: Vec::new(),
        format: global.output,
        destination: Destination::open(arguments.out.as_deref())?,
        summary: Summary::default(),
    };
    for name in export.destination.leftovers() {
        let warning = format!(
            "{name} may have plaintext of an export that was killed; remove it unless an export is running"
        );
        output::warn(global.output, &warning);
    }
    let written = tokio::select! {
        written = Box::pin(export.write_all()) => written,
        () = signals.next() => Err(Failure::local("the export was interrupted")),
    };
    written?;
    let is_file = export.destination.is_file();
    export.destination.commit()?;
    export.summary.print(global.output, is_file)
}

/// An export in progress.
struct Export {
    client: Client,
    /// The only purpose to read for, if one was given.
    purpose: Option<String>,
    /// The purposes that continue under a restriction, unless a purpose was given.
    exempt: Vec<String>,
    format: Output,
    destination: Destination,
    summary: Summary,
}

impl Export {
    async fn write_all(&mut self) -> Result<(), Failure> {
        self.client.audit().announce_export().await?;
        if self.purpose.is_none() {
            self.exempt = exceptions::exempt_purposes(&self.client).await?;
        }
        let filter = InboxFilter {
            purpose: self.purpose.clone().unwrap_or_default(),
            ..Default::default()
        };
        let mut request = ListInboxRequest {
            filter: Some(filter.clone()),
            page_size: desk_page_size(usize::MAX),
            ..Default::default()
        };
        let mut visited = Visited::new()?;
        let mut start = None;
        self.summary.inventory = Inventory::read(&self.client).await?;
        self.summary.omitted = Some(0);
        loop {
            let page = self.client.list_inbox(request.clone()).await?;
            start.get_or_insert(page.position);
            self.summary.omitted = self
                .summary
                .omitted
                .zip(page.omitted)
                .map(|(sum, more)| sum + more);
            for conversation in page.entries.into_iter().filter_map(|entry| entry.conversation) {
                visited.add(&conversation.id)?;
                self.write(&conversation.id, &conversation.purposes).await?;
            }
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        // A conversation that got a message moved to the top, so later pages omitted it.
        let start = start.unwrap_or_default();
        let mut changes = Box::pin(Changes::since(&self.client, filter, start)).await?;
        self.summary.is_caught_up = changes.is_complete;
        self.summary.has_erasures = changes.has_erasures;
        for id in visited.into_ids()? {
            let id = id?;
            if changes.conversations.remove(&id).is_some() {
                let warning =
                    format!("conversation {id} changed during the export, possibly after it was read");
                output::warn(self.format, &warning);
                self.summary.add_changed(id);
            }
        }
        for (id, purposes) in changes.conversations {
            if let Some(purposes) = purposes {
                self.summary.late += 1;
                self.write(&id, &purposes).await?;
            }
        }
        Ok(())
    }

    async fn write(&mut self, id: &str, purposes: &[String]) -> Result<(), Failure> {
        let purposes = match &self.purpose {
            Some(purpose) => std::slice::from_ref(purpose),
            None => purposes,
        };
        let read = Box::pin(reader::read(
            &self.client,
            &self.summary.inventory,
            &self.destination,
            id,
            purposes,
            &self.exempt,
        ))
        .await?;
        match read {
            Outcome::Line(line, counts, links) => {
                self.summary.inventory.add(&links);
                self.summary.add(&counts);
                return self.destination.write_line(&line);
            }
            Outcome::Unreadable => self.summary.unreadable += 1,
            Outcome::NeedsException(purpose) => {
                let warning = format!(
                    "conversation {id} concerns a restricted person, and was left out; --purpose {purpose} reads it"
                );
                output::warn(self.format, &warning);
                self.summary.unreadable += 1;
            }
            Outcome::TooLarge => {
                let warning = format!("conversation {id} is too large for an import, and was left out");
                output::warn(self.format, &warning);
                self.summary.too_large += 1;
            }
        }
        self.destination.discard_attachments(id)
    }
}
