//! Monitor state that persists between runs in a directory: the trees that the monitor has seen, and its
//! alarms with their acknowledgements.
//!
//! An alarm does not stop monitoring. Earlier trees stay recorded and later ones are added, so a log cannot
//! discard its history by appending one invalid entry.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::slice;

use eunoe_cli_common::evidence::read_checkpoint;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_evidence::merkle::Hash;
use eunoe_evidence::{Alarm, Checkpoint, MONITOR_TREES_MAX, Problem, SignedCheckpoint};
use eunoe_types::text_file;
use serde_json::{Value, json};

use super::alarm::{AlarmId, StoredAlarm};
use super::old_texts::old_text;
use super::saved_checkpoints;

/// Maximum number of stored alarms, plus one for each tree, which a fork can raise. One error in a log often
/// causes a thousand alarms.
const ALARMS_MAX: usize = 1_000;

/// Reported in place of the alarms beyond the limit. They recur on every run, even if the others are
/// acknowledged.
const OVERFLOW_CODE: &str = "TOO_MANY_ALARMS";

/// One line per tree: origin, size and root hash.
const TREES_FILE: &str = "trees";
/// One line per alarm: see [`StoredAlarm::to_line`].
const ALARMS_FILE: &str = "alarms";
/// The latest checkpoint that was consistent with all earlier ones, including its signatures.
const CHECKPOINT_FILE: &str = "checkpoint";
/// Later checkpoints whose trees are not yet known to be part of the log.
const UNCONFIRMED_DIR: &str = "unsettled";
/// Both sides of every fork.
const FORKS_DIR: &str = "forks";

/// The monitor's state. Without a directory it lasts only until the process exits.
pub(super) struct MonitorState {
    dir: Option<PathBuf>,
    trees: Vec<Checkpoint>,
    alarms: Vec<StoredAlarm>,
    /// The ids in `alarms`.
    known: BTreeSet<AlarmId>,
    /// The positions in `alarms` of those without an id, by their text.
    without_id: BTreeMap<String, usize>,
    /// Whether this run found a new fork.
    is_forked: bool,
    /// Whether this run found more alarms than can be stored.
    has_overflowed: bool,
}

/// Alarms that are not yet recorded. They count only once the log's entries are verified to be the signed
/// ones.
#[derive(Default)]
pub(super) struct NewAlarms {
    alarms: Vec<StoredAlarm>,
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
            without_id: BTreeMap::new(),
            is_forked: false,
            has_overflowed: false,
        };
        if let Some(dir) = dir {
            files::create_dir(dir)?;
            state.trees = lines(&dir.join(TREES_FILE), tree)?;
            state.alarms = lines(&dir.join(ALARMS_FILE), StoredAlarm::parse)?;
            for (position, alarm) in state.alarms.iter().enumerate() {
                if let Some(id) = &alarm.id {
                    state.known.insert(id.clone());
                } else {
                    state.without_id.insert(alarm.message.clone(), position);
                }
            }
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
        let origin = checkpoint.origin();
        let size = checkpoint.size();
        let root = *checkpoint.root();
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
            let index = size.saturating_sub(1);
            let problem = Problem::Forked { size };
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
    /// of the log up to this entry. An alarm that an earlier release recorded gets its id and current text.
    pub(super) fn collect_new_alarms(
        &mut self,
        alarms: &[Alarm],
        root: impl Fn() -> Hash,
        new_alarms: &mut NewAlarms,
    ) {
        for alarm in alarms {
            let is_fork = matches!(alarm.problem, Problem::Forked { .. });
            let fork_root = is_fork.then(&root);
            let mut found = StoredAlarm::new(alarm, fork_root.as_ref());
            if let Some(position) = self.without_id.remove(&old_text(alarm, fork_root.as_ref())) {
                found.is_acknowledged = self.alarms[position].is_acknowledged;
                self.known.extend(found.id.clone());
                self.alarms[position] = found;
                continue;
            }
            if found.id.as_ref().is_some_and(|id| self.known.contains(id)) {
                continue;
            }
            let has_capacity = self.alarms.len() + new_alarms.alarms.len() < ALARMS_MAX + self.trees.len();
            if has_capacity || is_fork || matches!(alarm.problem, Problem::Lost { .. }) {
                new_alarms.alarms.push(found);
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
        // An earlier release that runs on this state stores an alarm again, by its text. The first one counts.
        let mut seen = BTreeSet::new();
        self.alarms
            .retain(|alarm| alarm.id.clone().is_none_or(|id| seen.insert(id)));
        for alarm in new_alarms.alarms {
            if alarm.id.clone().is_some_and(|id| self.known.insert(id)) {
                self.alarms.push(alarm);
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

    /// Returns the failure that reports the unacknowledged alarms, one per line and followed by `error`, or
    /// `None` if there are no such alarms.
    pub(super) fn unacknowledged(&self, error: Option<&Failure>) -> Option<Failure> {
        let open = self.alarms.iter().filter(|alarm| !alarm.is_acknowledged);
        let (mut messages, mut alarms): (Vec<String>, Vec<Value>) =
            open.map(|alarm| (alarm.message.clone(), alarm.to_json())).unzip();
        if self.has_overflowed {
            let message = format!("{OVERFLOW_CODE}: too many alarms to store");
            alarms.push(json!({"code": OVERFLOW_CODE, "message": message}));
            messages.push(message);
        }
        if alarms.is_empty() {
            return None;
        }
        messages.extend(error.map(ToString::to_string));
        let message = messages.join("\n");
        Some(Failure::Alarms { message, alarms })
    }

    /// Saves the state for the next run. Alarms are written first, so that a conflicting tree is never stored
    /// without its alarm.
    pub(super) fn save(&self) -> Result<(), Failure> {
        let Some(dir) = &self.dir else {
            return Ok(());
        };
        let alarms: String = self.alarms.iter().map(StoredAlarm::to_line).collect();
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

/// The most bytes of a file of the state, which grows with the log.
const STATE_BYTES_MAX: u64 = 16 << 30;

/// Parses the lines of a file. A missing file has no lines.
fn lines<T>(path: &Path, read: fn(&str) -> Option<T>) -> Result<Vec<T>, Failure> {
    if !path.exists() {
        return Ok(Vec::new());
    }
    let bytes = files::read_at_most(path, STATE_BYTES_MAX)?;
    let text = text_file::decode(&bytes).map_err(|error| Failure::file("read", path, &error))?;
    drop(bytes);
    let read = (1..).zip(text.lines()).map(|(number, line)| {
        read(line).ok_or_else(|| Failure::file("use", path, &format!("line {number} is damaged")))
    });
    read.collect()
}
