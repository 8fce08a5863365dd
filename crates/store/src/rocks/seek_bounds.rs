//! Where the rows of a table begin.
//!
//! A queue loses its first rows all the time, and RocksDB steps over what was deleted until a compaction drops it. Whoever asked for the
//! first row of a table would pay for all that were ever before it, again and again. So it is remembered below which key there is
//! nothing.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_core::Changes;

/// The first keys of the tables of one database. A table is what begins with the same byte.
#[derive(Default)]
pub(super) struct Fronts(Mutex<Known>);

#[derive(Default)]
struct Known {
    /// Commits that have begun.
    begun: u64,
    /// Commits that have ended.
    ended: u64,
    tables: BTreeMap<u8, Front>,
}

/// Before `key` the table is empty, in every state that `since` or more commits had made.
struct Front {
    key: Vec<u8>,
    since: u64,
}

impl Fronts {
    fn lock(&self) -> MutexGuard<'_, Known> {
        // Each call leaves it whole.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many commits a view has seen at least. To be asked before it is taken.
    pub(super) fn seen(&self) -> u64 {
        self.lock().ended
    }

    /// To be called before the changes are written: whoever sees them must find them.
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

    /// To be called after them.
    pub(super) fn end_commit(&self) {
        self.lock().ended += 1;
    }

    /// Where a scan from `first` on may begin as well, if that is further on.
    pub(super) fn skip(&self, first: &[u8], seen: u64) -> Option<Vec<u8>> {
        let known = self.lock();
        let front = known.tables.get(first.first()?)?;
        (seen >= front.since && *first < front.key[..]).then(|| front.key.clone())
    }

    /// A view that has seen so many has nothing from `first` up to `found`.
    pub(super) fn learn(&self, first: &[u8], found: &[u8], seen: u64) {
        let Some(table) = first.first() else { return };
        // Rows of the next table say nothing of what comes into it before them.
        let next = [table.saturating_add(1)];
        let found = if next[0] > *table { found.min(&next) } else { found };
        let mut known = self.lock();
        // Only of the newest state it is known what came after it: nothing. A commit that was under way when the view was taken has
        // begun, too, so that neither number fits.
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
        // What follows the last row of a table is another table.
        fronts.learn(&[1], &[7, 50], seen);
        assert_eq!(fronts.skip(&[1], seen), Some(vec![2]));
        // One that began behind the front says nothing of what is between.
        fronts.learn(&[7, 60], &[7, 70], seen);
        assert_eq!(fronts.skip(&[7], seen), Some(vec![7, 50]));
        // A row before it is found, and one behind it, or one that is deleted, changes nothing.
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
