//! Row handling shared by all state engines.

use eunoe_core::{Changes, Row, ScanRange};
use eunoe_types::Fault;

/// Key of the applied position. Keys that start with byte 0 are reserved for the store.
pub(crate) const APPLIED_KEY: &[u8] = b"\0applied";

const FIRST_MACHINE_KEY: &[u8] = &[1];

/// Rejects changes to reserved keys, which could alter the applied position.
pub(crate) fn check_changes(changes: &Changes) -> Result<(), Fault> {
    match changes.first_key_value() {
        Some((key, _)) if key.as_slice() < FIRST_MACHINE_KEY => Err(Fault::broken(
            "a state machine wrote a key that is reserved for the store",
        )),
        _ => Ok(()),
    }
}

/// Returns the first key that a scan of `range` may see, or `None` if the range is empty.
pub(crate) fn first_key<'a>(range: &ScanRange<'a>) -> Option<&'a [u8]> {
    let first = range.from.max(FIRST_MACHINE_KEY);
    (first < range.to && range.rows_max > 0).then_some(first)
}

/// The rows and bytes that a scan of a non-empty range may still return.
pub(crate) struct ScanBudget {
    rows: usize,
    bytes: usize,
}

impl ScanBudget {
    pub(crate) fn of(range: &ScanRange<'_>) -> Self {
        Self {
            rows: range.rows_max,
            bytes: range.bytes_max,
        }
    }

    /// Accounts for a row whose value has `bytes` bytes. Returns whether another row may follow.
    pub(crate) fn take(&mut self, bytes: usize) -> bool {
        self.rows = self.rows.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(bytes);
        self.rows > 0 && self.bytes > 0
    }
}

/// Collects rows until one of the limits of `range` is reached.
pub(crate) fn take(
    range: &ScanRange<'_>,
    rows: impl Iterator<Item = Result<Row, Fault>>,
) -> Result<Vec<Row>, Fault> {
    let mut taken = Vec::new();
    let mut budget = ScanBudget::of(range);
    for row in rows {
        let row = row?;
        let has_more = budget.take(row.1.len());
        taken.push(row);
        if !has_more {
            break;
        }
    }
    Ok(taken)
}
