//! Buffered writes of commands that are applied but not yet committed to the store. Later commands can read
//! them.

use std::collections::BTreeMap;

use eunoe_types::{DecodeError, Fault};

use crate::{Row, ScanRange, StateView, table};

/// An ordered set of writes: a value to put, or `None` to delete.
pub type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// The state that a command sees: the store's view, overlaid with the writes of earlier commands.
///
/// One transaction spans many commands. The store commits it together with the applied position, so a crash
/// never separates the two.
pub struct Txn<'a> {
    view: &'a dyn StateView,
    changes: Changes,
    writes: u64,
}

impl<'a> Txn<'a> {
    /// Creates an empty transaction over `view`.
    pub fn new(view: &'a dyn StateView) -> Self {
        Self {
            view,
            changes: Changes::new(),
            writes: 0,
        }
    }

    /// Returns the value under `key`, taking buffered writes into account.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        match self.changes.get(key) {
            Some(change) => Ok(change.clone()),
            None => self.view.get(key),
        }
    }

    /// Decodes the value under `key`, taking buffered writes into account.
    pub fn decoded<T>(
        &self,
        key: &[u8],
        decode: impl FnOnce(&[u8]) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, Fault> {
        Ok(self.get(key)?.map(|bytes| decode(&bytes)).transpose()?)
    }

    /// Whether there is a value under `key`.
    pub fn contains(&self, key: &[u8]) -> Result<bool, Fault> {
        match self.changes.get(key) {
            Some(change) => Ok(change.is_some()),
            None => Ok(self.view.get(key)?.is_some()),
        }
    }

    /// Whether this transaction has written or deleted `key`.
    pub(crate) fn has_changed(&self, key: &[u8]) -> bool {
        self.changes.contains_key(key)
    }

    /// Returns the first rows whose keys start with `prefix` (and sort after `after`), taking buffered writes
    /// into account.
    pub fn scan_prefix(
        &self,
        prefix: &[u8],
        after: Option<&[u8]>,
        rows_max: usize,
    ) -> Result<Vec<Row>, Fault> {
        // The successor of a key is that key with a zero byte appended.
        let from = after.map_or_else(|| prefix.to_vec(), |key| [key, &[0]].concat());
        self.merged(&ScanRange {
            from: from.as_slice().max(prefix),
            to: &table::after_prefix(prefix),
            backward: false,
            rows_max,
            bytes_max: usize::MAX,
        })
    }

    /// Returns the last row whose key starts with `prefix`, taking buffered writes into account.
    pub fn last_with_prefix(&self, prefix: &[u8]) -> Result<Option<Row>, Fault> {
        let last = self.merged(&ScanRange {
            from: prefix,
            to: &table::after_prefix(prefix),
            backward: true,
            rows_max: 1,
            bytes_max: usize::MAX,
        })?;
        Ok(last.into_iter().next())
    }

    fn merged(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        if range.from >= range.to {
            return Ok(Vec::new());
        }
        let buffered = || self.changes.range(range.from.to_vec()..range.to.to_vec());
        // Each buffered write may hide one stored row, so read that many extra rows, regardless of their
        // size.
        let stored = self.view.scan(&ScanRange {
            rows_max: range.rows_max.saturating_add(buffered().count()),
            bytes_max: usize::MAX,
            ..*range
        })?;
        let mut rows: BTreeMap<Vec<u8>, Vec<u8>> = stored.into_iter().collect();
        for (key, change) in buffered() {
            match change {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(key),
            };
        }
        let mut bytes = 0;
        let fits = |(_, value): &Row| {
            let within_budget = bytes <= range.bytes_max;
            bytes += value.len();
            within_budget
        };
        Ok(if range.backward {
            rows.into_iter()
                .rev()
                .take(range.rows_max)
                .take_while(fits)
                .collect()
        } else {
            rows.into_iter().take(range.rows_max).take_while(fits).collect()
        })
    }

    /// Puts a value.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.writes += 1;
        self.changes.insert(key, Some(value));
    }

    /// Deletes a value.
    pub fn delete(&mut self, key: Vec<u8>) {
        self.writes += 1;
        self.changes.insert(key, None);
    }

    /// Returns the number of puts and deletes so far. It includes those of the transaction's earlier commands.
    pub(crate) fn writes(&self) -> u64 {
        self.writes
    }

    /// Returns the writes to commit.
    pub fn into_changes(self) -> Changes {
        self.changes
    }
}

/// Lets commands use the same queries as other readers, and see earlier writes.
impl StateView for Txn<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.get(key)
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        self.merged(range)
    }
}
