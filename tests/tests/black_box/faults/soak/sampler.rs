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
use crate::load::{Amiss, Progress};

/// Interval between samples.
const INTERVAL: Duration = Duration::from_secs(5);

/// The usage samples of each node.
pub(super) type History = BTreeMap<u64, Vec<Usage>>;

/// A message to the sampling thread.
enum News {
    /// A new load has started, and the previous one has ended.
    Load(Progress),
    /// A record to write as its own line.
    Line(Value),
}

/// A handle to the sampling thread, which runs until this is dropped.
pub(super) struct Watch {
    begun: Instant,
    news: Sender<News>,
    looking: JoinHandle<History>,
}

impl Watch {
    pub(super) fn begin(meter: Meter, file: &Path) -> Self {
        let (begun, lines) = (Instant::now(), File::create(file).unwrap());
        let (news, told) = channel();
        Self {
            begun,
            news,
            looking: std::thread::spawn(move || look(&meter, lines, &told, begun)),
        }
    }

    /// Adds this load's acks to the count.
    pub(super) fn follow(&self, load: Progress) {
        // If the thread has died, the history is empty at the end, and the failure is detected then.
        let _told = self.news.send(News::Load(load));
    }

    /// Records an event on a node that lasted from `from` until now.
    pub(super) fn note(&self, event: Event, node: u64, from: Instant) {
        let line = json!({
            "seconds": seconds(from.duration_since(self.begun)),
            "until": seconds(self.begun.elapsed()),
            "event": format!("{event:?}"),
            "node": node,
        });
        let _told = self.news.send(News::Line(line));
    }

    /// Records the number of messages compared so far, and the anomalies in them and in the erased
    /// conversations.
    pub(super) fn compared(&self, messages: usize, amiss: &Amiss) {
        let line = json!({
            "seconds": seconds(self.begun.elapsed()),
            "compared": messages,
            "lost": amiss.lost.len(),
            "doubled": amiss.doubled.len(),
            "out_of_order": amiss.out_of_order.len(),
            "read_after_fenced": amiss.read_again.len(),
            "other": amiss.other.len(),
        });
        let _told = self.news.send(News::Line(line));
    }

    /// Stops sampling and returns the history.
    pub(super) fn end(self) -> History {
        drop(self.news);
        self.looking.join().unwrap_or_default()
    }
}

fn look(meter: &Meter, mut lines: File, news: &Receiver<News>, begun: Instant) -> History {
    let (mut history, mut next) = (History::new(), begun);
    let (mut load, mut before) = (Progress::default(), 0);
    loop {
        let line = match news.recv_timeout(next.saturating_duration_since(Instant::now())) {
            Ok(News::Load(another)) => {
                before += load.acks();
                load = another;
                continue;
            }
            Ok(News::Line(line)) => line,
            Err(RecvTimeoutError::Timeout) => {
                next += INTERVAL;
                for (node, usage) in meter.read() {
                    let line = json!({"seconds": seconds(begun.elapsed()), "node": node, "usage": usage});
                    writeln!(lines, "{line}").unwrap();
                    history.entry(node).or_default().push(usage);
                }
                json!({"seconds": seconds(begun.elapsed()), "acknowledged": before + load.acks()})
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
