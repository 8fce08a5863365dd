//! Reports the runs of the live chat as a table, as JSON and as a plot.

use std::path::Path;

use eunoe_benches::live_chat::load::{P99_MS_MAX, Step};
use eunoe_benches::live_chat::ramp::{FIRST_RATE, Ramp};
use eunoe_benches::plot::{self, Axes, Curve};
use serde_json::{Value, json};

use crate::system::{Failure, NODES};

/// The label of the runs at which the medians are compared.
pub(super) const LIGHT: &str = "light load";

/// The label of the runs with as many messages as the system takes.
pub(super) const SATURATED: &str = "saturated";

/// All runs of one system.
pub(crate) struct Measured {
    pub(super) name: String,
    pub(crate) ramp: Ramp,
    /// Runs at fixed rates, with their labels.
    pub(super) others: Vec<(&'static str, Step)>,
}

impl Measured {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ramp: Ramp::default(),
            others: Vec::new(),
        }
    }

    /// The median from send to delivery at one of the light rates.
    pub(crate) fn light_p50_ms(&self, rate: f64) -> Option<f64> {
        self.light_step(rate).map(|step| step.p50_ms)
    }

    pub(super) fn light_step(&self, rate: f64) -> Option<&Step> {
        let mut light = self
            .others
            .iter()
            .filter(|(label, step)| *label == LIGHT && step.fault.is_none());
        light.find_map(|(_, step)| (step.rate as u64 == rate as u64).then_some(step))
    }

    /// The median of the saturated rates.
    pub(crate) fn saturated_rate(&self) -> Option<f64> {
        let steps = self.others.iter().filter(|(label, _)| *label == SATURATED);
        let mut rates = Vec::from_iter(steps.map(|(_, step)| step.rate));
        rates.sort_by(f64::total_cmp);
        rates.get(rates.len().checked_sub(1)? / 2).copied()
    }

    /// Every run with its label.
    fn runs(&self) -> Vec<(String, &Step)> {
        let probes = self.ramp.probes.iter().map(|step| ("probe".to_owned(), step));
        let rounds = (1..).zip(&self.ramp.rounds);
        let rounds =
            rounds.flat_map(|(round, steps)| steps.iter().map(move |step| (format!("round {round}"), step)));
        let others = self
            .others
            .iter()
            .map(|(label, step)| ((*label).to_owned(), step));
        probes.chain(rounds).chain(others).collect()
    }

    pub(super) fn figures(&self) -> Value {
        let steps = self.runs().into_iter().map(|(run, step)| {
            json!({
                "run": run,
                "per_second": step.rate,
                "delivered": step.delivered,
                "p50_ms": step.p50_ms,
                "p99_ms": step.p99_ms,
                "page_p50_ms": step.page_p50_ms,
                "new_chat_p50_ms": step.new_chat_p50_ms,
                "inbox_lag_ms": step.inbox_lag_ms,
                "server_cpu_us": step.server_cpu_us,
                "client_cpu_us": step.client_cpu_us,
                "memory_mb_per_node": step.memory_mb,
                "block_cache_mb_per_node": step.block_cache_mb,
                "result": verdict(step),
            })
        });
        json!({
            "system": self.name,
            "score": self.ramp.score().map(|step| step.rate),
            "saturated": self.saturated_rate(),
            "obstacle": self.ramp.obstacle,
            "steps": steps.collect::<Value>(),
        })
    }
}

/// Makes an error message fit into a cell of a table.
pub(crate) fn cell(text: &str) -> String {
    text.replace(['\n', '|'], " ")
}

#[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
pub(super) fn print(title: &str, systems: &[&Measured]) {
    println!(
        "\n### {title}\n\n| system | run | messages per second | p50 ms | p99 ms | inbox lag ms | server CPU µs, {NODES} nodes | \
         client CPU µs | MB a node | block cache MB | result |\n|---|---|---|---|---|---|---|---|---|---|---|"
    );
    for system in systems {
        for (run, step) in system.runs() {
            let is_score = system.ramp.score().is_some_and(|score| std::ptr::eq(score, step));
            println!(
                "| {} | {run} | {:.0} | {:.1} | {:.1} | {} | {:.0} | {:.0} | {:.0} | {:.0} | {} |",
                system.name,
                step.rate,
                step.p50_ms,
                step.p99_ms,
                step.inbox_lag_ms
                    .map_or("–".to_owned(), |lag| format!("{lag:.0}")),
                step.server_cpu_us,
                step.client_cpu_us,
                step.memory_mb,
                step.block_cache_mb,
                if is_score {
                    "**score**".to_owned()
                } else {
                    verdict(step)
                },
            );
        }
    }
    for system in systems {
        if let Some(obstacle) = &system.ramp.obstacle {
            println!("\n{}: {obstacle}", system.name);
        }
    }
}

/// Plots the probes, which cover all rates.
pub(super) fn plot(file: &Path, systems: &[&Measured]) -> Result<(), Failure> {
    let mut curves = Vec::new();
    let mut highest = FIRST_RATE;
    for Measured { name, ramp, .. } in systems {
        let mut steps: Vec<&Step> = ramp.probes.iter().filter(|step| step.delivered > 0).collect();
        steps.sort_by(|one, other| one.rate.total_cmp(&other.rate));
        highest = steps.last().map_or(highest, |step| step.rate.max(highest));
        let curve = |label: &str, latency: fn(&Step) -> f64| Curve {
            name: format!("{name}, {label}"),
            points: steps.iter().map(|step| (step.rate, latency(step))).collect(),
        };
        curves.extend([
            curve("p99", |step| step.p99_ms),
            curve("median", |step| step.p50_ms),
        ]);
    }
    curves.push(Curve {
        name: "limit of p99".to_owned(),
        points: vec![(FIRST_RATE, P99_MS_MAX), (highest, P99_MS_MAX)],
    });
    let axes = Axes {
        x: "messages per second",
        y: "from send to delivery in ms",
    };
    plot::draw(file, axes, &curves)
}

fn verdict(step: &Step) -> String {
    match &step.fault {
        Some(fault) => cell(fault),
        None if step.is_overloaded => "overloaded, stopped early".to_owned(),
        None if step.passes() => "passes".to_owned(),
        None => "too slow".to_owned(),
    }
}
