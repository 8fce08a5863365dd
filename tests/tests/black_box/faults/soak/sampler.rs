//! Samples a running soak test and writes JSON lines with the nodes' resource usage, the number of acks, and
//! the injected faults.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use eunoe_tests::cluster::{Meter, Usage};
use serde_json::{Value, json};

use super::plan::Event;
use crate::load::{Anomalies, Progress};

/// Interval between samples.
const INTERVAL: Duration = Duration::from_secs(5);

/// The usage samples of each node.
pub(super) type History = BTreeMap<u64, Vec<Usage>>;

/// A message to the sampling thread.
enum SamplerMessage {
    /// A new load has started, and the previous one has ended.
    Load(Progress),
    /// A record to write as its own line.
    Line(Value),
}

/// A handle to the sampling thread, which runs until this is dropped.
pub(super) struct Sampler {
    started: Instant,
    updates: Sender<SamplerMessage>,
    thread: JoinHandle<History>,
}

impl Sampler {
    pub(super) fn start(meter: Meter, file: &Path) -> Self {
        let started = Instant::now();
        let lines = File::create(file).unwrap();
        let (updates, receiver) = channel();
        Self {
            started,
            updates,
            thread: std::thread::spawn(move || run_sampler(&meter, lines, &receiver, started)),
        }
    }

    /// Adds this load's acks to the count.
    pub(super) fn follow(&self, load: Progress) {
        // If the thread has died, the history is empty at the end, and the failure is detected then.
        let _sent = self.updates.send(SamplerMessage::Load(load));
    }

    /// Records an event on a node that lasted from `from` until now.
    pub(super) fn note(&self, event: Event, node: u64, from: Instant) {
        let line = json!({
            "seconds": seconds(from.duration_since(self.started)),
            "until": seconds(self.started.elapsed()),
            "event": format!("{event:?}"),
            "node": node,
        });
        let _sent = self.updates.send(SamplerMessage::Line(line));
    }

    /// Records the number of messages compared so far, and the anomalies in them and in the erased
    /// conversations.
    pub(super) fn compared(&self, messages: usize, anomalies: &Anomalies) {
        let line = json!({
            "seconds": seconds(self.started.elapsed()),
            "compared": messages,
            "lost": anomalies.lost.len(),
            "doubled": anomalies.doubled.len(),
            "out_of_order": anomalies.out_of_order.len(),
            "read_after_fenced": anomalies.read_again.len(),
            "other": anomalies.other.len(),
        });
        let _sent = self.updates.send(SamplerMessage::Line(line));
    }

    /// Stops sampling and returns the history.
    pub(super) fn end(self) -> History {
        drop(self.updates);
        self.thread.join().unwrap_or_default()
    }
}

fn run_sampler(
    meter: &Meter,
    mut lines: File,
    updates: &Receiver<SamplerMessage>,
    started: Instant,
) -> History {
    let mut history = History::new();
    let mut next = started;
    let mut load = Progress::default();
    let mut before = 0;
    loop {
        let line = match updates.recv_timeout(next.saturating_duration_since(Instant::now())) {
            Ok(SamplerMessage::Load(another)) => {
                before += load.acks();
                load = another;
                continue;
            }
            Ok(SamplerMessage::Line(line)) => line,
            Err(RecvTimeoutError::Timeout) => {
                next += INTERVAL;
                for (node, usage) in meter.read() {
                    let line = json!({"seconds": seconds(started.elapsed()), "node": node, "usage": usage});
                    writeln!(lines, "{line}").unwrap();
                    history.entry(node).or_default().push(usage);
                }
                json!({"seconds": seconds(started.elapsed()), "acknowledged": before + load.acks()})
            }
            Err(RecvTimeoutError::Disconnected) => return history,
        };
        writeln!(lines, "{line}").unwrap();
    }
}

/// Seconds, rounded to one decimal place.
fn seconds(time: Duration) -> f64 {
    (time.as_secs_f64() * 10.0).round() / 10.0
}
