//! Measures the cost of a day's retention expiry. One key expires either few or many messages, and their
//! ciphertext is then purged from all files under load.

use std::error::Error;
use std::time::Duration;

use eunoe_client::erasure_types::{Erasure, ErasureReason, ErasureState};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, ClientError, StreamOptions, input};
use serde_json::{Value, json};

use eunoe_benches::background::{AppendStats, Background};
use eunoe_benches::cases::PURPOSE;
use eunoe_benches::clocks::Clocks;
use eunoe_benches::cluster::{Cluster, Counters};
use eunoe_benches::erasures::{PURGE_TIMEOUT, between, is_purged, wait_for};
use eunoe_benches::measure::ms;
use eunoe_benches::setting;

/// The purge deadline in seconds. Nodes batch for half of it, and have the other half to rewrite everything
/// that the load wrote meanwhile.
pub(crate) const DEADLINE_S: &str = "120";
/// Number of messages in the small day and in the large day. `EUNOE_BENCH_MESSAGES` overrides the latter.
const FEW: usize = 1_000;
const MANY: usize = 100_000;
const PER_CONVERSATION: usize = 100;
/// Longer than the retention period that applies without a rule.
const DAYS: u32 = 400;
/// The duration of the two baselines: load only, and idle.
const BASELINE: Duration = Duration::from_secs(10);

/// The measurements for an expired day.
struct Day {
    messages: usize,
    erasure: Erasure,
    /// The cost from expiry until no current key can unwrap the day's key, excluding idle work. The purge
    /// starts only after that.
    spent: Counters,
    during_purge: AppendStats,
    alone: AppendStats,
}

/// Expires two days, one after the other, and prints the cost.
#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
pub(crate) async fn run(
    cluster: &Cluster,
    client: &Client,
    ids: &[String],
    clocks: &Clocks,
) -> Result<Value, Box<dyn Error>> {
    println!(
        "\n| messages | keys | CPU ms until REKEYED, 3 nodes | KB of log, 3 nodes | FENCED → DESTROYED s | \
         → purged from all files s | appends/s alone | during the purge |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    let mut expired = 0;
    let mut days = Vec::new();
    for messages in [setting("EUNOE_BENCH_MESSAGES", MANY), FEW] {
        if expired > 0 {
            // Expire the previous load's day unmeasured, so that the next day holds only the messages written
            // for it.
            expired += 1;
            clocks.set_days_ahead(expired * DAYS);
            newest(client, expired as usize, is_purged).await?;
        }
        write(client, expired, messages).await?;
        expired += 1;
        let day = expire_day(cluster, client, ids, clocks, expired, messages).await?;
        days.push(day.print());
    }
    Ok(days.into())
}

/// Expires and measures the last of `expired` days, which holds `messages` messages.
async fn expire_day(
    cluster: &Cluster,
    client: &Client,
    ids: &[String],
    clocks: &Clocks,
    expired: u32,
    messages: usize,
) -> Result<Day, Box<dyn Error>> {
    // Let background work from the writes finish, so that it is not attributed to the expiry.
    tokio::time::sleep(BASELINE).await;
    let idle = cluster.idle(BASELINE).await?;
    let before = cluster.reading().await?;
    clocks.set_days_ahead(expired * DAYS);
    let fenced = newest(client, expired as usize, |_| true).await?;
    client
        .erasures()
        .wait_for(&fenced.id, ErasureState::Rekeyed, PURGE_TIMEOUT)
        .await?;
    let spent = (cluster.reading().await? - before).without(idle);
    let load = Background::start(client, ids);
    let erasure = newest(client, expired as usize, is_purged).await?;
    let during_purge = load.end().await?;
    let load = Background::start(client, ids);
    tokio::time::sleep(BASELINE).await;
    let alone = load.end().await?;
    Ok(Day {
        messages,
        erasure,
        spent,
        during_purge,
        alone,
    })
}

impl Day {
    /// Prints its table row, and returns the same figures as JSON.
    #[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
    fn print(&self) -> Value {
        let erasure = &self.erasure;
        let seconds = |from, to| between(from, to).unwrap_or_default().as_secs_f64();
        let destroyed = seconds(&erasure.fence_time, &erasure.destroy_time);
        let purged = seconds(&erasure.rekey_time, &erasure.purge_time);
        let cpu_ms = ms(self.spent.cpu);
        let log_kb = self.spent.written as f64 / 1e3;
        let alone = self.alone.per_second();
        let during_purge = self.during_purge.per_second();
        println!(
            "| {} | {} | {cpu_ms:.0} | {log_kb:.1} | {destroyed:.1} | {purged:.1} | {alone:.0} | {during_purge:.0} |",
            self.messages, erasure.keys
        );
        json!({
            "messages": self.messages,
            "keys": erasure.keys,
            "cpu_ms_until_rekeyed": cpu_ms,
            "log_kb_until_rekeyed": log_kb,
            "fenced_to_destroyed_s": destroyed,
            "rekeyed_to_purged_s": purged,
            "appends_per_second_alone": alone,
            "appends_per_second_during_purge": during_purge,
            "slowest_append_ms_during_purge": ms(self.during_purge.slowest),
        })
    }
}

/// Writes one day's messages across many conversations.
async fn write(client: &Client, day: u32, messages: usize) -> Result<(), ClientError> {
    let mut stream = client.stream_append(StreamOptions::default());
    for number in 0..messages / PER_CONVERSATION {
        let person = input::participant(ParticipantKind::Visitor, format!("day-{day}/{number}"));
        let request = input::support(format!("day-{day}/{number}"), person.clone(), PURPOSE);
        let id = client.create_conversation(request).await?.conversation.id;
        let mut last = None;
        for _ in 0..PER_CONVERSATION {
            let text = "a message of some fifty bytes, as people write";
            last = Some(
                stream
                    .send(input::text_message(id.clone(), person.clone(), PURPOSE, text))
                    .await?,
            );
        }
        // The last ack implies all earlier ones.
        if let Some(last) = last {
            last.await?;
        }
    }
    stream.finish().await;
    Ok(())
}

/// Waits until the cluster has started `count` retention erasures and the newest satisfies `is_far_enough`,
/// then returns that one.
async fn newest(
    client: &Client,
    count: usize,
    is_far_enough: fn(&Erasure) -> bool,
) -> Result<Erasure, Box<dyn Error>> {
    wait_for(client, |mut erasures| {
        erasures.retain(|erasure| erasure.reason() == ErasureReason::Retention);
        let has_started = erasures.len() == count;
        erasures
            .into_iter()
            .next()
            .filter(|newest| has_started && is_far_enough(newest))
    })
    .await
}
