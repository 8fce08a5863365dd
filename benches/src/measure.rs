//! Figures of one case, and the table of all.

use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{Counters, NODES};

/// The result of a load, as seen by its clients.
pub struct Load {
    /// Messages appended, or pages read.
    pub done: u64,
    /// How long it ran.
    pub wall: Duration,
    /// The latency of each call, or of each message's ack.
    pub latencies: Vec<Duration>,
}

/// One row of the table.
pub struct Figures {
    name: String,
    per_second: f64,
    p50: Duration,
    p99: Duration,
    cpu_us: f64,
    syncs_per_second: f64,
    per_sync: f64,
    write_calls: f64,
}

impl Figures {
    /// Computes the figures from a load's result and its resource usage.
    pub fn new(name: String, mut load: Load, spent: Counters) -> Self {
        load.latencies.sort_unstable();
        let at = |percent| percentile(&load.latencies, percent);
        let done = load.done.max(1) as f64;
        let seconds = load.wall.as_secs_f64();
        Self {
            name,
            per_second: done / seconds,
            p50: at(50),
            p99: at(99),
            cpu_us: spent.cpu.as_micros() as f64 / done,
            syncs_per_second: spent.syncs as f64 / seconds / NODES as f64,
            per_sync: done * NODES as f64 / spent.syncs.max(1) as f64,
            write_calls: spent.write_calls as f64 / done,
        }
    }
}

/// Converts a duration to milliseconds.
pub fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

/// The nearest-rank percentile. `sorted` must be in ascending order.
pub fn percentile(sorted: &[Duration], percent: usize) -> Duration {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied().unwrap_or_default()
}

/// All cases of one run.
#[derive(Default)]
pub struct Table {
    rows: Vec<Figures>,
}

impl Table {
    /// Appends a row.
    pub fn add(&mut self, figures: Figures) {
        eprintln!("{} done", figures.name);
        self.rows.push(figures);
    }

    /// Prints the table. The first row is the baseline for the others.
    #[expect(clippy::print_stdout, reason = "printing the table is the program's purpose")]
    pub fn print(&self) {
        let base = self.rows.first().map_or(1.0, |row| row.per_second);
        println!(
            "| case | per second | × first | p50 ms | p99 ms | server CPU µs, 3 nodes | syncs/s and node | per sync | system calls that write, 3 nodes |"
        );
        println!("|---|---|---|---|---|---|---|---|---|");
        for row in &self.rows {
            println!(
                "| {} | {:.0} | {:.1} | {:.2} | {:.2} | {:.0} | {:.0} | {:.1} | {:.2} |",
                row.name,
                row.per_second,
                row.per_second / base,
                ms(row.p50),
                ms(row.p99),
                row.cpu_us,
                row.syncs_per_second,
                row.per_sync,
                row.write_calls
            );
        }
    }

    /// All rows for a [`crate::record::Record`].
    pub fn figures(&self) -> Value {
        let rows = self.rows.iter().map(|row| {
            json!({
                "case": row.name,
                "per_second": row.per_second,
                "p50_ms": ms(row.p50),
                "p99_ms": ms(row.p99),
                "server_cpu_us": row.cpu_us,
                "syncs_per_second_and_node": row.syncs_per_second,
                "messages_per_sync": row.per_sync,
                "write_calls": row.write_calls,
            })
        });
        rows.collect()
    }
}
