//! Trees seen earlier. A log that does not contain them has forked, or was restored from an older backup.

use std::collections::BTreeMap;

use eunoe_merkle::Hash;

use super::{MonitorError, Problem};

/// Maximum number of trees that a monitor remembers.
pub const MONITOR_TREES_MAX: usize = 100_000;

/// A tree's root hash and the incarnation it belongs to.
struct Tree {
    incarnation: u64,
    root: Hash,
}

/// Trees by size.
#[derive(Default)]
pub(super) struct KnownTrees {
    trees: BTreeMap<u64, Vec<Tree>>,
    count: usize,
}

impl KnownTrees {
    pub(super) fn add(&mut self, incarnation: u64, size: u64, root: Hash) -> Result<(), MonitorError> {
        if self.count >= MONITOR_TREES_MAX {
            return Err(MonitorError::TooMany("trees"));
        }
        self.count += 1;
        self.trees
            .entry(size)
            .or_default()
            .push(Tree { incarnation, root });
        Ok(())
    }

    /// Reports a fork if a different tree of this size was seen. `root` is called only if any tree of this
    /// size was seen.
    pub(super) fn check_fork(&self, size: u64, root: impl FnOnce() -> Hash) -> Option<Problem> {
        let trees = self.trees.get(&size)?;
        let root = root();
        let is_other = trees.iter().any(|tree| tree.root != root);
        is_other.then_some(Problem::Forked { size })
    }

    /// Starts a new incarnation after `size` entries. Larger trees of earlier incarnations are not part of it
    /// and are reported as lost.
    pub(super) fn start_incarnation(&mut self, incarnation: u64, size: u64) -> Option<Problem> {
        let later = self.trees.range_mut(size.saturating_add(1)..);
        let mut lost = None;
        for (seen, trees) in later {
            let count = trees.len();
            trees.retain(|tree| tree.incarnation >= incarnation);
            if trees.len() < count {
                lost = Some(*seen);
            }
        }
        lost.map(|seen| Problem::Lost {
            life: incarnation,
            size,
            seen,
        })
    }

    /// The size of the largest tree seen.
    pub(super) fn largest(&self) -> u64 {
        let known = self.trees.iter().filter(|(_, trees)| !trees.is_empty());
        known.map(|(size, _)| *size).max().unwrap_or_default()
    }
}
