//! What a monitor remembers from one run to the next, in a folder: trees that it saw, and alarms until somebody has looked at them.
//!
//! An alarm ends nothing. The trees before it stay known, and those after it are seen as well, so that a log cannot get rid of its
//! past by one entry that is wrong.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::slice;

use eunoe_evidence::merkle::Hash;
use eunoe_evidence::{Alarm, Checkpoint, MONITOR_TREES_MAX, Problem, SignedCheckpoint};

use super::saved_checkpoints;
use crate::common::encoding::hex;
use crate::common::evidence::read_checkpoint;
use crate::common::failure::Failure;
use crate::common::files::{self, Access};
use crate::common::output::printable;

/// Alarms that are remembered at most, beside one for each tree, which a fork can raise; a log that is wrong once is often wrong a
/// thousand times.
const ALARMS_MAX: usize = 1_000;

/// Said for those that are beyond it. They come again with every run, whoever has looked at the others.
const OVERFULL: &str = "more alarms than can be remembered";

/// A line for each tree: the log, its size, its root.
const TREES_FILE: &str = "trees";
/// A line for each alarm: whether it is acknowledged, and what is wrong.
const ALARMS_FILE: &str = "alarms";
/// The last checkpoint that continued what was seen before, signatures included.
const CHECKPOINT_FILE: &str = "checkpoint";
/// Those since, as long as nobody knows whether the log contains their trees.
const UNSETTLED_FOLDER: &str = "unsettled";
/// Both sides of every fork.
const FORKS_FOLDER: &str = "forks";

const OPEN: &str = "open";
const ACKNOWLEDGED: &str = "acknowledged";

/// What is remembered; without a folder only for as long as the process lives.
pub(super) struct Memory {
    folder: Option<PathBuf>,
    trees: Vec<Checkpoint>,
    alarms: Vec<Remembered>,
    /// The texts of all alarms.
    known: BTreeSet<String>,
    /// This run found a fork that was not known.
    is_forked: bool,
    /// This run found more alarms than there is room for.
    is_overfull: bool,
}

struct Remembered {
    is_acknowledged: bool,
    text: String,
}

/// Alarms of a log that are not known. They count for nothing until its entries turn out to be those that were signed.
#[derive(Default)]
pub(super) struct News {
    alarms: Vec<String>,
    is_forked: bool,
    is_overfull: bool,
}

impl Memory {
    /// Reads what earlier runs left. Files that cannot be read are an error: whoever forgot would not notice a fork.
    pub(super) fn open(folder: Option<&Path>) -> Result<Self, Failure> {
        let mut memory = Self {
            folder: folder.map(Path::to_owned),
            trees: Vec::new(),
            alarms: Vec::new(),
            known: BTreeSet::new(),
            is_forked: false,
            is_overfull: false,
        };
        if let Some(folder) = folder {
            files::make_folder(folder)?;
            memory.trees = lines(&folder.join(TREES_FILE), tree)?;
            memory.alarms = lines(&folder.join(ALARMS_FILE), remembered)?;
            memory.known = memory.alarms.iter().map(|alarm| alarm.text.clone()).collect();
        }
        Ok(memory)
    }

    pub(super) fn trees(&self) -> &[Checkpoint] {
        &self.trees
    }

    /// Whether a tree was seen.
    pub(super) fn knows(&self, tree: &Checkpoint) -> bool {
        let mut as_large = self.trees.iter().filter(|known| known.size() == tree.size());
        as_large.any(|known| (known.origin(), known.root()) == (tree.origin(), tree.root()))
    }

    /// Marks all alarms so far as looked at.
    pub(super) fn acknowledge(&mut self) {
        self.alarms
            .iter_mut()
            .for_each(|alarm| alarm.is_acknowledged = true);
    }

    /// Remembers a checkpoint that the log's key signed, whatever its entries are: the log must contain its tree from now on, also one
    /// that does not continue what was seen before.
    pub(super) fn keep(&mut self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        let checkpoint = signed.checkpoint();
        let (origin, size, root) = (checkpoint.origin(), checkpoint.size(), *checkpoint.root());
        let as_large = self
            .trees
            .iter()
            .filter(|tree| (tree.origin(), tree.size()) == (origin, size));
        let as_large: Vec<Hash> = as_large.map(|tree| *tree.root()).collect();
        if as_large.contains(&root) {
            return Ok(());
        }
        if let Some(folder) = &self.folder {
            saved_checkpoints::add(&folder.join(UNSETTLED_FOLDER), slice::from_ref(signed))?;
        }
        if !as_large.is_empty() {
            // It takes no entries to see that these are two logs.
            let (index, problem) = (size.saturating_sub(1), Problem::Forked { size });
            let mut news = News::default();
            self.compare(&[Alarm { index, problem }], || root, &mut news);
            self.note(news);
            self.convict(signed)?;
        }
        if self.trees.len() == MONITOR_TREES_MAX {
            // Each contains those before it, so that the oldest says least.
            self.trees.remove(0);
        }
        self.trees.push(checkpoint.clone());
        Ok(())
    }

