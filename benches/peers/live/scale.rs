//! The live chat at one rate on 3, 6 and 9 nodes with three replicas of each group. It shows how much less the busiest
//! node stores and works. Nodes that share one machine cannot show more throughput.

use std::time::{Duration, Instant};

use eunoe_benches::cluster::Cluster;
use eunoe_benches::record::Record;
use eunoe_benches::{median, setting, to_failure};
use eunoe_harness::cluster::Setup;
use eunoe_harness::processes;
use serde_json::json;

use crate::plan::Plan;
use crate::system::Failure;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

/// The numbers of nodes, each with its targets for stored bytes and CPU relative to the first.
const SIZES: [(u64, f64, f64); 3] = [(3, 1.0, 1.0), (6, 0.6, 0.7), (9, 0.42, 0.55)];
/// It divides evenly among the nodes of each size.
const DATA_GROUPS: usize = 18;
const CONVERSATIONS: usize = 4_000;
const HISTORY: u64 = 50;
/// Two cores must sustain it with nine nodes.
const RATE: usize = 400;
const ROUNDS: usize = 3;
const ROUND: Duration = Duration::from_secs(20);
const IDLE: Duration = Duration::from_secs(10);

/// The largest figures among the nodes.
struct Busiest {
    /// The size of the data groups' states. Messages add only to this.
    data_bytes: f64,
    /// The size of all states. New people add their keys to the control group, which every node stores.
    state_bytes: f64,
    /// Bytes written to the Raft log for each message.
    log_bytes: f64,
    /// CPU time above idle for each message.
    cpu_us: f64,
    /// The same, summed over the nodes.
    total_cpu_us: f64,
    p99_ms: f64,
}

/// Measures each size in turn, and prints the ratios.
#[expect(clippy::print_stdout, reason = "printing the ratios is the program's purpose")]
pub(crate) async fn run(plan: &Plan) -> Result<(), Failure> {
    let mut record = Record::from_env();
    let mut measured = Vec::new();
    for (nodes, ..) in SIZES {
        let it = Box::pin(measure(plan, nodes)).await?;
        let figures = json!({"data_bytes": it.data_bytes, "state_bytes": it.state_bytes, "log_bytes": it.log_bytes, "cpu_us": it.cpu_us, "total_cpu_us": it.total_cpu_us, "p99_ms": it.p99_ms});
        record.add(&format!("{nodes} nodes"), figures)?;
        measured.push(it);
    }
    println!("\nThe busiest node under one load. Log bytes and CPU time above idle are for each message.\n");
    println!(
        "| nodes | data groups, MB | ratio | with the control group, MB | ratio | log bytes | ratio | CPU µs | ratio | CPU µs, all nodes | p99 ms |"
    );
    println!("|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|");
    let verdict = |ratio: f64, target: f64| {
        format!(
            "{ratio:.2} ({} {target})",
            if ratio <= target { "meets" } else { "MISSES" }
        )
    };
    for ((nodes, stored, cpu), it) in SIZES.into_iter().zip(&measured) {
        let first = &measured[0];
        println!(
            "| {nodes} | {:.1} | {} | {:.1} | {} | {:.0} | {:.2} | {:.0} | {} | {:.0} | {:.0} |",
            it.data_bytes / 1e6,
            verdict(it.data_bytes / first.data_bytes, stored),
            it.state_bytes / 1e6,
            verdict(it.state_bytes / first.state_bytes, stored),
            it.log_bytes,
            it.log_bytes / first.log_bytes,
            it.cpu_us,
            verdict(it.cpu_us / first.cpu_us, cpu),
            it.total_cpu_us,
            it.p99_ms,
        );
    }
    Ok(())
}

async fn measure(plan: &Plan, nodes: u64) -> Result<Busiest, Failure> {
    let setup = Setup {
        data_groups: Some(setting("EUNOE_BENCH_GROUPS", DATA_GROUPS)),
        kill_on_drop: true,
        ..plan.live_setup()
    };
    let cluster = Cluster::start_balanced(setup, nodes).await;
    let conversations = setting("EUNOE_BENCH_CONVERSATIONS", CONVERSATIONS).max(1);
    let population = Population::create(&cluster, conversations, HISTORY).await?;
    let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
    let rate = setting("EUNOE_BENCH_RATE", RATE).max(1) as f64;
    chat.run(rate, ROUND).await?;
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        // The first pause lets the work of the previous round end.
        tokio::time::sleep(IDLE).await;
        let (_, idle_for, idle) = usage(&cluster, tokio::time::sleep(IDLE)).await?;
        let (step, elapsed, busy) = usage(&cluster, chat.run(rate, ROUND)).await?;
        let step = step?;
        if let Some(fault) = step
            .fault
            .clone()
            .or(step.is_overloaded.then(|| "the rate is too high".to_owned()))
        {
            return Err(format!("{nodes} nodes: {fault}").into());
        }
        let share = elapsed.div_duration_f64(idle_for);
        let each = |figure: usize| {
            Vec::from_iter(
                busy.iter()
                    .zip(&idle)
                    .map(|(busy, idle)| (busy[figure] - idle[figure] * share) / step.delivered as f64),
            )
        };
        eprintln!("{nodes} nodes: µs of CPU for each message: {:.0?}", each(0));
        rounds.push([
            largest(each(0)),
            each(0).iter().sum(),
            largest(each(1)),
            step.p99_ms,
        ]);
    }
    drop(chat);
    // A node that stops writes its memory tables to disk.
    cluster.terminate();
    let states = (1..=nodes).map(|node| {
        let dir = cluster.dir().join(format!("node-{node}/state"));
        let all = processes::disk_bytes(&dir)?;
        let control = processes::disk_bytes(&dir.join("group-0"))?;
        Ok((all as f64, control as f64))
    });
    let states = states.collect::<Result<Vec<_>, _>>().map_err(to_failure)?;
    let [cpu_us, total_cpu_us, log_bytes, p99_ms] =
        std::array::from_fn(|at| median(rounds.iter().map(|round| round[at]).collect()));
    Ok(Busiest {
        data_bytes: largest(states.iter().map(|(all, control)| all - control)),
        state_bytes: largest(states.iter().map(|(all, _)| *all)),
        log_bytes,
        cpu_us,
        total_cpu_us,
        p99_ms,
    })
}

fn largest(values: impl IntoIterator<Item = f64>) -> f64 {
    values.into_iter().fold(0.0, f64::max)
}

/// Runs `work`. Returns its result, its duration, and each node's CPU time in µs and log bytes during it.
async fn usage<T>(
    cluster: &Cluster,
    work: impl Future<Output = T>,
) -> Result<(T, Duration, Vec<[f64; 2]>), Failure> {
    let read = async || {
        let mut readings = Vec::new();
        for (node, pid) in (1..).zip(cluster.pids()) {
            let [written] = cluster
                .metrics_of(node, ["eunoe_log_written_bytes_total"])
                .await
                .map_err(to_failure)?;
            readings.push([
                processes::cpu(*pid).map_err(to_failure)?.as_secs_f64() * 1e6,
                written as f64,
            ]);
        }
        Ok::<_, Failure>((Instant::now(), readings))
    };
    let (started, before) = read().await?;
    let result = work.await;
    let (ended, after) = read().await?;
    let used = after
        .iter()
        .zip(before)
        .map(|(after, before)| [after[0] - before[0], after[1] - before[1]]);
    Ok((result, ended - started, used.collect()))
}
