//! Seek lower bounds of tables.
//!
//! A table used as a queue constantly loses its first rows, and RocksDB iterates over the tombstones until a
//! compaction drops them. Every scan for the first row would then pay for all the rows deleted before it. To
//! avoid that, this module caches the key below which each table is empty.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_core::Changes;

/// The seek lower bounds of the tables of one database. A table is the set of keys with the same first byte.
#[derive(Default)]
pub(super) struct SeekBounds(Mutex<BoundsState>);

#[derive(Default)]
struct BoundsState {
    /// Number of commits started.
    started: u64,
    /// Number of commits finished.
    finished: u64,
    tables: BTreeMap<u8, SeekBound>,
}

/// The table has no row before `key` in any state that includes at least `since` commits.
struct SeekBound {
    key: Vec<u8>,
    since: u64,
}

impl SeekBounds {
    fn lock(&self) -> MutexGuard<'_, BoundsState> {
        // Every call leaves the state consistent, so poisoning can be ignored.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a lower bound on the number of commits that a new view includes. Call it before taking the
    /// view.
    pub(super) fn commit_count(&self) -> u64 {
        self.lock().finished
    }

    /// Lowers the bounds for inserted rows. Call it before writing the changes, so that no view that includes
    /// them skips them.
    pub(super) fn start_commit(&self, changes: &Changes) {
        let mut state = self.lock();
        state.started += 1;
        for (key, _) in changes.iter().filter(|(_, change)| change.is_some()) {
            if let Some(table) = key.first()
                && let Some(bound) = state.tables.get_mut(table)
                && *key < bound.key
            {
                bound.key.clone_from(key);
            }
        }
    }

    /// Marks the commit as finished. Call it after writing the changes.
    pub(super) fn finish_commit(&self) {
        self.lock().finished += 1;
    }

    /// Returns a later key at which a scan from `first` can safely start, if one is known.
    pub(super) fn skip(&self, first: &[u8], commit_count: u64) -> Option<Vec<u8>> {
        let state = self.lock();
        let bound = state.tables.get(first.first()?)?;
        (commit_count >= bound.since && *first < bound.key[..]).then(|| bound.key.clone())
    }

    /// Records that a view which includes `commit_count` commits has no row from `first` up to `found`.
    pub(super) fn record_gap(&self, first: &[u8], found: &[u8], commit_count: u64) {
        let Some(table) = first.first() else { return };
        // Cap the bound at the end of this table: inserts into the next table do not lower it.
        let next = [table.saturating_add(1)];
        let found = if next[0] > *table { found.min(&next) } else { found };
        let mut state = self.lock();
        // Only the newest state is known to have no later inserts. A commit that was in progress when the
        // view was taken has already been counted as started, so the counts do not match in that case either.
        if (state.started, state.finished) != (commit_count, commit_count) {
            return;
        }
        let advances = match state.tables.get(table) {
            Some(bound) => *first <= bound.key[..] && bound.key[..] < *found,
            None => first.len() == 1,
        };
        if advances {
            let bound = SeekBound {
                key: found.to_vec(),
                since: commit_count,
            };
            state.tables.insert(*table, bound);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(bounds: &SeekBounds, key: &[u8], value: Option<Vec<u8>>) {
        bounds.start_commit(&Changes::from([(key.to_vec(), value)]));
        bounds.finish_commit();
    }

    #[test]
    fn a_scan_starts_at_the_first_row() {
        let bounds = SeekBounds::default();
        let commit_count = bounds.commit_count();
        assert_eq!(bounds.skip(&[7], commit_count), None);
        bounds.record_gap(&[7], &[7, 50], commit_count);
        assert_eq!(bounds.skip(&[7], commit_count), Some(vec![7, 50]));
        assert_eq!(bounds.skip(&[7, 50], commit_count), None);
        assert_eq!(bounds.skip(&[8], commit_count), None);
        // The row after the last row of a table belongs to another table.
        bounds.record_gap(&[1], &[7, 50], commit_count);
        assert_eq!(bounds.skip(&[1], commit_count), Some(vec![2]));
        // A scan that started after the bound proves nothing about the keys in between.
        bounds.record_gap(&[7, 60], &[7, 70], commit_count);
        assert_eq!(bounds.skip(&[7], commit_count), Some(vec![7, 50]));
        // An insert before the bound lowers it. An insert after it, or a deletion, changes nothing.
        commit(&bounds, &[7, 40], None);
        commit(&bounds, &[7, 60], Some(Vec::new()));
        assert_eq!(bounds.skip(&[7], bounds.commit_count()), Some(vec![7, 50]));
        commit(&bounds, &[7, 30], Some(Vec::new()));
        assert_eq!(bounds.skip(&[7], bounds.commit_count()), Some(vec![7, 30]));
    }

    #[test]
    fn rows_of_an_older_view_are_not_skipped() {
        let bounds = SeekBounds::default();
        let before = bounds.commit_count();
        commit(&bounds, &[7, 1], None);
        let after = bounds.commit_count();
        bounds.record_gap(&[7], &[7, 9], after);
        assert_eq!(bounds.skip(&[7], before), None);
        assert_eq!(bounds.skip(&[7], after), Some(vec![7, 9]));
    }

    #[test]
    fn only_the_newest_state_advances_a_bound() {
        let bounds = SeekBounds::default();
        let old = bounds.commit_count();
        bounds.start_commit(&Changes::from([(vec![7, 1], Some(Vec::new()))]));
        let during = bounds.commit_count();
        bounds.record_gap(&[7], &[7, 9], old);
        bounds.record_gap(&[7], &[7, 9], during);
        bounds.finish_commit();
        bounds.record_gap(&[7], &[7, 9], old);
        bounds.record_gap(&[7], &[7, 9], during);
        assert_eq!(bounds.skip(&[7], bounds.commit_count()), None);
    }
}
