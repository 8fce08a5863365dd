//! The ratios that compare Eunoe with itself. Each is measured on an empty cluster.

use std::error::Error;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::process::Command;
use std::time::Instant;

use eunoe_benches::cluster::{Cluster, binaries, setup};
use eunoe_benches::growth::{self, PageGrowth};
use eunoe_benches::live_chat::deliveries::text;
use eunoe_benches::record::Record;
use eunoe_benches::{cases, fences, to_failure, uploads};
use eunoe_client::Client;
use serde_json::{Value, json};

use crate::plan::{self, Part, Plan};
use crate::system::Failure;

/// The fewest messages at which growth has two measurements.
const GROWTH_MIN: usize = 1_000_000;
/// The appends per second during fences, less 2% for those that are in flight when the load ends.
const FENCE_LOAD_MIN: f64 = 9_800.0;

/// A measured figure.
#[derive(Clone)]
pub(crate) struct Measured {
    pub(crate) value: f64,
    /// How the measurement fell short of the conditions of its target.
    pub(crate) shortfall: Option<String>,
}

/// Each is `None` if the run did not measure it.
#[derive(Default)]
pub(crate) struct Ratios {
    pub(crate) import: Option<Measured>,
    pub(crate) growth: Option<Measured>,
    pub(crate) uploads: Option<Measured>,
    pub(crate) fences: Option<Measured>,
}

type Outcome = Result<Measured, Box<dyn Error>>;

pub(crate) async fn run(plan: &Plan, record: &mut Record) -> Result<Ratios, Failure> {
    let mut ratios = Ratios::default();
    if plan.includes(Part::Import) {
        ratios.import = Some(import(plan, record).await.map_err(to_failure)?);
    }
    if plan.includes(Part::Growth) && plan.messages >= GROWTH_MIN {
        ratios.growth = Some(page_growth(record).await.map_err(to_failure)?);
    }
    if plan.includes(Part::Uploads) {
        ratios.uploads = Some(during_uploads(plan, record).await.map_err(to_failure)?);
    }
    if plan.includes(Part::Fences) {
        ratios.fences = Some(fenced(record).await.map_err(to_failure)?);
    }
    Ok(ratios)
}

async fn import(plan: &Plan, record: &mut Record) -> Outcome {
    let many = plan.conversations.div_ceil(2);
    let messages = many * 4;
    let spread = import_seconds(messages, many).await?;
    let dense = import_seconds(messages, cases::CONVERSATIONS.min(many)).await?;
    let figures = json!({ "messages": messages, "conversations": many, "many_s": spread, "few_s": dense });
    record.add("import", figures)?;
    Ok(Measured {
        value: spread / dense,
        shortfall: (plan.conversations != plan::CONVERSATIONS)
            .then(|| format!("{messages} messages in {many} conversations")),
    })
}

/// The time of one `eunoe import`.
async fn import_seconds(messages: usize, conversations: usize) -> Result<f64, Box<dyn Error>> {
    let cluster = Cluster::start(setup()).await;
    let path = cluster.dir().join("import.jsonl");
    let mut file = BufWriter::new(File::create(&path)?);
    for conversation in 0..conversations {
        let turns = (conversation..messages).step_by(conversations);
        let turns = turns.map(|turn| json!({ "from": "visitor", "text": text(conversation, turn as u64) }));
        let line = json!({ "id": format!("ticket-{conversation}"), "turns": turns.collect::<Value>() });
        writeln!(file, "{line}")?;
    }
    file.flush()?;
    let mut import = Command::new(binaries().join("eunoe"));
    import
        .arg("import")
        .arg(path)
        .args(["--tenant", "bench", "--context"]);
    let started = Instant::now();
    let output = import.arg(cluster.dir().join("context.toml")).output()?;
    if !output.status.success() {
        return Err(format!("eunoe import failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(started.elapsed().as_secs_f64())
}

async fn start() -> Result<(Cluster, Client), Box<dyn Error>> {
    let cluster = Cluster::start(setup()).await;
    let client = Client::connect(cluster.context()).await?;
    Ok((cluster, client))
}

async fn page_growth(record: &mut Record) -> Outcome {
    let mut cluster = Cluster::start(growth::in_production(setup())).await;
    let ids = cases::conversations(&Client::connect(cluster.context()).await?).await?;
    let PageGrowth { messages, ratio } = growth::run(&mut cluster, &ids, record).await?;
    Ok(Measured {
        value: ratio,
        shortfall: (messages != plan::MESSAGES).then(|| format!("{messages} messages")),
    })
}

async fn during_uploads(plan: &Plan, record: &mut Record) -> Outcome {
    let (cluster, client) = start().await?;
    let ids = cases::conversations(&client).await?;
    let rows = uploads::run(&cluster, &client, &ids, plan.length).await?;
    // The rows are 1 and 64 in flight without uploads, and then the same with uploads.
    let value = figure(&rows[2], "p50_ms")? / figure(&rows[0], "p50_ms")?;
    record.add("uploads", rows)?;
    Ok(Measured {
        value,
        shortfall: None,
    })
}

async fn fenced(record: &mut Record) -> Outcome {
    let (_cluster, client) = start().await?;
    let rows = fences::run(&client, &cases::conversations(&client).await?).await?;
    // The last row is under load, for the person with the most messages.
    let row = rows
        .as_array()
        .and_then(|rows| rows.last())
        .ok_or("no fences were measured")?;
    let load = figure(row, "appends_per_second")?;
    let value = figure(row, "p99_ms")? / figure(row, "appends_p99_ms")?;
    record.add("fences", rows)?;
    Ok(Measured {
        value,
        shortfall: (load < FENCE_LOAD_MIN).then(|| format!("only {load:.0} appends/s")),
    })
}

fn figure(row: &Value, name: &str) -> Result<f64, String> {
    row[name].as_f64().ok_or_else(|| format!("a row has no {name}"))
}
