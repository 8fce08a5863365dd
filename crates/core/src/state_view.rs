//! Read access to stored state, for state machines and queries.

use eunoe_types::{DecodeError, Fault};

/// A stored key and its value.
pub type Row = (Vec<u8>, Vec<u8>);

/// A callback that receives the key and value of each row in turn.
pub type RowVisitor<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), Fault>;

/// A range of keys to read, bounded in rows and bytes.
#[derive(Clone, Debug)]
pub struct ScanRange<'a> {
    /// First key of the range.
    pub from: &'a [u8],
    /// First key after the range.
    pub to: &'a [u8],
    /// Whether to scan backwards from the last key.
    pub backward: bool,
    /// Maximum number of rows.
    pub rows_max: usize,
    /// Limit on the total size of the values. The scan stops after the row that crosses it, so one row always
    /// fits.
    pub bytes_max: usize,
}

/// A consistent view of one group's state.
///
/// ### To ensure correctness
///
/// - Two reads of one view see the same committed prefix of the log.
/// - A view is short-lived: it pins files on disk.
pub trait StateView {
    /// Returns the value stored under `key`.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault>;

    /// Returns at most the first `bytes` of the value stored under `key`.
    fn get_start(&self, key: &[u8], bytes: usize) -> Result<Option<Vec<u8>>, Fault> {
        let mut value = self.get(key)?;
        value.iter_mut().for_each(|value| value.truncate(bytes));
        Ok(value)
    }

    /// Returns the value stored under `key` if it has a form that `is_new` accepts. A replica's answer has no trace of
    /// any other, so a query can read a new form of a row and still read the same as its earlier release.
    fn get_new_form(&self, key: &[u8], is_new: fn(&[u8]) -> bool) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.get(key)?.filter(|value| is_new(value)))
    }

    /// Returns the rows of a range, in the requested order.
    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault>;

    /// Calls `take` on each row of a range, in the requested order, until it fails. This lets a caller decode
    /// rows without copying them.
    fn visit(&self, range: &ScanRange<'_>, take: RowVisitor<'_>) -> Result<(), Fault> {
        for (key, value) in self.scan(range)? {
            take(&key, &value)?;
        }
        Ok(())
    }
}

/// Decodes the value stored under `key`, if there is one.
pub(crate) fn decoded<T>(
    view: &dyn StateView,
    key: &[u8],
    decode: impl FnOnce(&[u8]) -> Result<T, DecodeError>,
) -> Result<Option<T>, Fault> {
    Ok(view.get(key)?.map(|bytes| decode(&bytes)).transpose()?)
}
