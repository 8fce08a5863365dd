//! Measures the time until a person is FENCED on every node, with and without load, and with few and many
//! messages. Each erasure is cancelled, so one person is enough for a percentile.

use std::error::Error;
use std::time::{Duration, Instant};

use eunoe_client::erasure_types::{ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, ClientError, input};
use serde_json::{Value, json};

use crate::background::{AppendStats, Background};
use crate::cases::{self, PURPOSE};
use crate::measure::{ms, percentile};

/// Time for the load to reach a steady state.
const WARM_UP: Duration = Duration::from_secs(2);
/// The person's message count, for each table row.
const MESSAGES: [u64; 2] = [10, 100_000];
/// Number of fences per row.
const FENCES: usize = 200;
/// The hold time, during which no re-key destroys the key and the erasure can be cancelled.
const HOLD_S: u32 = 3_600;
/// Delay between fences, so that each measurement covers a single fence and not a queue.
const FENCE_INTERVAL: Duration = Duration::from_millis(20);

/// One row of the table.
struct Row {
    load: f64,
    /// The 99th percentile of the concurrent appends' latencies.
    load_p99: Duration,
    messages: u64,
    /// In ascending order.
    latencies: Vec<Duration>,
}

/// Runs all rows and prints them.
pub async fn run(client: &Client, ids: &[String]) -> Result<Value, Box<dyn Error>> {
    let mut rows = Vec::new();
    for (name, has_load) in [("alone", false), ("loaded", true)] {
        for messages in MESSAGES {
            let subject = format!("{name}/{messages}");
            prepare(client, &subject, messages).await?;
            let load = has_load.then(|| Background::start(client, ids));
            if has_load {
                tokio::time::sleep(WARM_UP).await;
            }
            let latencies = fence(client, &subject).await?;
            let appends = match load {
                Some(load) => Some(load.end().await?),
                None => None,
            };
            rows.push(Row {
                load: appends.as_ref().map_or(0.0, AppendStats::per_second),
                load_p99: appends.map_or(Duration::ZERO, |appends| appends.p99),
                messages,
                latencies,
            });
            eprintln!("fences of a person with {messages} messages, {name}, done");
        }
    }
    print(&rows);
    let figures = rows.iter().map(|row| {
        json!({
            "appends_per_second": row.load,
            "appends_p99_ms": ms(row.load_p99),
            "messages": row.messages,
            "fences": row.latencies.len(),
            "p50_ms": ms(percentile(&row.latencies, 50)),
            "p99_ms": ms(percentile(&row.latencies, 99)),
        })
    });
    Ok(figures.collect())
}

/// Fences a person repeatedly. Returns the latencies in ascending order.
pub async fn fence(client: &Client, subject: &str) -> Result<Vec<Duration>, ClientError> {
    let mut latencies = Vec::with_capacity(FENCES);
    for _ in 0..FENCES {
        let started = Instant::now();
        let id = client.erasures().request(held_erasure(subject)).await?.erasure.id;
        latencies.push(started.elapsed());
        while client.erasures().cancel(&id).await?.state() != ErasureState::Cancelled {
            tokio::time::sleep(FENCE_INTERVAL).await;
        }
        tokio::time::sleep(FENCE_INTERVAL).await;
    }
    latencies.sort_unstable();
    Ok(latencies)
}

/// Returns the request for an erasure that starts no re-key.
pub fn held_erasure(subject: &str) -> RequestErasureRequest {
    RequestErasureRequest {
        target: Some(Target::Subject(subject.to_owned())),
        reason: ErasureReason::SubjectRequest.into(),
        hold_seconds: HOLD_S,
        ..RequestErasureRequest::default()
    }
}

/// Creates a person with a conversation of `messages` messages.
async fn prepare(client: &Client, subject: &str, messages: u64) -> Result<(), ClientError> {
    let person = input::participant(ParticipantKind::Visitor, subject);
    let request = input::support(subject, person.clone(), PURPOSE);
    let id = client.create_conversation(request).await?.conversation.id;
    cases::write(
        client,
        &id,
        person,
        "a message of some fifty bytes, as people write",
        messages,
    )
    .await
}

#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
fn print(rows: &[Row]) {
    println!(
        "\n| concurrent appends/s | messages of the person | fences | FENCED p50 ms | p99 ms | p50, × \
         first |"
    );
    println!("|---|---|---|---|---|---|");
    let mut first = None;
    for row in rows {
        let at = |percent| ms(percentile(&row.latencies, percent));
        let first = *first.get_or_insert(at(50));
        println!(
            "| {:.0} | {} | {} | {:.2} | {:.2} | {:.1} |",
            row.load,
            row.messages,
            row.latencies.len(),
            at(50),
            at(99),
            at(50) / first
        );
    }
}
