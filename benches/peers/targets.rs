//! The performance targets, and whether this run met them.

use serde_json::{Value, json};

use crate::eunoe::OURS;
use crate::live::Comparison;
use crate::plan::{self, Plan};
use crate::ratios::{Measured, Ratios};
use crate::report::{Figures, Report};
use crate::system::Workload;
use Bound::{AtLeast, AtMost};

const ETCD: &str = "etcd";
const POSTGRES: &str = "PostgreSQL";
const POSTGRES_AES: &str = "PostgreSQL, AES";
const NATS: &str = "NATS JetStream";
const REDIS: &str = "Redis";

#[derive(Clone, Copy)]
enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

/// One of a row's figures and its bound.
struct Check {
    unit: String,
    bound: Bound,
    value: Option<f64>,
}

struct Row {
    work: &'static str,
    checks: Vec<Check>,
    /// How the run fell short of the target's conditions. Such a row is not met, whatever its figures.
    shortfalls: Vec<String>,
}

impl Row {
    fn single(work: &'static str, bound: Bound, unit: &str, measured: Option<Measured>) -> Self {
        let (unit, value) = (unit.to_owned(), measured.as_ref().map(|measured| measured.value));
        Self {
            work,
            checks: vec![Check { unit, bound, value }],
            shortfalls: measured
                .and_then(|measured| measured.shortfall)
                .into_iter()
                .collect(),
        }
    }

    fn is_met(&self) -> bool {
        let holds = |check: &Check| match check.bound {
            AtLeast(bound) => check.value.is_some_and(|value| value >= bound),
            AtMost(bound) => check.value.is_some_and(|value| value <= bound),
        };
        self.shortfalls.is_empty() && self.checks.iter().all(holds)
    }

    fn measured(&self) -> String {
        let figures = self
            .checks
            .iter()
            .filter_map(|check| Some(format!("{:.2}{}", check.value?, check.unit)));
        let mut parts: Vec<String> = figures.collect();
        if parts.is_empty() {
            parts.push("not measured".to_owned());
        }
        parts.extend(
            self.shortfalls
                .iter()
                .map(|shortfall| crate::live::cell(shortfall)),
        );
        parts.join("; ")
    }

    fn target(&self) -> String {
        let bounds = self.checks.iter().map(|check| match check.bound {
            AtLeast(bound) => format!("≥ {bound}{}", check.unit),
            AtMost(bound) => format!("≤ {bound}{}", check.unit),
        });
        bounds.collect::<Vec<_>>().join("; ")
    }
}

/// Prints the table of targets and returns it as JSON.
#[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
pub(crate) fn print(plan: &Plan, live: Option<&Comparison>, report: &Report, ratios: &Ratios) -> Value {
    let ratio =
        |work, bound, measured: &Option<Measured>| Row::single(work, AtMost(bound), "", measured.clone());
    let mut rows = vec![live_chat(plan, live)];
    rows.extend(calls(report));
    rows.extend([
        ratio(
            "import of 200,000 messages in 50,000 new conversations ÷ in 64, time",
            4.0,
            &ratios.import,
        ),
        ratio(
            "page p50, 10 million ÷ 100 thousand messages",
            1.3,
            &ratios.growth,
        ),
        memory(plan, live),
        ratio(
            "single appends during uploads at full speed, p50 ÷ without",
            2.0,
            &ratios.uploads,
        ),
        ratio(
            "FENCED p99 at 10,000 appends/s ÷ p99 of those appends",
            2.0,
            &ratios.fences,
        ),
    ]);
    println!("\n### targets\n\n| work | measured | target | met |\n|---|---|---|---|");
    let mut figures = Vec::new();
    for row in rows {
        let (work, measured, target) = (row.work, row.measured(), row.target());
        println!(
            "| {work} | {measured} | {target} | {} |",
            if row.is_met() { "yes" } else { "no" }
        );
        figures.push(json!({ "work": work, "measured": measured, "target": target, "met": row.is_met() }));
    }
    figures.into()
}

fn other_population(plan: &Plan) -> Option<String> {
    (plan.conversations != plan::CONVERSATIONS).then(|| {
        format!(
            "{} conversations instead of {}",
            plan.conversations,
            plan::CONVERSATIONS
        )
    })
}

fn live_chat(plan: &Plan, live: Option<&Comparison>) -> Row {
    let mut row = Row::single("live chat", AtLeast(2.0), "× PostgreSQL", None);
    if let Some(live) = live {
        let best = live.eunoe.best().zip(live.postgres.best());
        row.checks[0].value = best.map(|(ours, theirs)| ours.rate / theirs.rate);
        row.shortfalls.extend(other_population(plan));
        row.shortfalls.extend(live.obstacles());
    }
    row
}

fn memory(plan: &Plan, live: Option<&Comparison>) -> Row {
    let stored = plan.history() * plan.conversations as u64;
    let step = live.and_then(|live| live.eunoe.best().or(live.eunoe.steps.last()));
    let measured = step.map(|step| Measured {
        value: step.memory_mb - step.block_cache_mb,
        shortfall: (stored < plan::MESSAGES as u64)
            .then(|| format!("only {stored} messages before the load")),
    });
    let work = "memory per node excluding the block cache, 10 million messages, under the live-chat load";
    let mut row = Row::single(work, AtMost(400.0), " MB", measured);
    if let Some(step) = step {
        row.shortfalls.extend(other_population(plan));
        row.shortfalls
            .extend((!step.passes()).then(|| "at a rate that failed".to_owned()));
    }
    row
}

/// The rows that divide one of Eunoe's medians by those of other systems.
fn calls(report: &Report) -> [Row; 5] {
    let row = |work, (ours, load), figure: fn(&Figures) -> f64, bounds: &[(&'static str, Bound)]| {
        let checks = bounds.iter().map(|&(peer, bound)| {
            let medians = report
                .median(load, ours, figure)
                .zip(report.median(load, peer, figure));
            Check {
                unit: format!("× {peer}"),
                bound,
                value: medians.map(|(ours, theirs)| ours / theirs),
            }
        });
        Row {
            work,
            checks: checks.collect(),
            shortfalls: Vec::new(),
        }
    };
    let [streams, unary, batched] = OURS;
    let per_second: fn(&Figures) -> f64 = |round| round.per_second;
    [
        row(
            "streamed appends, 256 in flight",
            (streams, Workload::Append(256)),
            per_second,
            &[
                (ETCD, AtLeast(3.5)),
                (POSTGRES, AtLeast(4.0)),
                (NATS, AtLeast(1.3)),
                (REDIS, AtLeast(1.4)),
            ],
        ),
        row(
            "unary appends, 64 in flight, stock client",
            (unary, Workload::Append(64)),
            per_second,
            &[
                (ETCD, AtLeast(2.0)),
                (POSTGRES, AtLeast(1.1)),
                (POSTGRES_AES, AtLeast(1.5)),
            ],
        ),
        row(
            "the same, batched by the SDK",
            (batched, Workload::Append(64)),
            per_second,
            &[(NATS, AtLeast(1.1))],
        ),
        row(
            "unary append, 1 in flight, p50",
            (unary, Workload::Append(1)),
            |round| round.p50_ms,
            &[(ETCD, AtMost(0.75)), (POSTGRES_AES, AtMost(1.0))],
        ),
        row(
            "page of 50, 64 in flight",
            (unary, Workload::Page(64)),
            per_second,
            &[
                (ETCD, AtLeast(3.5)),
                (POSTGRES, AtLeast(0.8)),
                (POSTGRES_AES, AtLeast(1.5)),
            ],
        ),
    ]
}
