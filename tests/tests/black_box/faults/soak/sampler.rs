//! Looks at a soak while it runs, and writes line by line what there is to see: what the nodes take, how much is acknowledged,
//! and what goes wrong.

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

/// Between two looks at the nodes.
const INTERVAL: Duration = Duration::from_secs(5);

/// What each node took, look by look.
pub(super) type History = BTreeMap<u64, Vec<Usage>>;

/// What whoever looks is told.
enum News {
    /// Another load has begun; the one before is over.
    Load(Progress),
    /// Something happened that is a line of its own.
    Line(Value),
}

/// Somebody who looks until this is gone.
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

    /// Counts what this load gets acknowledged, too.
    pub(super) fn follow(&self, load: Progress) {
        // Without anybody who looks there is no history in the end, and that is seen then.
        let _told = self.news.send(News::Load(load));
    }

    /// Notes what went wrong with a node from a moment until now.
    pub(super) fn note(&self, event: Event, node: u64, from: Instant) {
        let line = json!({
            "seconds": seconds(from.duration_since(self.begun)),
            "until": seconds(self.begun.elapsed()),
            "event": format!("{event:?}"),
            "node": node,
        });
        let _told = self.news.send(News::Line(line));
    }

    /// Notes how many messages were compared so far, and what was amiss with them and with people who were erased.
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

    /// Ends it; what was seen.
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

/// To a tenth.
fn seconds(time: Duration) -> f64 {
    (time.as_secs_f64() * 10.0).round() / 10.0
}
