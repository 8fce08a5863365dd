//! The results of a soak test as tables, and the files that it leaves: the tables, all samples of the nodes,
//! a plot of them, and the nodes' logs if it failed.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{env, fs};

use eunoe_tests::cluster::{Cluster, programs};

use super::bounds::ResourceLevel;
use super::plan::{EVENTS, Event};
use super::sampler::{History, Sampler};
use super::table::Nodes;
use super::{logs, plot};
use crate::load::{Anomalies, Progress};

/// Output files, in the build directory.
const LINES: &str = "soak.jsonl";
const TABLES: &str = "soak.md";
const PICTURE: &str = "soak.svg";
const LOGS: &str = "soak-logs";
/// Overrides the directory for the plot, as it does for the benchmarks.
const PLOTS: &str = "EUNOE_BENCH_PLOTS";
/// Minimum messages per second. At a lower rate, filling a disk or triggering a log purge takes minutes.
const PACE_MIN: u64 = 200;
/// A shorter round trip means that the injected delay had little effect.
const LATE_MIN: Duration = Duration::from_millis(10);

/// The work done and checked so far.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) messages: usize,
    pub(super) fenced: usize,
    pub(super) customers: usize,
    /// The anomalies, of which there must be none.
    pub(super) anomalies: Anomalies,
    /// The newest epoch.
    pub(super) epoch: u64,
    pub(super) pace: Pace,
    /// Round-trip times to nodes before and during an injected delay.
    pub(super) baseline_trips: Vec<Duration>,
    pub(super) delayed_trips: Vec<Duration>,
    pub(super) levels: Vec<ResourceLevel>,
    /// Number of messages in the backup that the restore drill read.
    pub(super) restored: u64,
    /// Number of steps that also had packet loss to another node.
    pub(super) combined_faults: usize,
    /// Whether the run and all its checks completed. If not, the cause may be something that is not counted
    /// here.
    pub(super) is_complete: bool,
    events: BTreeMap<Event, usize>,
}

/// Rates in messages per second.
#[derive(Default)]
pub(super) struct Pace {
    /// The cluster's initial throughput without a rate limit.
    pub(super) initial: u64,
    acknowledged: u64,
    time: Duration,
}

impl Pace {
    /// The target rate: half the initial throughput, but enough to trigger the faults that depend on load.
    pub(super) fn target(&self) -> u64 {
        (self.initial / 2).max(PACE_MIN)
    }

    /// Records the acks of a rate-limited load while faults were injected.
    pub(super) fn note(&mut self, acknowledged: u64, time: Duration) {
        self.acknowledged += acknowledged;
        self.time += time;
    }

    fn reached(&self) -> u64 {
        self.acknowledged / self.time.as_secs().max(1)
    }
}

/// The report. It is printed on drop, even if the test fails.
pub(super) struct Report {
    pub(super) findings: Findings,
    pub(super) history: History,
    watch: Option<Sampler>,
    /// The cluster's directory, which is deleted with the cluster.
    cluster: PathBuf,
    /// The output directory.
    dir: PathBuf,
}

impl Report {
    /// Starts sampling the nodes of a cluster.
    pub(super) fn start(cluster: &Cluster) -> Self {
        let dir = programs::build_dir();
        // Remove any logs from an earlier run.
        let _removed = fs::remove_dir_all(dir.join(LOGS));
        Self {
            findings: Findings::default(),
            history: History::new(),
            watch: Some(Sampler::start(cluster.meter(), &dir.join(LINES))),
            cluster: cluster.dir(),
            dir,
        }
    }

    /// Counts the acks of this load.
    pub(super) fn follow(&self, load: &Progress) {
        if let Some(watch) = &self.watch {
            watch.follow(load.clone());
        }
    }

    /// Records the anomalies that a comparison found.
    pub(super) fn count(&mut self, anomalies: Anomalies) {
        self.findings.anomalies.merge(anomalies);
        if let Some(watch) = &self.watch {
            watch.compared(self.findings.messages, &self.findings.anomalies);
        }
    }

    /// Records an event on a node that lasted from `from` until now.
    pub(super) fn note(&mut self, event: Event, node: u64, from: Instant) {
        *self.findings.events.entry(event).or_default() += 1;
        if let Some(watch) = &self.watch {
            watch.note(event, node, from);
        }
    }

    /// Stops sampling.
    pub(super) fn end_watch(&mut self) {
        if let Some(watch) = self.watch.take() {
            self.history = watch.end();
        }
    }

    fn draw(&self) {
        let plots = env::var_os(PLOTS).map_or_else(|| self.dir.clone(), PathBuf::from);
        let lines = self.dir.join(LINES);
        let picture = plots.join(PICTURE);
        eprintln!("samples of the nodes: {}", lines.display());
        let shown = picture.display().to_string();
        // Plot in a thread, so that a panic in it cannot abort a panic that is already unwinding.
        match std::thread::spawn(move || plot::draw(&lines, &picture)).join() {
            Ok(Ok(())) => eprintln!("plot: {shown}"),
            Ok(Err(error)) => eprintln!("failed to draw the plot: {error}"),
            Err(_) => eprintln!("failed to draw the plot"),
        }
    }

