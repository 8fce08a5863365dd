//! Queries of records. Large records end a page early, so only an empty page is the last.

use eunoe_types::{Fault, Kid, limits};

use super::Query;
use crate::StateView;
use crate::record::{self, Collection, RecordName, StoredRecord};

/// Asks for one record.
pub struct RecordOf(pub RecordName);

impl Query for RecordOf {
    type Answer = Option<StoredRecord>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        record::get(view, &self.0)
    }
}

/// Asks for some records of one owner, ordered by id.
pub struct RecordsUnder {
    /// The collection, the owner and the start of the ids.
    pub prefix: RecordName,
    /// The last of the previous page.
    pub after: Option<RecordName>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for RecordsUnder {
    type Answer = Vec<(RecordName, StoredRecord)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        // A caller may ask for one more than its page holds.
        record::scan(
            view,
            &self.prefix,
            self.after.as_ref(),
            self.rows.min(limits::PAGE_MAX + 1),
        )
    }
}

/// Asks for the records of all owners in a collection.
pub struct RecordsIn {
    /// The collection.
    pub collection: Collection,
    /// The last of the previous page.
    pub after: Option<RecordName>,
    /// Maximum rows.
    pub rows: usize,
}

impl Query for RecordsIn {
    type Answer = Vec<(RecordName, StoredRecord)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        record::scan_all(
            view,
            self.collection,
            self.after.as_ref(),
            self.rows.min(limits::PAGE_MAX),
        )
    }
}

/// Asks for the names and versions of the records that are deleted with a key, as many as one write may change.
pub struct VersionsUnderKey {
    /// The key.
    pub kid: Kid,
    /// The last of the previous page.
    pub after: Option<RecordName>,
}

impl Query for VersionsUnderKey {
    type Answer = Vec<(RecordName, Option<u64>)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let mut found = Vec::new();
        let mut bytes = 0;
        for name in record::names_under_key(view, &self.kid, self.after.as_ref(), limits::RECORD_WRITES_MAX)?
        {
            if bytes > limits::PAGE_BYTES_MAX {
                break;
            }
            let row = record::get(view, &name)?.map(|row| row.sealed);
            bytes += row.as_ref().map_or(0, |row| row.envelope.len());
            found.push((name, row.map(|row| row.version)));
        }
        Ok(found)
    }
}
