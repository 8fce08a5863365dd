//! The figures of a run, and the tables built from them.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use eunoe_benches::cases::VALUE_BYTES;
use eunoe_benches::measure::{ms, percentile};
use eunoe_benches::plot::{self, Axes, Curve};
use eunoe_benches::record::Record;
use eunoe_benches::{median, own_cpu};
use eunoe_harness::processes::{total_cpu, total_memory_bytes};
use serde_json::json;

use crate::disk::Files;
use crate::eunoe::OURS;
use crate::system::{Failure, NODES, System, Workload};

/// Delay after a load. Background work that a system does after a load is charged to it and must not disturb
/// the next load.
const SETTLE: Duration = Duration::from_secs(1);

/// The figures of one case in one round.
pub(crate) struct Figures {
    done: u64,
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    p99_ms: f64,
    server_cpu_us: f64,
    client_cpu_us: f64,
    memory_mb: f64,
}

#[derive(Default)]
pub(crate) struct Report {
    /// In the order of their first run.
    systems: Vec<&'static str>,
    rows: BTreeMap<(Workload, &'static str), Vec<Figures>>,
}

impl Report {
    /// Runs a workload on a system, if the system supports it.
    pub(crate) async fn measure(
        &mut self,
        system: &impl System,
        work: Workload,
        length: Duration,
    ) -> Result<(), Failure> {
        let pids = system.pids();
        let before = total_cpu(&pids)?;
        let client_before = own_cpu();
        let Some(mut load) = system.run(work, length).await? else {
            return Ok(());
        };
        let client = own_cpu().saturating_sub(client_before);
        tokio::time::sleep(SETTLE).await;
        let spent = total_cpu(&pids)?.saturating_sub(before);
        let memory = total_memory_bytes(&pids)?;
        load.latencies.sort_unstable();
        let at = |percent| ms(percentile(&load.latencies, percent));
        let done = load.done.max(1) as f64;
        let figures = Figures {
            done: load.done,
            per_second: done / load.wall.as_secs_f64(),
            p50_ms: at(50),
            p99_ms: at(99),
            server_cpu_us: spent.as_secs_f64() * 1e6 / done,
            client_cpu_us: client.as_secs_f64() * 1e6 / done,
            memory_mb: memory as f64 / 1e6 / NODES as f64,
        };
        if !self.systems.contains(&system.name()) {
            self.systems.push(system.name());
        }
        self.rows.entry((work, system.name())).or_default().push(figures);
        Ok(())
    }

    /// The median over all rounds, or `None` if the system did not run the workload.
    pub(crate) fn median(
        &self,
        work: Workload,
        system: &'static str,
        of: fn(&Figures) -> f64,
    ) -> Option<f64> {
        let rounds = self.rows.get(&(work, system))?;
        Some(median(rounds.iter().map(of).collect()))
    }

    /// Prints one table per workload and one for disk usage.
    #[expect(clippy::print_stdout, reason = "printing the tables is the program's purpose")]
    pub(crate) fn print(&self, files: &[Files], record: &mut Record) -> Result<(), Failure> {
        for work in Workload::ALL {
            println!("\n### {}\n", work.name());
            println!(
                "| system | per second (lowest–highest) | our streams ÷ it | our calls ÷ it | p50 ms | p99 ms | \
                 server CPU µs, {NODES} nodes | client CPU µs | MB a node |"
            );
            println!("|---|---|---|---|---|---|---|---|---|");
            for &system in &self.systems {
                let Some(rounds) = self.rows.get(&(work, system)) else {
                    continue;
                };
                let of = |value: fn(&Figures) -> f64| median(rounds.iter().map(value).collect());
                let speeds = || rounds.iter().map(|round| round.per_second);
                let per_second = of(|round| round.per_second);
                println!(
                    "| {system} | {per_second:.0} ({:.0}–{:.0}) | {} | {} | {:.2} | {:.2} | \
                     {:.0} | {:.0} | {:.0} |",
                    speeds().fold(f64::INFINITY, f64::min),
                    speeds().fold(0.0, f64::max),
                    self.speedup(work, OURS[0], per_second),
                    self.speedup(work, OURS[1], per_second),
                    of(|round| round.p50_ms),
                    of(|round| round.p99_ms),
                    of(|round| round.server_cpu_us),
                    of(|round| round.client_cpu_us),
                    of(|round| round.memory_mb),
                );
            }
        }
        record.add("loads", self.loads())?;
        record.add("disk", self.print_disk(files)?)?;
        Ok(())
    }