    fn keep_logs(&self) {
        let dir = self.dir.join(LOGS);
        match logs::keep(&self.cluster, &dir) {
            Ok(()) => eprintln!("logs of all nodes: {}", dir.display()),
            Err(error) => eprintln!("failed to copy the nodes' logs: {error}"),
        }
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        self.end_watch();
        let tables = format!("{}\n{}", self.findings, Nodes(&self.history));
        eprintln!("\n{tables}");
        if let Err(error) = fs::write(self.dir.join(TABLES), tables) {
            eprintln!("failed to write the tables to a file: {error}");
        }
        self.draw();
        if !self.findings.is_complete {
            self.keep_logs();
        }
    }
}

impl Display for Findings {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "| measure | value |\n|---|---|")?;
        for (what, value) in self.counts() {
            writeln!(f, "| {what} | {value} |")?;
        }
        for ResourceLevel {
            resource: what,
            usage_by_node: is,
            limit: at_most,
        } in &self.levels
        {
            let is: Vec<String> = is.values().map(u64::to_string).collect();
            writeln!(
                f,
                "| final {what} of each node; limit | {}; {at_most} |",
                is.join(", ")
            )?;
        }
        for event in EVENTS {
            let count = self.events.get(&event).copied().unwrap_or_default();
            writeln!(f, "| {event:?} | {count} |")?;
        }
        Ok(())
    }
}

impl Findings {
    fn counts(&self) -> [(&'static str, String); 13] {
        let pace = &self.pace;
        let anomalies = &self.anomalies;
        let pace = [pace.initial, pace.target(), pace.reached()].map(|pace| pace.to_string());
        let end = match self.is_complete {
            true => "yes",
            false => "NO: see the first panic above",
        };
        let count = |count: usize| count.to_string();
        [
            (
                "messages acknowledged, and compared on every node",
                count(self.messages),
            ),
            ("of them lost", count(anomalies.lost.len())),
            ("doubled", count(anomalies.doubled.len())),
            ("out of order", count(anomalies.out_of_order.len())),
            ("people fenced, and checked on every node", count(self.fenced)),
            ("of them read after FENCED", count(anomalies.read_again.len())),
            (
                "customers served, and checked on every node",
                count(self.customers),
            ),
            ("run and checks completed", end.to_owned()),
            (
                "messages in the backup read by the restore drill",
                self.restored.to_string(),
            ),
            ("epochs", self.epoch.to_string()),
            (
                "messages per second: initial, target, and reached during faults",
                pace.join(", "),
            ),
            (
                "round trip to a node in ms: before a delay, during it, and maximum",
                self.round_trips(),
            ),
            (
                "steps that also had packet loss to another node",
                count(self.combined_faults),
            ),
        ]
    }

    /// The events that never occurred.
    pub(super) fn missing(&self) -> Vec<Event> {
        let missing = EVENTS.into_iter();
        missing.filter(|event| !self.events.contains_key(event)).collect()
    }

    fn round_trips(&self) -> String {
        let Some(late) = median(&self.delayed_trips) else {
            return "no delay was injected".to_owned();
        };
        let ms = |time: Option<&Duration>| time.map_or(0.0, |time| time.as_secs_f64() * 1_000.0);
        let usual = median(&self.baseline_trips);
        let most = self.delayed_trips.iter().max();
        let hardly = if late < LATE_MIN { ": barely delayed" } else { "" };
        format!(
            "{:.1}, {:.1}, {:.1}{hardly}",
            ms(usual.as_ref()),
            ms(Some(&late)),
            ms(most)
        )
    }
}

/// The median.
fn median(times: &[Duration]) -> Option<Duration> {
    let mut times = times.to_vec();
    times.sort_unstable();
    times.get(times.len() / 2).copied()
}

#[test]
fn ineffective_delay_is_flagged_in_the_report() {
    let trips = |late: [u64; 3]| {
        let findings = Findings {
            baseline_trips: vec![Duration::from_micros(200)],
            delayed_trips: late.map(Duration::from_millis).to_vec(),
            ..Findings::default()
        };
        findings.round_trips()
    };
    assert_eq!(trips([90, 1, 40]), "0.2, 40.0, 90.0");
    assert_eq!(trips([90, 1, 2]), "0.2, 2.0, 90.0: barely delayed");
    assert_eq!(Findings::default().round_trips(), "no delay was injected");
}

#[test]
fn incomplete_soak_reports_no_loss_and_lists_the_missing_events() {
    let mut findings = Findings::default();
    findings.events.insert(Event::Kill, 2);
    let text = findings.to_string();
    for line in [
        "| of them lost | 0 |",
        "| doubled | 0 |",
        "| out of order | 0 |",
        "| of them read after FENCED | 0 |",
        "| run and checks completed | NO",
        "| Kill | 2 |",
        "| Pause | 0 |",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert_eq!(findings.missing().len(), EVENTS.len() - 1);
}
