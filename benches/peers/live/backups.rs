//! The live chat at one rate, with scheduled backups and without, on a million stored messages.

use std::time::{Duration, Instant};

use eunoe_benches::cluster::Cluster;
use eunoe_benches::live_chat::load::Step;
use eunoe_benches::{median, setting, to_failure};
use eunoe_harness::processes::disk_bytes;

use crate::plan::Plan;
use crate::system::Failure;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

const CONVERSATIONS: usize = 30_000;
const MESSAGES: usize = 1_000_000;
const INTERVALS: u32 = 10;
/// Not the nodes' disk, where no real destination is, and where its syncs would delay those of the Raft log.
const DESTINATION: &str = "/dev/shm";
/// The intervals of the run without backups.
const BASELINE_INTERVALS: u32 = 3;
const WARM_UP: Duration = Duration::from_secs(20);

/// What the backups did under load.
#[derive(Default)]
struct Samples {
    /// The bytes that all nodes uploaded in each interval.
    uploaded: Vec<f64>,
    /// The highest age of the data that could be restored, in seconds.
    age_max: u64,
}

async fn sample(cluster: &Cluster, interval: Duration) -> Result<Samples, Failure> {
    let operator = eunoe_client::Client::connect(cluster.context_of("operator", "bench")).await?;
    // Only a node that has uploaded has the counter.
    let total = async || -> Result<f64, Failure> {
        let series = cluster.series().await.map_err(to_failure)?;
        Ok(series
            .get("eunoe_backup_uploaded_bytes_total")
            .copied()
            .unwrap_or_default())
    };
    let mut samples = Samples::default();
    let started = Instant::now();
    let mut before = total().await?;
    for number in 1..=INTERVALS {
        // Each sample is at another point of the interval.
        tokio::time::sleep(interval * (number - 1) / INTERVALS).await;
        let survival = operator.cluster().backups().await?.survival.unwrap_or_default();
        samples.age_max = samples
            .age_max
            .max(survival.data_age_seconds.ok_or("nothing is backed up")?);
        tokio::time::sleep_until((started + interval * number).into()).await;
        let now = total().await?;
        samples.uploaded.push(now - std::mem::replace(&mut before, now));
    }
    Ok(samples)
}

fn p99(step: Step) -> Result<f64, Failure> {
    match step.fault {
        None if !step.is_overloaded => Ok(step.p99_ms),
        fault => Err(fault.unwrap_or_else(|| "the rate is too high".to_owned()).into()),
    }
}

#[expect(clippy::print_stdout, reason = "printing the ratios is the program's purpose")]
pub(crate) async fn run(plan: &Plan) -> Result<(), Failure> {
    let seconds = setting("EUNOE_BENCH_INTERVAL", 60);
    let rate = setting("EUNOE_BENCH_RATE", 1_000) as f64;
    let interval = Duration::from_secs(seconds as u64);
    let dir = tempfile::tempdir_in(DESTINATION)?;
    let mut cluster = Cluster::start(plan.live_setup()).await;
    let history = setting("EUNOE_BENCH_MESSAGES", MESSAGES).div_ceil(CONVERSATIONS) as u64;
    let population = Population::create(&cluster, CONVERSATIONS, history).await?;

    cluster.stop().await;
    cluster.start_again().await;
    let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
    chat.run(rate, WARM_UP).await?;
    let without = p99(chat.run(rate, interval * BASELINE_INTERVALS).await?)?;
    drop(chat);

    cluster.stop().await;
    let table = format!(
        "[backup]\nsite = \"fr/par/par9\"\ndirectory = \"{}\"\ninterval_s = {seconds}\n",
        dir.path().display()
    );
    cluster.set_tables(&table);
    cluster.start_again().await;
    let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
    chat.run(rate, WARM_UP).await?;
    let (step, samples) = tokio::try_join!(chat.run(rate, interval * INTERVALS), sample(&cluster, interval))?;
    let with = p99(step)?;
    let state = disk_bytes(&cluster.dir().join("node-1/state")).map_err(to_failure)? as f64;
    let mean = samples.uploaded.iter().sum::<f64>() / f64::from(INTERVALS);
    println!(
        "\n{rate} messages per second, a backup every {seconds} s, {:.0} MB of state\n\
         uploaded per interval ÷ state: median {:.3}, mean {:.3}\n\
         p99 of deliveries: {with:.1} ms with backups ÷ {without:.1} ms without = {:.2}\n\
         highest sampled age of the restorable data: {} s",
        state / 1e6,
        median(samples.uploaded) / state,
        mean / state,
        with / without,
        samples.age_max,
    );
    Ok(())
}
