//! Compares performance targets with the measured results, for the workloads that other systems also run.

use crate::eunoe::OURS;
use crate::report::{Figures, Report};
use crate::system::Workload;

const PEERS: [&str; 5] = ["etcd", "PostgreSQL", "PostgreSQL, AES", "NATS JetStream", "Redis"];

/// One of Eunoe's figures and its target.
struct Target {
    description: &'static str,
    ours: &'static str,
    work: Workload,
    figure: fn(&Figures) -> f64,
    higher_is_better: bool,
    /// Target ratios of the figure to that of these systems.
    ratios: &'static [(&'static str, f64)],
    /// Absolute upper limit.
    max: Option<f64>,
}

const TARGETS: [Target; 7] = [
    Target {
        description: "StreamAppend, 256 in flight, per second",
        ours: OURS[0],
        work: Workload::Append(256),
        figure: |round| round.per_second,
        higher_is_better: true,
        ratios: &[
            ("etcd", 11.0),
            ("PostgreSQL, AES", 10.0),
            ("NATS JetStream", 3.0),
            ("Redis", 2.0),
        ],
        max: None,
    },
    Target {
        description: "the same, server CPU µs per message",
        ours: OURS[0],
        work: Workload::Append(256),
        figure: |round| round.server_cpu_us,
        higher_is_better: false,
        ratios: &[],
        max: Some(20.0),
    },
    Target {
        description: "StreamAppend, 1 in flight, p50 ms",
        ours: OURS[0],
        work: Workload::Append(1),
        figure: |round| round.p50_ms,
        higher_is_better: false,
        ratios: &[("etcd", 0.4), ("PostgreSQL, AES", 0.75)],
        max: None,
    },
    Target {
        description: "AppendMessage, 64 in flight, per second",
        ours: OURS[1],
        work: Workload::Append(64),
        figure: |round| round.per_second,
        higher_is_better: true,
        ratios: &[("etcd", 3.0), ("PostgreSQL, AES", 2.0), ("NATS JetStream", 1.0)],
        max: None,
    },
    Target {
        description: "the same, p99 ms",
        ours: OURS[1],
        work: Workload::Append(64),
        figure: |round| round.p99_ms,
        higher_is_better: false,
        ratios: &[("etcd", 0.25), ("PostgreSQL, AES", 0.6)],
        max: None,
    },
    Target {
        description: "AppendMessage, 1 in flight, p50 ms",
        ours: OURS[1],
        work: Workload::Append(1),
        figure: |round| round.p50_ms,
        higher_is_better: false,
        ratios: &[("etcd", 0.55), ("PostgreSQL, AES", 1.0), ("NATS JetStream", 0.75)],
        max: None,
    },
    Target {
        description: "ListMessages, page of 50, 64 in flight, per second",
        ours: OURS[1],
        work: Workload::Page(64),
        figure: |round| round.per_second,
        higher_is_better: true,
        ratios: &[("etcd", 3.0), ("PostgreSQL", 2.2)],
        max: None,
    },
];

/// Prints the table of targets, using medians. Target values are in brackets.
#[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
pub(crate) fn print(report: &Report) {
    println!("\n### targets\n");
    println!("| work | measured | ÷ {} | met |", PEERS.join(" | ÷ "));
    println!("|{}", "---|".repeat(PEERS.len() + 3));
    for target in &TARGETS {
        let Some(ours) = report.median(target.work, target.ours, target.figure) else {
            continue;
        };
        let digits = if ours < 100.0 { 2 } else { 0 };
        let max = target.max.map(|max| format!(" (≤ {max})"));
        let mut is_met = target.max.is_none_or(|max| ours <= max);
        let ratios = PEERS.map(|peer| {
            let Some(theirs) = report.median(target.work, peer, target.figure) else {
                return "–".to_owned();
            };
            let ratio = ours / theirs;
            let Some((_, aim)) = target.ratios.iter().find(|(name, _)| *name == peer) else {
                return format!("{ratio:.2}");
            };
            let (sign, is_reached) = if target.higher_is_better {
                ("≥", ratio >= *aim)
            } else {
                ("≤", ratio <= *aim)
            };
            is_met &= is_reached;
            format!("{ratio:.2} ({sign} {aim})")
        });
        println!(
            "| {} | {ours:.digits$}{} | {} | {} |",
            target.description,
            max.unwrap_or_default(),
            ratios.join(" | "),
            if is_met { "yes" } else { "no" },
        );
    }
}
