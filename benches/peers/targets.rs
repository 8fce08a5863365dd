//! The performance targets, and whether this run met them.

use eunoe_benches::live_chat::ramp::Ramp;
use serde_json::{Value, json};

use crate::eunoe::OURS;
use crate::live::{Comparison, GroupCosts, LIGHT_RATES};
use crate::plan::Plan;
use crate::ratios::{Measured, Ratios};
use crate::report::{Figures, Report};
use crate::system::Workload;
use Bound::{AtLeast, AtMost};

const ETCD: &str = "etcd";
const POSTGRES: &str = "PostgreSQL";
const POSTGRES_AES: &str = "PostgreSQL, AES";
const NATS: &str = "NATS JetStream";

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
        let unit = unit.to_owned();
        let value = measured.as_ref().map(|measured| measured.value);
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
pub(crate) fn print(
    plan: &Plan,
    live: Option<&Comparison>,
    groups: Option<GroupCosts>,
    report: &Report,
    ratios: &Ratios,
) -> Value {
    let ratio =
        |work, bound, measured: &Option<Measured>| Row::single(work, AtMost(bound), "", measured.clone());
    let mut rows = Vec::from(live_chat(plan, live));
    rows.push(group_costs(groups));
    rows.extend(calls(report));
    rows.extend([
        ratio(
            "import of 200,000 messages in 50,000 new conversations ÷ in 64, time",
            5.0,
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
        let work = row.work;
        let measured = row.measured();
        let target = row.target();
        println!(
            "| {work} | {measured} | {target} | {} |",
            if row.is_met() { "yes" } else { "no" }
        );
        figures.push(json!({ "work": work, "measured": measured, "target": target, "met": row.is_met() }));
    }
    figures.into()
}

fn live_chat(plan: &Plan, live: Option<&Comparison>) -> [Row; 2] {
    let check = |unit: String, bound, figures: Option<(f64, f64)>| Check {
        unit,
        bound,
        value: figures.map(|(ours, theirs)| ours / theirs),
    };
    let score = |peer: &str, bound, of: fn(&Comparison) -> &Ramp| {
        let rates = live.and_then(|live| Some((live.eunoe.ramp.score()?.rate, of(live).score()?.rate)));
        check(format!("× {peer}"), AtLeast(bound), rates)
    };
    let scores = vec![
        score(POSTGRES, 3.0, |live| &live.postgres.ramp),
        score("batched PostgreSQL", 1.0, |live| &live.batched.ramp),
        score("unwatched", 0.85, |live| &live.unwatched.ramp),
        check(
            "× unwatched, saturated".to_owned(),
            AtLeast(0.85),
            live.and_then(|live| live.eunoe.saturated_rate().zip(live.unwatched.saturated_rate())),
        ),
    ];
    let medians = LIGHT_RATES.map(|rate| {
        let medians = live.and_then(|live| {
            live.eunoe
                .light_p50_ms(rate)
                .zip(live.postgres.light_p50_ms(rate))
        });
        check(format!("× {POSTGRES} at {rate}/s"), AtMost(1.2), medians)
    });
    let shortfalls = live.map_or(Vec::new(), |live| {
        [plan.live_shortfalls(), live.obstacles()].concat()
    });
    [
        ("live chat, highest rate", scores),
        ("live chat, median", medians.into()),
    ]
    .map(|(work, checks)| Row {
        work,
        checks,
        shortfalls: shortfalls.clone(),
    })
}

fn group_costs(costs: Option<GroupCosts>) -> Row {
    let checks = [(0, 4, 1.2), (1, 16, 1.7)].map(|(at, groups, bound)| Check {
        unit: format!("× with {groups}"),
        bound: AtMost(bound),
        value: costs.as_ref().map(|costs| costs.ratios[at]),
    });
    Row {
        work: "live chat at 3,000/s, server CPU a message with more data groups ÷ with 1",
        checks: checks.into(),
        shortfalls: costs.map_or(Vec::new(), |costs| costs.shortfalls),
    }
}

fn memory(plan: &Plan, live: Option<&Comparison>) -> Row {
    let measured = live
        .and_then(|live| live.eunoe.ramp.score())
        .map(|step| Measured {
            value: step.memory_mb - step.block_cache_mb,
            shortfall: Some(plan.live_shortfalls().join(", ")).filter(|text| !text.is_empty()),
        });
    Row::single(
        "memory per node under the live chat, without the block cache",
        AtMost(400.0),
        " MB",
        measured,
    )
}

/// The rows that divide one of Eunoe's medians by those of other systems.
fn calls(report: &Report) -> [Row; 4] {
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
    let [streams, unary, _] = OURS;
    let per_second: fn(&Figures) -> f64 = |round| round.per_second;
    [
        row(
            "streamed appends, 256 in flight",
            (streams, Workload::Append(256)),
            per_second,
            &[
                (ETCD, AtLeast(3.0)),
                (POSTGRES_AES, AtLeast(4.5)),
                (NATS, AtLeast(1.0)),
            ],
        ),
        row(
            "unary appends, 64 in flight, stock client",
            (unary, Workload::Append(64)),
            per_second,
            &[(POSTGRES, AtLeast(1.25)), (POSTGRES_AES, AtLeast(1.35))],
        ),
        row(
            "unary append, 1 in flight, p50",
            (unary, Workload::Append(1)),
            |round| round.p50_ms,
            &[(POSTGRES_AES, AtMost(1.0))],
        ),
        row(
            "page of 50, 64 in flight",
            (unary, Workload::Page(64)),
            per_second,
            &[(POSTGRES_AES, AtLeast(1.25))],
        ),
    ]
}
