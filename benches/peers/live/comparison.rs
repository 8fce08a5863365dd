//! Runs the live chat on both systems and reports it. Each has the machine to itself, so that neither
//! pays for the other's background work.

use std::path::Path;

use eunoe_benches::cluster::Cluster;
use eunoe_benches::live_chat::load::{P99_MS_MAX, Step};
use eunoe_benches::live_chat::ramp::{FIRST_RATE, Ramp};
use eunoe_benches::plot::{self, Axes, Curve};
use eunoe_benches::record::Record;
use serde_json::{Value, json};

use super::tls::Certificates;
use super::{eunoe, postgres};
use crate::plan::{Part, Plan};
use crate::system::{Failure, NODES};

const EPOCH_ROWS: [&str; 2] = ["Eunoe before an epoch", "Eunoe after an epoch"];
const NO_SCORE: &str = "Eunoe has no reliable score";

pub(crate) struct Comparison {
    pub(crate) eunoe: Ramp,
    pub(crate) postgres: Ramp,
    epoch: AroundEpoch,
}

/// Eunoe at half of its score, before and after an epoch, or why that was not measured.
type AroundEpoch = Result<[Step; 2], String>;

/// Returns `None` if the plan excludes the live chat.
pub(crate) async fn run(plan: &Plan, record: &mut Record) -> Result<Option<Comparison>, Failure> {
    if !plan.includes(Part::Live) {
        return Ok(None);
    }
    let cluster = Cluster::start_configured(plan.data_groups, eunoe::SETTINGS).await;
    let certificates = Certificates::of_node(cluster.dir())?;
    let (eunoe, epoch) = measure_eunoe(&cluster, plan).await;
    drop(cluster);
    let postgres = postgres::measure(&certificates, plan).await?;
    let comparison = Comparison {
        eunoe,
        postgres,
        epoch,
    };
    comparison.print(plan);
    record.add("live_chat", comparison.figures(plan))?;
    if let Some(dir) = plot::output_dir() {
        comparison.plot(&dir.join("live-chat.svg"))?;
    }
    Ok(Some(comparison))
}

/// A cluster that cannot hold the population gives a ramp with an obstacle.
async fn measure_eunoe(cluster: &Cluster, plan: &Plan) -> (Ramp, AroundEpoch) {
    let chat = match eunoe::LiveChat::start(cluster, plan).await {
        Ok(chat) => chat,
        Err(error) => {
            let (steps, obstacle) = (Vec::new(), Some(error.to_string()));
            return (Ramp { steps, obstacle }, Err(NO_SCORE.to_owned()));
        }
    };
    let ramp = Ramp::search(async |rate| chat.run(rate).await).await;
    let epoch = match ramp.best().filter(|_| ramp.obstacle.is_none()) {
        Some(best) => {
            let steps = chat.around_epoch((best.rate / 2.0).round()).await;
            steps.map_err(|error| error.to_string())
        }
        None => Err(NO_SCORE.to_owned()),
    };
    (ramp, epoch)
}

/// Makes an error message fit into a cell of a table.
pub(crate) fn cell(text: &str) -> String {
    text.replace(['\n', '|'], " ")
}

