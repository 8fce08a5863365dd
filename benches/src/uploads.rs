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
    for uploads in [0, UPLOADS] {
        let (stop, bytes) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let (mut uploading, started) = (JoinSet::new(), Instant::now());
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
        for case in [Case::Unary(1), Case::Unary(64)] {
            let before = cluster.counters().await?;
            let load = case.run(client, ids, length).await?;
            let spent = cluster.counters().await? - before;
            table.add(Figures::new(
                format!("{}, {uploads} uploads", case.name()),
                load,
                spent,
            ));
        }
        stop.store(true, Ordering::Relaxed);
        while let Some(done) = uploading.join_next().await {
            done??;
        }
        let mib = bytes.load(Ordering::Relaxed) as f64 / f64::from(1 << 20);
        let per_second = mib / started.elapsed().as_secs_f64();
        println!("{uploads} uploads: {per_second:.1} MiB/s");
    }
    table.print();
    Ok(table.figures())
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
        client
            .put_attachment(header, &mut Cursor::new(&content), |_| {})
            .await?;
        bytes.fetch_add(BYTES as u64, Ordering::Relaxed);
    }
    Ok(())
}
