//! Queries of records. Every result is bounded by the caller's limit.

use eunoe_types::{Fault, Kid, limits};

use super::name::{Collection, RecordName, index_prefix};
use super::row::StoredRecord;
use crate::state_view::decoded;
use crate::{Row, ScanRange, StateView, table};

/// Returns one record.
pub fn get(view: &dyn StateView, name: &RecordName) -> Result<Option<StoredRecord>, Fault> {
    decoded(view, &name.key(), StoredRecord::decode)
}

/// Returns the records of an owner whose ids start with the id of `prefix`, ordered by id and starting after
/// `after`. Large records end a page early, so only an empty page is the last.
pub fn scan(
    view: &dyn StateView,
    prefix: &RecordName,
    after: Option<&RecordName>,
    rows_max: usize,
) -> Result<Vec<(RecordName, StoredRecord)>, Fault> {
    records(rows(view, &prefix.key(), after.map(RecordName::key), rows_max)?)
}

/// Like [`scan`], for all owners of a collection.
pub fn scan_all(
    view: &dyn StateView,
    collection: Collection,
    after: Option<&RecordName>,
    rows_max: usize,
) -> Result<Vec<(RecordName, StoredRecord)>, Fault> {
    let prefix = [table::RECORD, collection as u8];
    records(rows(view, &prefix, after.map(RecordName::key), rows_max)?)
}

/// Returns the first records that are deleted with a key, starting after `after`.
pub fn names_under_key(
    view: &dyn StateView,
    kid: &Kid,
    after: Option<&RecordName>,
    rows_max: usize,
) -> Result<Vec<RecordName>, Fault> {
    let after = after.map(|name| name.index_key(kid));
    let rows = rows(view, &index_prefix(kid), after, rows_max)?;
    rows.iter()
        .map(|(key, _)| Ok(RecordName::from_index_key(key)?))
        .collect()
}

fn rows(
    view: &dyn StateView,
    prefix: &[u8],
    after: Option<Vec<u8>>,
    rows_max: usize,
) -> Result<Vec<Row>, Fault> {
    // Appending a zero byte gives the next possible key.
    let next = after.map(|key| [&key[..], &[0]].concat()).unwrap_or_default();
    view.scan(&ScanRange {
        from: next.as_slice().max(prefix),
        to: &table::after_prefix(prefix),
        backward: false,
        rows_max,
        bytes_max: limits::PAGE_BYTES_MAX,
    })
}

fn records(rows: Vec<Row>) -> Result<Vec<(RecordName, StoredRecord)>, Fault> {
    let decode = |(key, value): &Row| Ok((RecordName::from_key(key)?, StoredRecord::decode(value)?));
    rows.iter().map(decode).collect()
}
