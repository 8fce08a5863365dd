//! Measures the effect of attachment uploads on messages: the same load of small appends, with and without
//! concurrent uploads.

use std::error::Error;
use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use eunoe_client::types::{AttachmentHeader, ParticipantKind};
use eunoe_client::{Client, ClientError, input};
use serde_json::Value;
use tokio::task::JoinSet;

use crate::cases::{Case, PURPOSE};
use crate::cluster::Cluster;
use crate::measure::{Figures, Table};

/// The size of each attachment.
const BYTES: usize = 16 << 20;
/// Number of concurrent uploads.
const UPLOADS: usize = 4;
/// Time for the uploads to fill their buffers and reach full speed.
const SETTLE: Duration = Duration::from_secs(1);

/// Runs both append loads with and without uploads, and prints the results.
#[expect(
    clippy::print_stdout,
    reason = "the program's purpose is to print the figures"
)]
pub async fn run(
    cluster: &Cluster,
    client: &Client,
    ids: &[String],
    length: Duration,
) -> Result<Value, Box<dyn Error>> {
    let mut table = Table::default();
    let mut rates = Vec::new();
    for uploads in [0, UPLOADS] {
        let stop = Arc::new(AtomicBool::new(false));
        let bytes = Arc::new(AtomicU64::new(0));
        let mut uploading = JoinSet::new();
        for (number, id) in ids.iter().enumerate().take(uploads) {
            let upload = upload(
                client.clone(),
                id.clone(),
                number,
                Arc::clone(&stop),
                Arc::clone(&bytes),
            );
            uploading.spawn(upload);
        }
        tokio::time::sleep(SETTLE).await;
        for case in [Case::Unary(1), Case::Unary(64)] {
            let before = cluster.counters().await?;
            let (load, rate) = with_upload_rate(&bytes, case.run(client, ids, length)).await;
            let load = load?;
            let spent = cluster.counters().await? - before;
            let name = format!("{}, {uploads} uploads", case.name());
            if uploads > 0 {
                println!("{name}: {rate:.1} MiB/s uploaded");
            }
            table.add(Figures::new(name, load, spent));
            rates.push(rate);
        }
        if uploads > 0 {
            tokio::time::sleep(SETTLE).await;
            let ((), rate) = with_upload_rate(&bytes, tokio::time::sleep(length)).await;
            println!("no appends, {uploads} uploads: {rate:.1} MiB/s uploaded");
        }
        stop.store(true, Ordering::Relaxed);
        while let Some(done) = uploading.join_next().await {
            done??;
        }
    }
    table.print();
    let mut figures = table.figures();
    for (row, rate) in rates.into_iter().enumerate() {
        figures[row]["upload_mib_per_second"] = Value::from(rate);
    }
    Ok(figures)
}

/// Returns the result of `work`, and the MiB per second that were uploaded meanwhile.
async fn with_upload_rate<T>(bytes: &AtomicU64, work: impl Future<Output = T>) -> (T, f64) {
    let before = bytes.load(Ordering::Relaxed);
    let started = Instant::now();
    let result = work.await;
    let mib = (bytes.load(Ordering::Relaxed) - before) as f64 / f64::from(1 << 20);
    (result, mib / started.elapsed().as_secs_f64())
}

async fn upload(
    client: Client,
    conversation_id: String,
    number: usize,
    stop: Arc<AtomicBool>,
    bytes: Arc<AtomicU64>,
) -> Result<(), ClientError> {
    let content = vec![number as u8; BYTES];
    while !stop.load(Ordering::Relaxed) {
        let header = AttachmentHeader {
            conversation_id: conversation_id.clone(),
            author: Some(input::participant(
                ParticipantKind::Visitor,
                format!("visitor/{number}"),
            )),
            purpose: PURPOSE.into(),
            ..AttachmentHeader::default()
        };
        // A retry sends bytes again, which count only once.
        let mut furthest = 0;
        let progress = |sent: u64| {
            bytes.fetch_add(sent.saturating_sub(furthest), Ordering::Relaxed);
            furthest = sent.max(furthest);
        };
        client
            .put_attachment(header, &mut Cursor::new(&content), progress)
            .await?;
    }
    Ok(())
}
