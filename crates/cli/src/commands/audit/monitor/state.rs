//! Monitor state that persists between runs in a directory: the trees that the monitor has seen, and its
//! alarms with their acknowledgements.
//!
//! An alarm does not stop monitoring. Earlier trees stay recorded and later ones are added, so a log cannot
//! discard its history by appending one invalid entry.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::slice;

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::evidence::read_checkpoint;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::printable;
use eunoe_evidence::merkle::Hash;
use eunoe_evidence::{Alarm, Checkpoint, MONITOR_TREES_MAX, Problem, SignedCheckpoint};

use super::saved_checkpoints;

/// Maximum number of stored alarms, plus one for each tree, which a fork can raise. One error in a log often
/// causes a thousand alarms.
const ALARMS_MAX: usize = 1_000;

/// Reported in place of the alarms beyond the limit. They recur on every run, even if the others are
/// acknowledged.
const OVERFLOW_MESSAGE: &str = "too many alarms to store";

/// One line per tree: origin, size and root hash.
const TREES_FILE: &str = "trees";
/// One line per alarm: whether it is acknowledged, and its message.
const ALARMS_FILE: &str = "alarms";
/// The latest checkpoint that was consistent with all earlier ones, including its signatures.
const CHECKPOINT_FILE: &str = "checkpoint";
/// Later checkpoints whose trees are not yet known to be part of the log.
const UNCONFIRMED_DIR: &str = "unsettled";
/// Both sides of every fork.
const FORKS_DIR: &str = "forks";

const OPEN: &str = "open";
const ACKNOWLEDGED: &str = "acknowledged";

/// The monitor's state. Without a directory it lasts only until the process exits.
pub(super) struct MonitorState {
    dir: Option<PathBuf>,
    trees: Vec<Checkpoint>,
    alarms: Vec<StoredAlarm>,
    /// The messages of all alarms.
    known: BTreeSet<String>,
    /// Whether this run found a new fork.
    is_forked: bool,
    /// Whether this run found more alarms than can be stored.
    has_overflowed: bool,
}

struct StoredAlarm {
    is_acknowledged: bool,
    text: String,
}

/// Alarms that are not yet recorded. They count only once the log's entries are verified to be the signed
/// ones.
#[derive(Default)]
pub(super) struct NewAlarms {
    alarms: Vec<String>,
    is_forked: bool,
    has_overflowed: bool,
}

impl MonitorState {
    /// Loads the state of earlier runs. An unreadable file is an error, because a monitor that lost its state
    /// would miss a fork.
    pub(super) fn open(dir: Option<&Path>) -> Result<Self, Failure> {
        let mut state = Self {
            dir: dir.map(Path::to_owned),
            trees: Vec::new(),
            alarms: Vec::new(),
            known: BTreeSet::new(),
            is_forked: false,
            has_overflowed: false,
        };
        if let Some(dir) = dir {
            files::create_dir(dir)?;
            state.trees = lines(&dir.join(TREES_FILE), tree)?;
            state.alarms = lines(&dir.join(ALARMS_FILE), parse_alarm)?;
            state.known = state.alarms.iter().map(|alarm| alarm.text.clone()).collect();
        }
        Ok(state)
    }

    pub(super) fn trees(&self) -> &[Checkpoint] {
        &self.trees
    }

    /// Whether the monitor has seen this tree.
    pub(super) fn has_tree(&self, tree: &Checkpoint) -> bool {
        let mut same_size = self.trees.iter().filter(|known| known.size() == tree.size());
        same_size.any(|known| (known.origin(), known.root()) == (tree.origin(), tree.root()))
    }

    /// Marks all alarms so far as acknowledged.
    pub(super) fn acknowledge(&mut self) {
        self.alarms
            .iter_mut()
            .for_each(|alarm| alarm.is_acknowledged = true);
    }

    /// Records a checkpoint signed by the log key, regardless of its entries. The log must contain this tree
    /// from now on, even if it is inconsistent with earlier ones.
    pub(super) fn record_checkpoint(&mut self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        let checkpoint = signed.checkpoint();
        let (origin, size, root) = (checkpoint.origin(), checkpoint.size(), *checkpoint.root());
        let same_size = self
            .trees
            .iter()
            .filter(|tree| (tree.origin(), tree.size()) == (origin, size));
        let same_size: Vec<Hash> = same_size.map(|tree| *tree.root()).collect();
        if same_size.contains(&root) {
            return Ok(());
        }
        if let Some(dir) = &self.dir {
            saved_checkpoints::add(&dir.join(UNCONFIRMED_DIR), slice::from_ref(signed))?;
        }
        if !same_size.is_empty() {
            // Two root hashes for one size prove a fork without any entries.
            let (index, problem) = (size.saturating_sub(1), Problem::Forked { size });
            let mut new_alarms = NewAlarms::default();
            self.collect_new_alarms(&[Alarm { index, problem }], || root, &mut new_alarms);
            self.record_alarms(new_alarms);
            self.store_fork_proof(signed)?;
        }
        if self.trees.len() == MONITOR_TREES_MAX {
            // Each tree contains the earlier ones, so the oldest carries the least information.
            self.trees.remove(0);
        }
        self.trees.push(checkpoint.clone());
        Ok(())
    }

