//! Writes one part of a move. The file gets its name only when it is complete, so a failure leaves no plaintext behind.

use std::fs::File;
use std::io::{self, BufWriter};
use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::Client;
use eunoe_client::move_types::move_item::Item;
use eunoe_client::move_types::{ExportMoveRequest, MoveItem, MovePart, MovedKeyKind, StartMoveRequest};
use serde_json::json;

use super::counts::{self, Counts};
use super::file::Writer;
use super::progress::Progress;
use super::{name_of, role_of};

/// Stops the tenant, and writes its rights.
pub(super) async fn rights(global: &Global, path: &Path, writers_stopped: bool) -> Result<(), Failure> {
    // A path that cannot be written must not stop the tenant.
    let export = Export::open(global, path, MovePart::Rights).await?;
    let request = StartMoveRequest {
        writers_stopped,
        ..StartMoveRequest::default()
    };
    let wait = Duration::from_millis(export.client.start_move(request).await?.wait_ms);
    let mut notice = "the tenant is stopped here until `eunoe move cancel`".to_owned();
    if !wait.is_zero() {
        notice += &format!("; waiting {} s for its calls in progress", wait.as_secs() + 1);
    }
    output::warn(global.output, &notice);
    tokio::time::sleep(wait).await;
    export.write().await
}

/// Writes the content of a stopped tenant.
pub(super) async fn content(global: &Global, path: &Path) -> Result<(), Failure> {
    Export::open(global, path, MovePart::Content).await?.write().await
}

struct Export<'a> {
    client: Client,
    format: Output,
    part: MovePart,
    path: &'a Path,
    file: File,
}

/// Whether an item is a person of whom the source has only a keyed hash of the reference.
fn is_unnamed(item: &MoveItem) -> bool {
    matches!(&item.item, Some(Item::Key(key)) if key.kind() == MovedKeyKind::Person && key.reference.is_empty())
}

impl<'a> Export<'a> {
    async fn open(global: &Global, path: &'a Path, part: MovePart) -> Result<Self, Failure> {
        if !files::is_replaceable(path) {
            return Err(Failure::usage(
                "--out: must be a regular file, because the import reads it twice",
            ));
        }
        Ok(Self {
            file: files::unnamed_for(path).map_err(|error| Failure::file("write", path, &error))?,
            client: tenant_client_as(global, role_of(part)).await?,
            format: global.output,
            part,
            path,
        })
    }

    async fn write(self) -> Result<(), Failure> {
        let unwritable = |error: io::Error| Failure::file("write", self.path, &error);
        let mut progress = Progress::start(self.format, "items exported");
        let mut page = self.client.export_move(ExportMoveRequest::default()).await?;
        let header = page
            .header
            .take()
            .filter(|it| it.part() == self.part)
            .ok_or_else(|| {
                let role = role_of(self.part).name();
                Failure::usage(format!(
                    "exporting the {} needs the role {role}",
                    name_of(self.part)
                ))
            })?;
        let mut writer = Writer::start(BufWriter::new(&self.file), header).map_err(unwritable)?;
        let mut counts = Counts::default();
        let mut items = 0;
        let mut unnamed = 0;
        loop {
            counts.add(page.counts);
            for item in page.items {
                items += 1;
                unnamed += u64::from(is_unnamed(&item));
                writer.item(item).map_err(unwritable)?;
            }
            progress.show(items, None);
            if page.next_page_token.is_empty() {
                break;
            }
            let request = ExportMoveRequest {
                page_token: page.next_page_token,
                ..ExportMoveRequest::default()
            };
            page = self.client.export_move(request).await?;
        }
        let buffer = writer.finish(counts.0.clone()).map_err(unwritable)?;
        buffer
            .into_inner()
            .map_err(|error| unwritable(error.into_error()))?;
        files::give_name(self.file, self.path).map_err(unwritable)?;
        drop(progress);
        if unnamed > 0 {
            let warning = format!(
                "of {unnamed} of the people, only a keyed hash of the reference is stored. Their rights move, but \
                 their erasure in the target returns no ticket"
            );
            output::warn(self.format, &warning);
        }
        let json =
            json!({"part": name_of(self.part), "counts": counts.0, "people_without_reference": unnamed});
        output::result(self.format, &json, || {
            format!(
                "{}\nWrote the {} to {}. It is not encrypted, and no erasure reaches it: delete it after the import.",
                counts::table(&[("source", &counts)]),
                name_of(self.part),
                self.path.display(),
            )
        })
    }
}
