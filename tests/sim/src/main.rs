//! Runs simulation seeds and prints the violations found.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use clap::Parser;
use eunoe_sim::world::coverage::Coverage;
use eunoe_sim::world::faults::links::{Trouble, outlast};
use eunoe_sim::world::faults::rollback::{Rollback, roll_back};
use eunoe_sim::world::moves::losses::{ok_to_stop, stop_and_lose};
use eunoe_sim::world::moves::recoveries::lose_and_recover;
use eunoe_sim::world::{Options, Report, model, run};

/// Simulate one cluster per seed, and check what its clients observed.
#[derive(Parser)]
struct Arguments {
    /// Number of seeds to run.
    #[arg(long, default_value_t = 200)]
    seeds: u64,
    /// First seed to run.
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// How long to inject faults for each seed, in simulated ms.
    #[arg(long, default_value_t = Options::default().safety_ms)]
    safety_ms: u64,
    /// Number of seeds to run in parallel.
    #[arg(long, default_value_t = 2)]
    threads: usize,
    /// Disable attachments, day jumps, rights, the uncallable node and directed absences. Regression seeds
    /// recorded without them need this.
    #[arg(long)]
    narrow: bool,
    /// Run up to seven nodes, among which the data groups move.
    #[arg(long)]
    moves: bool,
    /// Like --moves, and an operator also splits groups. The failpoints are then those of splits
    #[arg(long)]
    splits: bool,
    /// Run the search workload in every seed, with more steps.
    #[arg(long)]
    searches: bool,
    /// Also compare a client's reads with the access ledger.
    #[arg(long)]
    accesses: bool,
    /// Run the model test of rights instead, without faults.
    #[arg(long)]
    model: bool,
    /// Roll a disk back instead. The seed selects one of three scenarios.
    #[arg(long, conflicts_with = "model")]
    rollbacks: bool,
    /// Stop approved sets of nodes instead, and then lose voters in turn.
    #[arg(long, conflicts_with_all = ["model", "rollbacks"])]
    losses: bool,
    /// Recover a group that has lost two replicas instead.
    #[arg(long, conflicts_with_all = ["model", "rollbacks", "losses"])]
    recoveries: bool,
    /// Make links slow, lossy, one-way or flapping instead, and disks slow.
    #[arg(long, conflicts_with_all = ["model", "rollbacks", "losses", "recoveries"])]
    links: bool,
    /// Run sequences of rights operations with and without a cancelled erasure instead, and compare them.
    #[arg(long, conflicts_with_all = ["model", "rollbacks", "losses", "recoveries", "links"])]
    cancellations: bool,
    /// Check what holds and restrictions keep from removals instead, and that all else goes.
    #[arg(long, conflicts_with_all = ["model", "rollbacks", "losses", "recoveries", "links", "cancellations"])]
    keeping: bool,
    /// Compare copies that are kept from the feed of changes with fresh reads instead.
    #[arg(long, conflicts_with_all = ["model", "rollbacks", "losses", "recoveries", "links", "cancellations", "keeping"])]
    mirror: bool,
    /// Move the tenant in the middle of each sequence of the model instead, and continue on both sides.
    #[arg(long, conflicts_with_all = ["model", "rollbacks", "losses", "recoveries", "links", "cancellations", "keeping", "mirror"])]
    tenant_moves: bool,
    /// Print each seed's trace and client history.
    #[arg(long)]
    trace: bool,
    /// Fail if any kind of event never occurred.
    #[arg(long)]
    demand_coverage: bool,
    /// Also crash nodes at failpoints in the protocol.
    #[cfg(feature = "failpoints")]
    #[arg(long)]
    failpoints: bool,
    /// Continue after a violation.
    #[arg(long)]
    keep_going: bool,
}

impl Arguments {
    /// Whether no directed scenario is selected. Only then is there any coverage to report.
    fn injects_random_faults(&self) -> bool {
        let scenarios = [
            self.model,
            self.rollbacks,
            self.losses,
            self.recoveries,
            self.links,
            self.cancellations,
            self.keeping,
            self.mirror,
            self.tenant_moves,
        ];
        !scenarios.contains(&true)
    }
}

/// Runs one seed and returns its violations.
fn run_seed(seed: u64, arguments: &Arguments, options: Options, coverage: &Coverage) -> Vec<String> {
    match arguments.model {
        true => Vec::from_iter(model::check(seed, options).err()),
        false if arguments.losses => Vec::from_iter(stop_and_lose(seed, ok_to_stop).err()),
        false if arguments.cancellations => Vec::from_iter(model::cancelled::check(seed, options).err()),
        false if arguments.keeping => Vec::from_iter(model::keeping::check(seed, options).err()),
        false if arguments.mirror => Vec::from_iter(model::mirror::check(seed, options).err()),
        false if arguments.tenant_moves => Vec::from_iter(model::moved::check(seed, options).err()),
        false if arguments.links => Vec::from_iter(outlast(seed, Trouble::of(seed), options).err()),
        false if arguments.recoveries => Vec::from_iter(lose_and_recover(seed).err()),
        false if arguments.rollbacks => {
            Vec::from_iter(roll_back(seed, Rollback::ALL[seed as usize % Rollback::ALL.len()]).err())
        }
        false => {
            let report = run(seed, options);
            coverage.add(&report.coverage);
            if arguments.trace {
                print_trace(seed, &report);
            }
            report.violations
        }
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let options = Options {
        searches: arguments.searches,
        accesses: arguments.accesses,
        safety_ms: arguments.safety_ms,
        keeps_trace: arguments.trace,
        wide: !arguments.narrow,
        moves: arguments.moves || arguments.splits,
        splits: arguments.splits,
        #[cfg(feature = "failpoints")]
        failpoints: arguments.failpoints,
        ..Options::default()
    };
    let next = AtomicU64::new(arguments.first);
    let end = arguments.first + arguments.seeds;
    let failed = Mutex::new(BTreeSet::new());
    let coverage = Coverage::default();
    let started = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..arguments.threads.max(1) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    let mut failed_so_far = failed.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                    if seed >= end || (!failed_so_far.is_empty() && !arguments.keep_going) {
                        return;
                    }
                    drop(failed_so_far);
                    let violations = run_seed(seed, &arguments, options, &coverage);
                    if !violations.is_empty() {
                        failed_so_far = failed.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                        failed_so_far.insert(seed);
                    }
                    violations
                        .iter()
                        .for_each(|violation| println!("seed {seed}: {violation}"));
                }
            });
        }
    });
    let failed = failed
        .into_inner()
        .unwrap_or_else(std::sync::PoisonError::into_inner);
    let missing = coverage.missing(arguments.moves || arguments.splits, arguments.splits);
    let seconds = started.elapsed().as_secs_f64();
    let ran = next.load(Ordering::Relaxed).min(end) - arguments.first;
    if arguments.injects_random_faults() {
        println!("{coverage}");
    }
    println!(
        "{ran} seeds, {:.3} s each on {} threads; with violations: {failed:?}",
        seconds / ran.max(1) as f64 * arguments.threads as f64,
        arguments.threads
    );
    if arguments.demand_coverage && !missing.is_empty() {
        println!("never happened: {missing:?}");
        return ExitCode::FAILURE;
    }
    match failed.is_empty() {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

fn print_trace(seed: u64, report: &Report) {
    for line in &report.trace {
        println!("{line}");
    }
    println!(
        "seed {seed}: digest {:016x}, {} calls, {} ms",
        report.digest,
        report.history.calls().len(),
        report.lasted_ms
    );
}
