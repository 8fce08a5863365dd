//! Stores one part of a move, and declares it complete if the target then counts what the source did.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::Path;

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::Client;
use eunoe_client::move_types::move_item::Item;
use eunoe_client::move_types::{
    ExportMoveRequest, FinishMoveRequest, ImportMoveRequest, ImportMoveResponse, MoveHeader, MoveItem,
};
use prost::Message as _;
use serde_json::json;

use super::counts::{self, Counts};
use super::file::{self, FileError, Next, Reader};
use super::progress::Progress;
use super::{name_of, role_of};

/// The work of one call, which must end well within its timeout.
const CALL_WEIGHT: u64 = 1_000;
const CALL_BYTES: usize = 1024 * 1024;

/// Returns about how many operations an item takes.
fn weight(item: &MoveItem) -> u64 {
    match &item.item {
        Some(Item::Message(message)) => 1 + u64::from(message.edits),
        // Each is a round trip of its own.
        Some(Item::Hold(_) | Item::Retention(_)) => 50,
        Some(Item::Ties(ties)) if !ties.holds.is_empty() || !ties.holds_of_person.is_empty() => 25,
        Some(_) | None => 1,
    }
}

fn open(path: &Path) -> Result<BufReader<File>, FileError> {
    // Opening a pipe would wait for its writer.
    if !fs::metadata(path)?.is_file() {
        return Err(FileError::Io(std::io::Error::other("it must be a regular file")));
    }
    Ok(BufReader::new(File::open(path)?))
}

struct Import<'a> {
    client: Client,
    format: Output,
    path: &'a Path,
    header: MoveHeader,
}

/// Imports a file, and prints both sides' counts.
pub(super) async fn run(global: &Global, path: &Path) -> Result<(), Failure> {
    let checked = open(path).and_then(file::check);
    let (header, items) = checked.map_err(|error| Failure::file("import", path, &error))?;
    let part = name_of(header.part());
    let import = Import {
        client: tenant_client_as(global, role_of(header.part())).await?,
        format: global.output,
        path,
        header,
    };
    let first = import.send(Vec::new()).await?;
    if first.finished {
        let json =
            json!({"part": part, "finished": true, "already_imported": true, "id_mask": first.id_mask});
        return output::result(global.output, &json, || {
            "This move is already complete.".to_owned()
        });
    }
    let source = import.send_all(items).await?;
    let target = import.count().await?;
    let differences = counts::differences(&source, &target);
    if !differences.is_empty() {
        return Err(Failure::local(format!(
            "the counts differ, so the tenant is not served; repeat the import: {}",
            differences.join("; ")
        )));
    }
    let request = FinishMoveRequest {
        header: Some(import.header),
        ..FinishMoveRequest::default()
    };
    let finished = import.client.finish_move(request).await?.finished;
    if !first.id_mask.is_empty() {
        let warning = format!(
            "this cluster has had the tenant before, so its conversations and holds have new ids: the old one XOR {}. \
             External references stay the same",
            first.id_mask
        );
        output::warn(global.output, &warning);
    }
    let json = json!({
        "part": part,
        "finished": finished,
        "already_imported": false,
        "id_mask": first.id_mask,
        "source": source.0,
        "target": target.0,
    });
    let next = match finished {
        true => "The tenant is served here now. Delete both files, and erase the tenant in the source.",
        false => "Import the content next, with the role platform.",
    };
    output::result(global.output, &json, || {
        let table = counts::table(&[("source", &source), ("target", &target)]);
        format!("{table}\nThe counts of the {part} agree. {next}")
    })
}

impl Import<'_> {
    async fn send(&self, items: Vec<MoveItem>) -> Result<ImportMoveResponse, Failure> {
        let request = ImportMoveRequest {
            header: Some(self.header.clone()),
            items,
            ..ImportMoveRequest::default()
        };
        Ok(self.client.import_move(request).await?)
    }

    /// Sends the file's items, and returns the source's counts.
    async fn send_all(&self, total: u64) -> Result<Counts, Failure> {
        let unreadable = |error: FileError| Failure::file("import", self.path, &error);
        let (mut reader, _) = open(self.path).and_then(Reader::start).map_err(unreadable)?;
        let mut progress = Progress::start(self.format, "items imported");
        let mut batch = Vec::new();
        let mut batch_weight = 0;
        let mut batch_bytes = 0;
        let mut done = 0;
        loop {
            let item = match reader.next().map_err(unreadable)? {
                Next::Item(item) => item,
                Next::End(counts) => return self.send(batch).await.map(|_| Counts(counts)),
            };
            batch_weight += weight(&item);
            batch_bytes += item.encoded_len();
            done += 1;
            batch.push(item);
            if batch_weight >= CALL_WEIGHT || batch_bytes >= CALL_BYTES {
                self.send(std::mem::take(&mut batch)).await?;
                batch_weight = 0;
                batch_bytes = 0;
                progress.show(done, Some(total));
            }
        }
    }

    /// Has the target read and count all that it stores of this part.
    async fn count(&self) -> Result<Counts, Failure> {
        let mut progress = Progress::start(self.format, "pages counted");
        let mut counts = Counts::default();
        let mut request = ExportMoveRequest {
            counts_only: true,
            ..ExportMoveRequest::default()
        };
        for pages in 1.. {
            let page = self.client.export_move(request.clone()).await?;
            counts.add(page.counts);
            progress.show(pages, None);
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        Ok(counts)
    }
}
