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
pub(super) struct Fronts(Mutex<Known>);

#[derive(Default)]
struct Known {
    /// Number of commits started.
    begun: u64,
    /// Number of commits finished.
    ended: u64,
    tables: BTreeMap<u8, Front>,
}

/// The table has no row before `key` in any state that includes at least `since` commits.
struct Front {
    key: Vec<u8>,
    since: u64,
}

impl Fronts {
    fn lock(&self) -> MutexGuard<'_, Known> {
        // Every call leaves the state consistent, so poisoning can be ignored.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a lower bound on the number of commits that a new view includes. Call it before taking the
    /// view.
    pub(super) fn seen(&self) -> u64 {
        self.lock().ended
    }

    /// Lowers the bounds for inserted rows. Call it before writing the changes, so that no view that includes
    /// them skips them.
    pub(super) fn begin_commit(&self, changes: &Changes) {
        let mut known = self.lock();
        known.begun += 1;
        for (key, _) in changes.iter().filter(|(_, change)| change.is_some()) {
            if let Some(table) = key.first()
                && let Some(front) = known.tables.get_mut(table)
                && *key < front.key
            {
                front.key.clone_from(key);
            }
        }
    }

    /// Marks the commit as finished. Call it after writing the changes.
    pub(super) fn end_commit(&self) {
        self.lock().ended += 1;
    }

    /// Returns a later key at which a scan from `first` can safely start, if one is known.
    pub(super) fn skip(&self, first: &[u8], seen: u64) -> Option<Vec<u8>> {
        let known = self.lock();
        let front = known.tables.get(first.first()?)?;
        (seen >= front.since && *first < front.key[..]).then(|| front.key.clone())
    }

    /// Records that a view which includes `commit_count` commits has no row from `first` up to `found`.
    pub(super) fn learn(&self, first: &[u8], found: &[u8], seen: u64) {
        let Some(table) = first.first() else { return };
        // Cap the bound at the end of this table: inserts into the next table do not lower it.
        let next = [table.saturating_add(1)];
        let found = if next[0] > *table { found.min(&next) } else { found };
        let mut known = self.lock();
        // Only the newest state is known to have no later inserts. A commit that was in progress when the
        // view was taken has already been counted as started, so the counts do not match in that case either.
        if (known.begun, known.ended) != (seen, seen) {
            return;
        }
        let is_news = match known.tables.get(table) {
            Some(front) => *first <= front.key[..] && front.key[..] < *found,
            None => first.len() == 1,
        };
        if is_news {
            let front = Front {
                key: found.to_vec(),
                since: seen,
            };
            known.tables.insert(*table, front);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(fronts: &Fronts, key: &[u8], value: Option<Vec<u8>>) {
        fronts.begin_commit(&Changes::from([(key.to_vec(), value)]));
        fronts.end_commit();
    }

    #[test]
    fn a_scan_begins_where_the_rows_do() {
        let fronts = Fronts::default();
        let seen = fronts.seen();
        assert_eq!(fronts.skip(&[7], seen), None);
        fronts.learn(&[7], &[7, 50], seen);
        assert_eq!(fronts.skip(&[7], seen), Some(vec![7, 50]));
        assert_eq!(fronts.skip(&[7, 50], seen), None);
        assert_eq!(fronts.skip(&[8], seen), None);
        // The row after the last row of a table belongs to another table.
        fronts.learn(&[1], &[7, 50], seen);
        assert_eq!(fronts.skip(&[1], seen), Some(vec![2]));
        // A scan that started after the bound proves nothing about the keys in between.
        fronts.learn(&[7, 60], &[7, 70], seen);
        assert_eq!(fronts.skip(&[7], seen), Some(vec![7, 50]));
        // An insert before the bound lowers it. An insert after it, or a deletion, changes nothing.
        commit(&fronts, &[7, 40], None);
        commit(&fronts, &[7, 60], Some(Vec::new()));
        assert_eq!(fronts.skip(&[7], fronts.seen()), Some(vec![7, 50]));
        commit(&fronts, &[7, 30], Some(Vec::new()));
        assert_eq!(fronts.skip(&[7], fronts.seen()), Some(vec![7, 30]));
    }

    #[test]
    fn what_an_older_view_has_is_not_passed_over() {
        let fronts = Fronts::default();
        let before = fronts.seen();
        commit(&fronts, &[7, 1], None);
        let after = fronts.seen();
        fronts.learn(&[7], &[7, 9], after);
        assert_eq!(fronts.skip(&[7], before), None);
        assert_eq!(fronts.skip(&[7], after), Some(vec![7, 9]));
    }

    #[test]
    fn only_the_newest_state_teaches_anything() {
        let fronts = Fronts::default();
        let old = fronts.seen();
        fronts.begin_commit(&Changes::from([(vec![7, 1], Some(Vec::new()))]));
        let amid = fronts.seen();
        fronts.learn(&[7], &[7, 9], old);
        fronts.learn(&[7], &[7, 9], amid);
        fronts.end_commit();
        fronts.learn(&[7], &[7, 9], old);
        fronts.learn(&[7], &[7, 9], amid);
        assert_eq!(fronts.skip(&[7], fronts.seen()), None);
    }
}
