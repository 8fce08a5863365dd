//! What a soak did and found, as tables, and what it leaves: these, every look at the nodes, a picture of them, and the nodes' logs
//! if it failed.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{env, fs};

use eunoe_tests::cluster::{Cluster, programs};

use super::bounds::Level;
use super::plan::{EVENTS, Event};
use super::sampler::{History, Watch};
use super::table::Nodes;
use super::{logs, plot};
use crate::load::{Amiss, Progress};

/// In the folder of the programs.
const LINES: &str = "soak.jsonl";
const TABLES: &str = "soak.md";
const PICTURE: &str = "soak.svg";
const LOGS: &str = "soak-logs";
/// Names another folder for the picture, as it does for those of benchmarks.
const PLOTS: &str = "EUNOE_BENCH_PLOTS";
/// With fewer messages a second a full disk and a log that is purged are minutes away.
const PACE_MIN: u64 = 200;
/// Whoever is reached sooner was hardly held up.
const LATE_MIN: Duration = Duration::from_millis(10);

/// What was done and checked so far.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) messages: usize,
    pub(super) fenced: usize,
    /// What must be nothing.
    pub(super) amiss: Amiss,
    /// The newest epoch.
    pub(super) epoch: u64,
    pub(super) pace: Pace,
    /// Round trips to nodes that were to be held up, before they were and then.
    pub(super) usual_trips: Vec<Duration>,
    pub(super) late_trips: Vec<Duration>,
    pub(super) levels: Vec<Level>,
    /// Messages in a backup that was restored for a rehearsal.
    pub(super) restored: u64,
    /// Steps in which packets were lost to a node besides.
    pub(super) two_at_once: usize,
    /// Whether everything was done and looked at. If it was not, something else than what is counted here may have ended it.
    pub(super) is_over: bool,
    events: BTreeMap<Event, usize>,
}

/// Messages a second.
#[derive(Default)]
pub(super) struct Pace {
    /// What the cluster took at first, when nothing held the load back.
    pub(super) sounded: u64,
    acknowledged: u64,
    time: Duration,
}

impl Pace {
    /// Half of that, and no less than what goes wrong needs to come about.
    pub(super) fn aim(&self) -> u64 {
        (self.sounded / 2).max(PACE_MIN)
    }

    /// Counts what was acknowledged of a load that was held to half, while things went wrong.
    pub(super) fn note(&mut self, acknowledged: u64, time: Duration) {
        self.acknowledged += acknowledged;
        self.time += time;
    }

    fn reached(&self) -> u64 {
        self.acknowledged / self.time.as_secs().max(1)
    }
}

/// It is printed when it is dropped, also by a test that fails.
pub(super) struct Report {
    pub(super) findings: Findings,
    pub(super) history: History,
    watch: Option<Watch>,
    /// The folder of the cluster, which goes with it.
    cluster: PathBuf,
    /// Where everything is left.
    folder: PathBuf,
}

impl Report {
    /// Begins to look at the nodes of a cluster.
    pub(super) fn begin(cluster: &Cluster) -> Self {
        let folder = programs::build_folder();
        // They are of another soak, if there are any.
        let _gone = fs::remove_dir_all(folder.join(LOGS));
        Self {
            findings: Findings::default(),
            history: History::new(),
            watch: Some(Watch::begin(cluster.meter(), &folder.join(LINES))),
            cluster: cluster.dir(),
            folder,
        }
    }

    /// Counts what this load gets acknowledged.
    pub(super) fn follow(&self, load: &Progress) {
        if let Some(watch) = &self.watch {
            watch.follow(load.clone());
        }
    }

    /// Counts what a comparison found amiss.
    pub(super) fn count(&mut self, amiss: Amiss) {
        self.findings.amiss.include(amiss);
        if let Some(watch) = &self.watch {
            watch.compared(self.findings.messages, &self.findings.amiss);
        }
    }

    /// Notes what went wrong with a node from a moment until now.
    pub(super) fn note(&mut self, event: Event, node: u64, from: Instant) {
        *self.findings.events.entry(event).or_default() += 1;
        if let Some(watch) = &self.watch {
            watch.note(event, node, from);
        }
    }

    /// Looks no more.
    pub(super) fn end_watch(&mut self) {
        if let Some(watch) = self.watch.take() {
            self.history = watch.end();
        }
    }

    fn draw(&self) {
        let plots = env::var_os(PLOTS).map_or_else(|| self.folder.clone(), PathBuf::from);
        let (lines, picture) = (self.folder.join(LINES), plots.join(PICTURE));
        eprintln!("every look at the nodes: {}", lines.display());
        let shown = picture.display().to_string();
        // In a thread, so that no panic of it meets one that is under way.
        match std::thread::spawn(move || plot::draw(&lines, &picture)).join() {
            Ok(Ok(())) => eprintln!("as a picture: {shown}"),
            Ok(Err(error)) => eprintln!("there is no picture of it: {error}"),
            Err(_) => eprintln!("there is no picture of it"),
        }
    }