    /// Adds to the news what an entry raised, if it is not known. `root` is that of the log up to this entry.
    pub(super) fn compare(&self, alarms: &[Alarm], root: impl Fn() -> Hash, news: &mut News) {
        for alarm in alarms {
            let is_fork = matches!(alarm.problem, Problem::Forked { .. });
            let text = match is_fork {
                // One that somebody has looked at does not hide another one of as many entries.
                true => format!("{alarm}; here their root begins with {}", hex(&root()[..8])),
                false => alarm.to_string(),
            };
            let text = printable(&text);
            if self.known.contains(&text) {
                continue;
            }
            let has_room = self.alarms.len() + news.alarms.len() < ALARMS_MAX + self.trees.len();
            if has_room || is_fork || matches!(alarm.problem, Problem::Lost { .. }) {
                news.alarms.push(text);
                news.is_forked |= is_fork;
            } else {
                news.is_overfull = true;
            }
        }
    }

    /// Takes the news of a log whose entries are those of a checkpoint that is signed as the policy says. `is_whole` unless it is
    /// shorter than it was, or not what it is named after.
    pub(super) fn see(
        &mut self,
        signed: &SignedCheckpoint,
        news: News,
        is_whole: bool,
    ) -> Result<(), Failure> {
        // The policy alone may not have known the key.
        self.keep(signed)?;
        let is_forked = news.is_forked;
        self.note(news);
        if is_forked {
            self.convict(signed)?;
        }
        if is_whole && !self.is_forked {
            self.settle(signed)?;
        }
        self.save()
    }

    fn note(&mut self, news: News) {
        self.is_overfull |= news.is_overfull;
        for text in news.alarms {
            if self.known.insert(text.clone()) {
                self.alarms.push(Remembered {
                    is_acknowledged: false,
                    text,
                });
            }
        }
    }

    /// Keeps for good what shows a fork: the checkpoint that does not continue the others, the last one that did, and all since.
    fn convict(&mut self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        self.is_forked = true;
        let Some(folder) = &self.folder else {
            return Ok(());
        };
        let mut sides = saved_checkpoints::all(&folder.join(UNSETTLED_FOLDER))?;
        if folder.join(CHECKPOINT_FILE).exists() {
            sides.push(read_checkpoint(folder)?);
        }
        sides.push(signed.clone());
        saved_checkpoints::add(&folder.join(FORKS_FOLDER), &sides)
    }

    /// The log contains all trees that were seen, but for forks that are known: nothing is left in doubt.
    fn settle(&self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        let Some(folder) = &self.folder else {
            return Ok(());
        };
        let last = folder.join(CHECKPOINT_FILE);
        files::write(&last, &signed.to_string(), Access::Public)?;
        saved_checkpoints::clear(&folder.join(UNSETTLED_FOLDER))
    }

    /// Alarms that nobody has looked at, a line for each; none if there are none.
    pub(super) fn untold(&self) -> Option<String> {
        let open = self.alarms.iter().filter(|alarm| !alarm.is_acknowledged);
        let open = open.map(|alarm| &*alarm.text);
        let open: Vec<&str> = open.chain(self.is_overfull.then_some(OVERFULL)).collect();
        (!open.is_empty()).then(|| open.join("\n"))
    }

    /// Writes it for the next run, alarms first: a tree that contradicts another one is not known before its alarm.
    pub(super) fn save(&self) -> Result<(), Failure> {
        let Some(folder) = &self.folder else {
            return Ok(());
        };
        let alarm = |alarm: &Remembered| {
            let state = if alarm.is_acknowledged { ACKNOWLEDGED } else { OPEN };
            format!("{state} {}\n", alarm.text)
        };
        let alarms: String = self.alarms.iter().map(alarm).collect();
        files::write(&folder.join(ALARMS_FILE), &alarms, Access::Public)?;
        let trees: String = self.trees.iter().map(tree_line).collect();
        files::write(&folder.join(TREES_FILE), &trees, Access::Public)
    }
}

/// The three lines of a checkpoint in one.
fn tree_line(tree: &Checkpoint) -> String {
    let text = tree.to_string();
    text.lines().take(3).collect::<Vec<_>>().join(" ") + "\n"
}

fn tree(line: &str) -> Option<Checkpoint> {
    Checkpoint::parse(&(line.replace(' ', "\n") + "\n")).ok()
}

fn remembered(line: &str) -> Option<Remembered> {
    let (state, text) = line.split_once(' ')?;
    let is_acknowledged = match state {
        OPEN => false,
        ACKNOWLEDGED => true,
        _ => return None,
    };
    Some(Remembered {
        is_acknowledged,
        text: text.to_owned(),
    })
}

/// The lines of a file; none of one that is not there.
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