    /// Adds an entry's alarms to `new_alarms` unless they are already recorded. `root` returns the root hash
    /// of the log up to this entry.
    pub(super) fn collect_new_alarms(
        &self,
        alarms: &[Alarm],
        root: impl Fn() -> Hash,
        new_alarms: &mut NewAlarms,
    ) {
        for alarm in alarms {
            let is_fork = matches!(alarm.problem, Problem::Forked { .. });
            let text = match is_fork {
                // The root hash keeps an acknowledged fork from hiding another one at the same size.
                // wording: fixed
                true => format!("{alarm}; here their root begins with {}", hex(&root()[..8])),
                false => alarm.to_string(),
            };
            let text = printable(&text);
            if self.known.contains(&text) {
                continue;
            }
            let has_capacity = self.alarms.len() + new_alarms.alarms.len() < ALARMS_MAX + self.trees.len();
            if has_capacity || is_fork || matches!(alarm.problem, Problem::Lost { .. }) {
                new_alarms.alarms.push(text);
                new_alarms.is_forked |= is_fork;
            } else {
                new_alarms.has_overflowed = true;
            }
        }
    }

    /// Records the new alarms of a log whose entries match a checkpoint that satisfies the policy.
    /// `is_complete` is false if the log is shorter than before or does not match its origin.
    pub(super) fn record_run(
        &mut self,
        signed: &SignedCheckpoint,
        new_alarms: NewAlarms,
        is_complete: bool,
    ) -> Result<(), Failure> {
        // The policy alone may not have listed the signing key.
        self.record_checkpoint(signed)?;
        let is_forked = new_alarms.is_forked;
        self.record_alarms(new_alarms);
        if is_forked {
            self.store_fork_proof(signed)?;
        }
        if is_complete && !self.is_forked {
            self.confirm(signed)?;
        }
        self.save()
    }

    fn record_alarms(&mut self, new_alarms: NewAlarms) {
        self.has_overflowed |= new_alarms.has_overflowed;
        for text in new_alarms.alarms {
            if self.known.insert(text.clone()) {
                self.alarms.push(StoredAlarm {
                    is_acknowledged: false,
                    text,
                });
            }
        }
    }

    /// Permanently stores the proof of a fork: the inconsistent checkpoint, the last consistent one, and all
    /// checkpoints since.
    fn store_fork_proof(&mut self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        self.is_forked = true;
        let Some(dir) = &self.dir else {
            return Ok(());
        };
        let mut sides = saved_checkpoints::load_all(&dir.join(UNCONFIRMED_DIR))?;
        if dir.join(CHECKPOINT_FILE).exists() {
            sides.push(read_checkpoint(dir)?);
        }
        sides.push(signed.clone());
        saved_checkpoints::add(&dir.join(FORKS_DIR), &sides)
    }

    /// Records that the log contains all trees seen so far, except for known forks, so that no checkpoint is
    /// unconfirmed.
    fn confirm(&self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        let Some(dir) = &self.dir else {
            return Ok(());
        };
        let last = dir.join(CHECKPOINT_FILE);
        files::write(&last, &signed.to_string(), Access::Public)?;
        saved_checkpoints::clear(&dir.join(UNCONFIRMED_DIR))
    }

    /// Returns the unacknowledged alarms, one per line, or `None` if there are none.
    pub(super) fn unacknowledged(&self) -> Option<String> {
        let open = self.alarms.iter().filter(|alarm| !alarm.is_acknowledged);
        let open = open.map(|alarm| &*alarm.text);
        let open: Vec<&str> = open
            .chain(self.has_overflowed.then_some(OVERFLOW_MESSAGE))
            .collect();
        (!open.is_empty()).then(|| open.join("\n"))
    }

    /// Saves the state for the next run. Alarms are written first, so that a conflicting tree is never stored
    /// without its alarm.
    pub(super) fn save(&self) -> Result<(), Failure> {
        let Some(dir) = &self.dir else {
            return Ok(());
        };
        let alarm = |alarm: &StoredAlarm| {
            let state = if alarm.is_acknowledged { ACKNOWLEDGED } else { OPEN };
            format!("{state} {}\n", alarm.text)
        };
        let alarms: String = self.alarms.iter().map(alarm).collect();
        files::write(&dir.join(ALARMS_FILE), &alarms, Access::Public)?;
        let trees: String = self.trees.iter().map(tree_line).collect();
        files::write(&dir.join(TREES_FILE), &trees, Access::Public)
    }
}

/// Joins the three lines of a checkpoint into one.
fn tree_line(tree: &Checkpoint) -> String {
    let text = tree.to_string();
    text.lines().take(3).collect::<Vec<_>>().join(" ") + "\n"
}

fn tree(line: &str) -> Option<Checkpoint> {
    Checkpoint::parse(&(line.replace(' ', "\n") + "\n")).ok()
}

fn parse_alarm(line: &str) -> Option<StoredAlarm> {
    let (state, text) = line.split_once(' ')?;
    let is_acknowledged = match state {
        OPEN => false,
        ACKNOWLEDGED => true,
        _ => return None,
    };
    Some(StoredAlarm {
        is_acknowledged,
        text: text.to_owned(),
    })
}

/// Parses the lines of a file. A missing file has no lines.
fn lines<T>(path: &Path, read: fn(&str) -> Option<T>) -> Result<Vec<T>, Failure> {
    if !path.exists() {
        return Ok(Vec::new());
    }
    let text = files::read(path)?;
    let read = (1..).zip(text.lines()).map(|(number, line)| {
        read(line).ok_or_else(|| Failure::file("use", path, &format!("line {number} is damaged")))
    });
    read.collect()
}