impl Comparison {
    fn systems(&self) -> [(&'static str, &Ramp); 2] {
        [("Eunoe", &self.eunoe), ("PostgreSQL", &self.postgres)]
    }

    /// Why a system has no score, or one that may be too low.
    pub(crate) fn obstacles(&self) -> Vec<String> {
        let obstacles = self
            .systems()
            .into_iter()
            .filter_map(|(name, ramp)| match &ramp.obstacle {
                Some(obstacle) => Some(format!("{name}: {obstacle}")),
                None if ramp.best().is_none() => {
                    Some(format!("{name} fails at {FIRST_RATE} messages per second"))
                }
                None => None,
            });
        obstacles.collect()
    }

    #[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
    fn print(&self, plan: &Plan) {
        println!("\n### live chat, {} conversations\n", plan.conversations);
        println!(
            "| system | messages per second | p50 ms | p99 ms | server CPU µs, {NODES} nodes | \
             client CPU µs | MB a node | result |\n|---|---|---|---|---|---|---|---|"
        );
        for (name, ramp) in self.systems() {
            for step in by_rate(ramp) {
                let is_best = ramp.best().is_some_and(|best| std::ptr::eq(best, step));
                let result = if is_best {
                    "**score**".to_owned()
                } else {
                    verdict(step)
                };
                println!("{}", row(name, step, &result));
            }
        }
        for (name, step) in EPOCH_ROWS.iter().zip(self.epoch.iter().flatten()) {
            println!("{}", row(name, step, &verdict(step)));
        }
        if let Err(reason) = &self.epoch {
            println!("\nThe effect of an epoch was not measured: {reason}");
        }
        for obstacle in self.obstacles() {
            println!("\n{obstacle}");
        }
    }

    fn figures(&self, plan: &Plan) -> Value {
        let systems = self.systems().map(|(name, ramp)| {
            json!({
                "system": name,
                "score": ramp.best().map(|step| step.rate),
                "obstacle": ramp.obstacle,
                "steps": ramp.steps.iter().map(step_figures).collect::<Value>(),
            })
        });
        json!({
            "conversations": plan.conversations,
            "history": plan.history(),
            "systems": systems,
            "around_epoch": self.epoch.iter().flatten().map(step_figures).collect::<Value>(),
            "epoch_obstacle": self.epoch.as_ref().err(),
        })
    }

    fn plot(&self, file: &Path) -> Result<(), Failure> {
        let mut curves = Vec::new();
        for (name, ramp) in self.systems() {
            let steps: Vec<&Step> = by_rate(ramp)
                .into_iter()
                .filter(|step| step.delivered > 0)
                .collect();
            let curve = |label: &str, latency: fn(&Step) -> f64| Curve {
                name: format!("{name}, {label}"),
                points: steps.iter().map(|step| (step.rate, latency(step))).collect(),
            };
            curves.extend([
                curve("p99", |step| step.p99_ms),
                curve("median", |step| step.p50_ms),
            ]);
        }
        let rates = self
            .eunoe
            .steps
            .iter()
            .chain(&self.postgres.steps)
            .map(|step| step.rate);
        curves.push(Curve {
            name: "limit of p99".to_owned(),
            points: vec![
                (FIRST_RATE, P99_MS_MAX),
                (rates.fold(FIRST_RATE, f64::max), P99_MS_MAX),
            ],
        });
        let axes = Axes {
            x: "messages per second",
            y: "from send to delivery in ms",
        };
        plot::draw(file, axes, &curves)
    }
}

fn row(name: &str, step: &Step, result: &str) -> String {
    format!(
        "| {name} | {:.0} | {:.1} | {:.1} | {:.0} | {:.0} | {:.0} | {result} |",
        step.rate, step.p50_ms, step.p99_ms, step.server_cpu_us, step.client_cpu_us, step.memory_mb,
    )
}

fn step_figures(step: &Step) -> Value {
    json!({
        "per_second": step.rate,
        "delivered": step.delivered,
        "p50_ms": step.p50_ms,
        "p99_ms": step.p99_ms,
        "server_cpu_us": step.server_cpu_us,
        "client_cpu_us": step.client_cpu_us,
        "memory_mb_per_node": step.memory_mb,
        "block_cache_mb_per_node": step.block_cache_mb,
        "result": verdict(step),
    })
}

fn by_rate(ramp: &Ramp) -> Vec<&Step> {
    let mut steps: Vec<&Step> = ramp.steps.iter().collect();
    steps.sort_by(|one, other| one.rate.total_cmp(&other.rate));
    steps
}

fn verdict(step: &Step) -> String {
    match &step.fault {
        Some(fault) => cell(fault),
        None if step.is_overloaded => "overloaded, stopped early".to_owned(),
        None if step.passes() => "passes".to_owned(),
        None => "too slow".to_owned(),
    }
}
