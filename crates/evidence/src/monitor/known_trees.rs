//! Trees that were seen earlier. A log that does not contain them is forked, or its data was restored from before them.

use std::collections::BTreeMap;

use eunoe_merkle::Hash;

use super::{MonitorError, Problem};

/// Trees at most that a monitor remembers.
pub const MONITOR_TREES_MAX: usize = 100_000;

/// A tree of a life of the data.
struct Tree {
    life: u64,
    root: Hash,
}

/// Trees by their sizes.
#[derive(Default)]
pub(super) struct Seen {
    trees: BTreeMap<u64, Vec<Tree>>,
    count: usize,
}

impl Seen {
    pub(super) fn add(&mut self, life: u64, size: u64, root: Hash) -> Result<(), MonitorError> {
        if self.count >= MONITOR_TREES_MAX {
            return Err(MonitorError::TooMany("trees"));
        }
        self.count += 1;
        self.trees.entry(size).or_default().push(Tree { life, root });
        Ok(())
    }

    /// Whether another tree of this size was seen; `root` is asked for if one of this size was.
    pub(super) fn contradicts(&self, size: u64, root: impl FnOnce() -> Hash) -> Option<Problem> {
        let trees = self.trees.get(&size)?;
        let root = root();
        let is_other = trees.iter().any(|tree| tree.root != root);
        is_other.then_some(Problem::Forked { size })
    }

    /// A later life began after so many entries. What was seen of those before it beyond that is not part of it.
    pub(super) fn begin(&mut self, life: u64, size: u64) -> Option<Problem> {
        let later = self.trees.range_mut(size.saturating_add(1)..);
        let mut lost = None;
        for (seen, trees) in later {
            let count = trees.len();
            trees.retain(|tree| tree.life >= life);
            if trees.len() < count {
                lost = Some(*seen);
            }
        }
        lost.map(|seen| Problem::Lost { life, size, seen })
    }

    /// The size of the largest tree that was seen.
    pub(super) fn largest(&self) -> u64 {
        let known = self.trees.iter().filter(|(_, trees)| !trees.is_empty());
        known.map(|(size, _)| *size).max().unwrap_or_default()
    }
}
