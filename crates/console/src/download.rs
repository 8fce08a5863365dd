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
const WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(120);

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
    let make = async {
        let _turn = turns.acquire().await;
        let mut writer = Writer::new(Archive::new(BYTES_MAX), language)?;
        writer.receive(client, request).await?;
        writer.finish()?.0.into_bytes()
    };
    match tokio::time::timeout(WAIT_MAX, Box::pin(make)).await {
        Ok(Ok(bytes)) => Ok(Reply::File("personal-data.zip".to_owned(), bytes)),
        Ok(Err(failure @ Failure::Client { .. })) => Err(failure.into()),
        Ok(Err(failure)) => Err(failed(&failure.to_string())),
        Err(_) => Err(failed("it took more than two minutes")),
    }
}
