//! A cache of rows that commands read recently.
//!
//! Successive commands read the same few rows: a conversation's head, whether a key is erased, a page's
//! generation. Only the state machine writes a group's state, so a cached row stays valid until the state
//! machine changes it. Readers have their own views and do not use this cache.

use std::cell::RefCell;
use std::collections::HashMap;

use eunoe_core::{Changes, Row, ScanRange, StateView};
use eunoe_types::Fault;

/// Minimum rows in a generation, about half a megabyte.
const ROWS_MIN: usize = 4_096;
/// Fits a table tag, an id and a number. Longer keys identify single messages, which are not read again.
const KEY_BYTES_MAX: usize = 21;
const VALUE_BYTES_MAX: usize = 192;

/// A key's length and its padded bytes. Stored inline, so that a lookup follows no pointer.
type Key = (u8, [u8; KEY_BYTES_MAX]);
type Rows = HashMap<Key, Option<Box<[u8]>>>;

/// Cached values by key, including absent keys.
#[derive(Default)]
pub(super) struct RecentRows(RefCell<Generations>);

/// A row is in at most one of them. When `young` is full it replaces `old`, so a row stays while it is read.
#[derive(Default)]
struct Generations {
    young: Rows,
    old: Rows,
}

impl RecentRows {
    /// Wraps `view`, which must be of the newest state, with this cache. It keeps at least the last `rows`
    /// that were read, and at most twice as many.
    pub(super) fn wrap<'a>(&'a self, view: &'a dyn StateView, rows: usize) -> impl StateView {
        CachedView {
            rows: self,
            rows_max: rows.max(ROWS_MIN),
            view,
        }
    }

    /// Updates the cache with the changes of a commit.
    pub(super) fn update(&mut self, changes: &Changes) {
        let Generations { young, old } = self.0.get_mut();
        for (key, value) in changes
            .iter()
            .filter_map(|(key, value)| Some((short(key)?, value.as_deref())))
        {
            old.remove(&key);
            if !is_small(value) {
                young.remove(&key);
            } else if let Some(cached) = young.get_mut(&key) {
                *cached = value.map(Box::from);
            }
        }
    }
}

fn short(key: &[u8]) -> Option<Key> {
    let mut padded = [0; KEY_BYTES_MAX];
    padded.get_mut(..key.len())?.copy_from_slice(key);
    Some((u8::try_from(key.len()).ok()?, padded))
}

fn is_small(value: Option<&[u8]>) -> bool {
    value.is_none_or(|value| value.len() <= VALUE_BYTES_MAX)
}

struct CachedView<'a> {
    rows: &'a RecentRows,
    rows_max: usize,
    view: &'a dyn StateView,
}

impl StateView for CachedView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let Some(short) = short(key) else {
            return self.view.get(key);
        };
        let Generations { young, old } = &mut *self.rows.0.borrow_mut();
        if let Some(cached) = young.get(&short) {
            return Ok(cached.as_deref().map(Vec::from));
        }
        let value = match old.remove(&short) {
            Some(cached) => cached.map(Vec::from),
            None => self.view.get(key)?,
        };
        if is_small(value.as_deref()) {
            if young.len() >= self.rows_max {
                *old = std::mem::take(young);
            }
            young.insert(short, value.as_deref().map(Box::from));
        }
        Ok(value)
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        self.view.scan(range)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[derive(Default)]
    struct Stored {
        rows: Changes,
        reads: Cell<usize>,
    }

    impl StateView for Stored {
        fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
            self.reads.set(self.reads.get() + 1);
            Ok(self.rows.get(key).cloned().flatten())
        }

        fn scan(&self, _: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
            Ok(Vec::new())
        }
    }

    #[test]
    fn a_small_row_is_read_once_and_tracks_commits() {
        let (mut recent, mut stored) = (RecentRows::default(), Stored::default());
        let large = Some(vec![3; VALUE_BYTES_MAX + 1]);
        for (value, reads) in [
            (None, 1),
            (Some(vec![1]), 1),
            (None, 1),
            (large, 2),
            (Some(vec![2]), 3),
            (Some(vec![]), 3),
        ] {
            stored.rows = Changes::from([(vec![7], value.clone())]);
            recent.update(&stored.rows);
            assert_eq!(recent.wrap(&stored, 0).get(&[7]).unwrap(), value);
            assert_eq!(stored.reads.get(), reads);
        }
    }

    #[test]
    fn the_cache_is_bounded_and_keeps_a_row_that_is_read() {
        let (recent, stored) = (RecentRows::default(), Stored::default());
        for key in 0..4 * ROWS_MIN {
            let view = recent.wrap(&stored, 0);
            view.get(&key.to_be_bytes()).unwrap();
            view.get(b"hot").unwrap();
        }
        assert_eq!(stored.reads.get(), 4 * ROWS_MIN + 1);
        let rows = recent.0.borrow();
        assert!(rows.young.len() + rows.old.len() <= 2 * ROWS_MIN);
    }

    #[test]
    fn a_commit_reaches_a_row_of_the_old_generation() {
        let (mut recent, mut stored) = (RecentRows::default(), Stored::default());
        recent.wrap(&stored, 0).get(&[7]).unwrap();
        for key in 0..ROWS_MIN {
            recent.wrap(&stored, 0).get(&key.to_be_bytes()).unwrap();
        }
        stored.rows = Changes::from([(vec![7], Some(vec![1]))]);
        recent.update(&stored.rows);
        assert_eq!(recent.wrap(&stored, 0).get(&[7]).unwrap(), Some(vec![1]));
        assert_eq!(recent.wrap(&stored, 0).get(&[7, 0]).unwrap(), None);
    }
}
