//! Measures the cost of erasing many people, with and without load, and the time until their keys are
//! destroyed.

use std::error::Error;
use std::time::Duration;

use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, ClientError, input};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};

use eunoe_benches::background::{AppendStats, Background};
use eunoe_benches::cases::PURPOSE;
use eunoe_benches::cluster::{Cluster, IntervalUsage};
use eunoe_benches::erasures::erase;
use eunoe_benches::measure::{ms, percentile};
use eunoe_benches::setting;

/// Number of people whose keys fill the trees. `EUNOE_BENCH_PEOPLE` overrides it.
const PEOPLE: usize = 2_000;
/// Number of people erased under load. `EUNOE_BENCH_ERASURES` overrides it.
const ERASURES: usize = 200;
/// For every this many erasures under load, one more runs first without load, where the cost of an erasure
/// can be isolated.
const PER_QUIET: usize = 10;
/// Concurrency for creating people.
const CREATE_CONCURRENCY: usize = 64;
/// The duration of the two baseline phases: load only, and idle.
const BASELINE: Duration = Duration::from_secs(10);

/// One phase of the run.
struct Phase {
    name: &'static str,
    epochs: u64,
    /// Times from FENCED to DESTROYED, in ascending order.
    erased: Vec<Duration>,
    appended: Option<AppendStats>,
    spent: IntervalUsage,
}

/// Erases people and prints the cost.
#[expect(
    clippy::print_stdout,
    reason = "the program's purpose is to print the figures"
)]
pub(crate) async fn run(cluster: &Cluster, client: &Client, ids: &[String]) -> Result<Value, Box<dyn Error>> {
    let people = setting("EUNOE_BENCH_PEOPLE", PEOPLE);
    let (quiet, under_load) = people_to_erase(cluster, client, people).await?;
    let phases = [
        phase(cluster, client, "erasures alone", None, &quiet).await?,
        phase(cluster, client, "nothing", None, &[]).await?,
        phase(cluster, client, "appends alone", Some(ids), &[]).await?,
        phase(cluster, client, "erasures during appends", Some(ids), &under_load).await?,
    ];
    print(people, &phases);
    let [alone, idle, ..] = &phases;
    let count = quiet.len().max(1) as f64;
    let cost = alone.spent.without(idle.spent);
    let cpu_ms = ms(cost.cpu) / count;
    let log_kb = cost.written as f64 / 1e3 / count;
    println!(
        "\nEach of the {} erasures without load took {cpu_ms:.1} ms of CPU, {log_kb:.1} KB of log and \
         {:.1} syncs across all nodes, excluding idle work.",
        quiet.len(),
        cost.syncs as f64 / count,
    );
    Ok(json!({
        "people": people,
        "cpu_ms_per_erasure_alone": cpu_ms,
        "log_kb_per_erasure_alone": log_kb,
        "phases": phases.iter().map(Phase::figures).collect::<Vec<_>>(),
    }))
}

/// Creates the people if needed. Returns the names to erase without load, and those to erase under load.
async fn people_to_erase(
    cluster: &Cluster,
    client: &Client,
    people: usize,
) -> Result<(Vec<String>, Vec<String>), Box<dyn Error>> {
    // For a persistent cluster, this file records how many people were created and how many of them are
    // erased.
    let state_file = cluster.dir().join("people");
    let before = std::fs::read_to_string(&state_file).unwrap_or_default();
    let erased: usize = match before.trim().split_once(' ') {
        Some((created, erased)) if created == people.to_string() => erased.parse()?,
        _ => {
            create_people(client, people).await?;
            0
        }
    };
    eprintln!("{people} people exist, of whom {erased} are erased");
    let left = people.saturating_sub(erased);
    let under_load = setting("EUNOE_BENCH_ERASURES", ERASURES).min(left);
    if under_load == 0 {
        return Err("no people are left to erase".into());
    }
    let all = (under_load + under_load / PER_QUIET).min(left);
    std::fs::write(state_file, format!("{people} {}", erased + all))?;
    let mut names: Vec<String> = (erased..erased + all).map(name).collect();
    let under_load = names.split_off(all - under_load);
    Ok((names, under_load))
}

fn name(number: usize) -> String {
    format!("erased/{number}")
}

