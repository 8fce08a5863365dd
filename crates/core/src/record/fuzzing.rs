//! Fuzz targets for the rows of records.

use eunoe_types::fuzzing::Form;

use super::{RecordName, StoredRecord};

pub(crate) const ROW: Form = ("record row", |bytes| {
    let row = StoredRecord::decode(bytes)?;
    Ok(StoredRecord::encode(&row.sealed, row.written).into())
});

pub(crate) const NAME: Form = ("record name", |bytes| {
    Ok(RecordName::from_key(bytes)?.key().into())
});