    /// Plots ack latency against throughput, with one point per in-flight level of the append workloads.
    pub(crate) fn plot(&self, dir: &Path) -> Result<(), Failure> {
        let of = |system: &str, value: fn(&Figures) -> f64| {
            let rows = self
                .rows
                .iter()
                .filter(|((work, name), _)| matches!(work, Workload::Append(_)) && *name == system);
            let points = rows.map(|(_, rounds)| {
                let median = |value: fn(&Figures) -> f64| median(rounds.iter().map(value).collect());
                (median(|round| round.per_second), median(value))
            });
            Curve {
                name: system.to_owned(),
                points: points.collect(),
            }
        };
        let axes = |y| Axes {
            x: "appends per second",
            y,
        };
        let all = |value| {
            self.systems
                .iter()
                .map(|system| of(system, value))
                .collect::<Vec<_>>()
        };
        let file = |name: &str| dir.join(name);
        plot::draw(
            &file("append-p50.svg"),
            axes("ack latency in ms, median"),
            &all(|round| round.p50_ms),
        )?;
        plot::draw(
            &file("append-p99.svg"),
            axes("ack latency in ms, p99"),
            &all(|round| round.p99_ms),
        )
    }

    /// Prints the disk usage per message and returns the same figures as JSON.
    #[expect(clippy::print_stdout, reason = "printing the tables is the program's purpose")]
    fn print_disk(&self, files: &[Files]) -> Result<serde_json::Value, Failure> {
        println!("\n### disk\n");
        println!("| system | messages | bytes per message and node, without the log | with the log |");
        println!("|---|---|---|---|");
        let mut disk = Vec::with_capacity(files.len());
        for files in files {
            let system = files.system;
            let messages = self.messages(files.system);
            let growth = files.growth()?;
            // Less than the text itself measures nothing: after a short run, the messages are still in memory
            // and in log files that were allocated in advance.
            let each =
                |bytes: f64| Some(bytes / messages.max(1) as f64).filter(|&each| each >= VALUE_BYTES as f64);
            let cell =
                |each: Option<f64>| each.map_or("run too short".to_owned(), |each| format!("{each:.0}"));
            let without_log = each(growth.without_log);
            let all = each(growth.all);
            println!(
                "| {system} | {messages} | {} | {} |",
                cell(without_log),
                cell(all)
            );
            disk.push(json!({
                "system": system,
                "messages": messages,
                "bytes_per_message_and_node": without_log,
                "with_log": all,
            }));
        }
        Ok(disk.into())
    }

    /// Number of messages that a system stored, over all its variants.
    fn messages(&self, system: &str) -> u64 {
        let is_append_of_system =
            |work: &Workload, name: &str| matches!(work, Workload::Append(_)) && name.starts_with(system);
        let rows = self
            .rows
            .iter()
            .filter(|((work, name), _)| is_append_of_system(work, name));
        rows.flat_map(|(_, rounds)| rounds).map(|round| round.done).sum()
    }

    /// Ratio of an Eunoe variant's throughput to `per_second`.
    fn speedup(&self, work: Workload, ours: &'static str, per_second: f64) -> String {
        let ours = self.median(work, ours, |round| round.per_second);
        ours.map_or("–".to_owned(), |ours| format!("{:.2}", ours / per_second))
    }

    fn loads(&self) -> serde_json::Value {
        let rows = self.rows.iter().map(|((work, system), rounds)| {
            let rounds = rounds.iter().map(|round| {
                json!({
                    "per_second": round.per_second,
                    "p50_ms": round.p50_ms,
                    "p99_ms": round.p99_ms,
                    "server_cpu_us": round.server_cpu_us,
                    "client_cpu_us": round.client_cpu_us,
                    "memory_mb_per_node": round.memory_mb,
                })
            });
            json!({ "work": work.name(), "system": system, "rounds": rounds.collect::<Vec<_>>() })
        });
        rows.collect()
    }
}
