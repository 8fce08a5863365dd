//! A person's export as a download.

use axum::http::StatusCode;
use eunoe_cli_common::failure::Failure;
use eunoe_client::Client;
use eunoe_client::types::ExportSubjectRequest;
use eunoe_views::export::{Archive, Writer};
use eunoe_views::language::Language;
use tokio::sync::Semaphore;

use crate::problem::Problem;
use crate::reply::Reply;

/// Maximum size of an export, which is made in memory.
const BYTES_MAX: usize = 256 << 20;
/// How long an export may take, including the wait for its turn.
const WAIT_MAX: std::time::Duration = std::time::Duration::from_mins(2);

fn failed(detail: &str) -> Problem {
    Problem::new(
        StatusCode::CONFLICT,
        "The export could not be made",
        "`eunoe subject export` has no limit on size or time.",
        detail,
    )
}

/// Returns the export as a ZIP archive.
pub(crate) async fn export(
    turns: &Semaphore,
    client: &Client,
    request: ExportSubjectRequest,
    language: Language,
) -> Result<Reply, Problem> {
    finish(
        start(turns, client, request, language).await?,
        "personal-data.zip",
        [],
    )
}

/// Starts an archive without an export.
pub(crate) fn empty() -> Archive {
    Archive::new(BYTES_MAX)
}

/// Adds files to an archive, each with its name, and returns it as a download.
pub(crate) fn finish(
    mut archive: Archive,
    name: &str,
    files: impl IntoIterator<Item = (String, String)>,
) -> Result<Reply, Problem> {
    let added = files
        .into_iter()
        .try_for_each(|(name, text)| archive.add(&name, text.as_bytes()));
    let bytes = added.and_then(|()| archive.into_bytes());
    Ok(Reply::File(
        name.to_owned(),
        bytes.map_err(|failure| failed(&failure.to_string()))?,
    ))
}

/// Starts an archive with an export.
pub(crate) async fn start(
    turns: &Semaphore,
    client: &Client,
    request: ExportSubjectRequest,
    language: Language,
) -> Result<Archive, Problem> {
    let make = async {
        let _turn = turns.acquire().await;
        let mut writer = Writer::new(empty(), language)?;
        writer.receive(client, request).await?;
        Ok(writer.finish()?.0)
    };
    match tokio::time::timeout(WAIT_MAX, Box::pin(make)).await {
        Ok(Ok(archive)) => Ok(archive),
        Ok(Err(failure @ Failure::Client { .. })) => Err(failure.into()),
        Ok(Err(failure)) => Err(failed(&failure.to_string())),
        Err(_) => Err(failed("it took more than two minutes")),
    }
}