/// Creates a conversation with one message for each person.
async fn create_people(client: &Client, people: usize) -> Result<(), ClientError> {
    let created = stream::iter((0..people).map(name)).map(async |name| {
        let person = input::participant(ParticipantKind::Visitor, name.clone());
        let request = input::support(name, person.clone(), PURPOSE);
        let id = client.create_conversation(request).await?.conversation.id;
        client
            .append(input::text_message(id, person, PURPOSE, "hello"))
            .await?;
        Ok(())
    });
    created.buffer_unordered(CREATE_CONCURRENCY).try_collect().await
}

/// Erases these people, or waits for a while if there are none. With `ids`, appends to those conversations
/// concurrently.
async fn phase(
    cluster: &Cluster,
    client: &Client,
    name: &'static str,
    ids: Option<&[String]>,
    people: &[String],
) -> Result<Phase, Box<dyn Error>> {
    let epoch = epoch(client).await?;
    let load = ids.map(|ids| Background::start(client, ids));
    let before = cluster.reading().await?;
    let erased = if people.is_empty() {
        tokio::time::sleep(BASELINE).await;
        Vec::new()
    } else {
        erase(client, people).await?
    };
    let spent = cluster.reading().await? - before;
    let appended = match load {
        Some(load) => Some(load.end().await?),
        None => None,
    };
    eprintln!("{name}: done");
    Ok(Phase {
        name,
        epochs: self::epoch(client).await? - epoch,
        erased,
        appended,
        spent,
    })
}

async fn epoch(client: &Client) -> Result<u64, ClientError> {
    Ok(client.cluster().status().await?.epoch)
}

impl Phase {
    fn seconds(&self, percent: usize) -> f64 {
        percentile(&self.erased, percent).as_secs_f64()
    }

    /// CPU time across all cores per second of the phase.
    fn cores(&self) -> f64 {
        self.spent.counters.cpu.as_secs_f64() / self.spent.elapsed.as_secs_f64()
    }

    fn log_mb_per_second(&self) -> f64 {
        self.spent.counters.written as f64 / 1e6 / self.spent.elapsed.as_secs_f64()
    }

    fn figures(&self) -> Value {
        json!({
            "phase": self.name,
            "erased": self.erased.len(),
            "epochs": self.epochs,
            "fenced_to_destroyed_s": { "p50": self.seconds(50), "p99": self.seconds(99), "slowest": self.seconds(100) },
            "appends": self.appended.as_ref().map(|appended| json!({
                "count": appended.count,
                "per_second": appended.per_second(),
                "slowest_ms": ms(appended.slowest),
                "errors": appended.errors,
            })),
            "seconds": self.spent.elapsed.as_secs_f64(),
            "cpu_seconds": self.spent.counters.cpu.as_secs_f64(),
            "log_bytes": self.spent.counters.written,
        })
    }
}

/// Prints the tables. The last phase's cost covers its appends and erasures together. Nothing is subtracted,
/// because the cost of appends depends on the concurrent work.
#[expect(clippy::print_stdout, reason = "the program's purpose is to print the tables")]
fn print(people: usize, phases: &[Phase]) {
    println!("\n| {people} people | erased | epochs | FENCED → DESTROYED p50 s | p99 s | slowest s |");
    println!("|---|---|---|---|---|---|");
    for phase in phases.iter().filter(|phase| !phase.erased.is_empty()) {
        println!(
            "| {} | {} | {} | {:.2} | {:.2} | {:.2} |",
            phase.name,
            phase.erased.len(),
            phase.epochs,
            phase.seconds(50),
            phase.seconds(99),
            phase.seconds(100),
        );
    }
    println!("\n| phase | appends/s | slowest append ms | errors | cores, 3 nodes | MB of log/s, 3 nodes |");
    println!("|---|---|---|---|---|---|");
    for phase in phases {
        let appends = phase.appended.as_ref().map(|appended| {
            let per_second = appended.per_second();
            let slowest = ms(appended.slowest);
            format!("{per_second:.0} | {slowest:.0} | {}", appended.errors)
        });
        println!(
            "| {} | {} | {:.2} | {:.2} |",
            phase.name,
            appends.unwrap_or("– | – | –".to_owned()),
            phase.cores(),
            phase.log_mb_per_second(),
        );
    }
}