    fn keep_logs(&self) {
        let folder = self.folder.join(LOGS);
        match logs::keep(&self.cluster, &folder) {
            Ok(()) => eprintln!("the logs of all nodes: {}", folder.display()),
            Err(error) => eprintln!("the logs of the nodes are lost: {error}"),
        }
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        self.end_watch();
        let tables = format!("{}\n{}", self.findings, Nodes(&self.history));
        eprintln!("\n{tables}");
        if let Err(error) = fs::write(self.folder.join(TABLES), tables) {
            eprintln!("the tables are nowhere but here: {error}");
        }
        self.draw();
        if !self.findings.is_over {
            self.keep_logs();
        }
    }
}

impl Display for Findings {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "| what | how many |\n|---|---|")?;
        for (what, value) in self.counts() {
            writeln!(f, "| {what} | {value} |")?;
        }
        for Level { what, is, at_most } in &self.levels {
            let is: Vec<String> = is.values().map(u64::to_string).collect();
            writeln!(
                f,
                "| {what} of each node in the end; its limit | {}; {at_most} |",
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
    fn counts(&self) -> [(&'static str, String); 12] {
        let (pace, amiss) = (&self.pace, &self.amiss);
        let pace = [pace.sounded, pace.aim(), pace.reached()].map(|pace| pace.to_string());
        let end = match self.is_over {
            true => "yes",
            false => "NO: the first panic above says why",
        };
        let count = |count: usize| count.to_string();
        [
            (
                "messages acknowledged, and compared on every node",
                count(self.messages),
            ),
            ("of them lost", count(amiss.lost.len())),
            ("doubled", count(amiss.doubled.len())),
            ("out of order", count(amiss.out_of_order.len())),
            ("people fenced, and asked for on every node", count(self.fenced)),
            ("of them read after FENCED", count(amiss.read_again.len())),
            ("everything was done and looked at", end.to_owned()),
            (
                "messages in the backup that was restored for a rehearsal",
                self.restored.to_string(),
            ),
            ("epochs", self.epoch.to_string()),
            (
                "messages a second: at first, aimed at, and reached while things went wrong",
                pace.join(", "),
            ),
            (
                "ms to a node and back: before it was held up, then, and at most",
                self.round_trips(),
            ),
            (
                "steps in which packets to another node were lost, too",
                count(self.two_at_once),
            ),
        ]
    }

    /// What never went wrong.
    pub(super) fn missing(&self) -> Vec<Event> {
        let missing = EVENTS.into_iter();
        missing.filter(|event| !self.events.contains_key(event)).collect()
    }

    fn round_trips(&self) -> String {
        let Some(late) = middle(&self.late_trips) else {
            return "none was".to_owned();
        };
        let ms = |time: Option<&Duration>| time.map_or(0.0, |time| time.as_secs_f64() * 1_000.0);
        let (usual, most) = (middle(&self.usual_trips), self.late_trips.iter().max());
        let hardly = if late < LATE_MIN { ": hardly late" } else { "" };
        format!(
            "{:.1}, {:.1}, {:.1}{hardly}",
            ms(usual.as_ref()),
            ms(Some(&late)),
            ms(most)
        )
    }
}

/// The one in the middle.
fn middle(times: &[Duration]) -> Option<Duration> {
    let mut times = times.to_vec();
    times.sort_unstable();
    times.get(times.len() / 2).copied()
}

#[test]
fn a_node_that_was_hardly_held_up_is_told_from_one_that_was() {
    let trips = |late: [u64; 3]| {
        let findings = Findings {
            usual_trips: vec![Duration::from_micros(200)],
            late_trips: late.map(Duration::from_millis).to_vec(),
            ..Findings::default()
        };
        findings.round_trips()
    };
    assert_eq!(trips([90, 1, 40]), "0.2, 40.0, 90.0");
    assert_eq!(trips([90, 1, 2]), "0.2, 2.0, 90.0: hardly late");
    assert_eq!(Findings::default().round_trips(), "none was");
}

#[test]
fn a_soak_that_did_not_come_to_its_end_has_lost_nothing_by_that_and_says_what_never_happened() {
    let mut findings = Findings::default();
    findings.events.insert(Event::Kill, 2);
    let text = findings.to_string();
    for line in [
        "| of them lost | 0 |",
        "| doubled | 0 |",
        "| out of order | 0 |",
        "| of them read after FENCED | 0 |",
        "| everything was done and looked at | NO",
        "| Kill | 2 |",
        "| Pause | 0 |",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert_eq!(findings.missing().len(), EVENTS.len() - 1);
}
