//! A cache of rows that commands read recently.
//!
//! Successive commands read the same few rows: a conversation's head, whether a key is erased, a page's
//! generation. Only the state machine writes a group's state, so a cached row stays valid until the state
//! machine changes it. Readers have their own views and do not use this cache.

use std::cell::RefCell;
use std::collections::HashMap;

use eunoe_core::{Changes, Row, ScanRange, StateView};
use eunoe_types::Fault;

/// Maximum cached rows per group, slightly over a megabyte. A full cache is cleared; the hot rows return
/// after one command.
const ROWS_MAX: usize = 4_096;
/// Fits a table tag, an id and a number. Longer keys identify single messages, which are not read again.
const KEY_BYTES_MAX: usize = 21;
const VALUE_BYTES_MAX: usize = 192;

/// Cached values by key, including absent keys.
#[derive(Default)]
pub(super) struct RecentRows(RefCell<HashMap<Vec<u8>, Option<Vec<u8>>>>);

impl RecentRows {
    /// Wraps `view`, which must be of the newest state, with this cache.
    pub(super) fn wrap<'a>(&'a self, view: &'a dyn StateView) -> impl StateView {
        CachedView { rows: self, view }
    }

    /// Updates the cache with the changes of a commit.
    pub(super) fn update(&mut self, changes: &Changes) {
        let rows = self.0.get_mut();
        for (key, value) in changes.iter().filter(|(key, _)| key.len() <= KEY_BYTES_MAX) {
            if !is_small(value.as_deref()) {
                rows.remove(key);
            } else if let Some(cached) = rows.get_mut(key) {
                cached.clone_from(value);
            }
        }
    }
}

fn is_small(value: Option<&[u8]>) -> bool {
    value.is_none_or(|value| value.len() <= VALUE_BYTES_MAX)
}

struct CachedView<'a> {
    rows: &'a RecentRows,
    view: &'a dyn StateView,
}

impl StateView for CachedView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        if key.len() > KEY_BYTES_MAX {
            return self.view.get(key);
        }
        let mut rows = self.rows.0.borrow_mut();
        if let Some(cached) = rows.get(key) {
            return Ok(cached.clone());
        }
        let value = self.view.get(key)?;
        if is_small(value.as_deref()) {
            if rows.len() == ROWS_MAX {
                rows.clear();
            }
            rows.insert(key.to_vec(), value.clone());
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
            assert_eq!(recent.wrap(&stored).get(&[7]).unwrap(), value);
            assert_eq!(stored.reads.get(), reads);
        }
    }

    #[test]
    fn the_cache_size_is_bounded() {
        let (recent, stored) = (RecentRows::default(), Stored::default());
        for key in 0..2 * ROWS_MAX {
            recent.wrap(&stored).get(&key.to_be_bytes()).unwrap();
            assert!(recent.0.borrow().len() <= ROWS_MAX);
        }
    }
}
