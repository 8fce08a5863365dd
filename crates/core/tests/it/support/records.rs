//! Builds writes of records.

use eunoe_core::record::{self, Collection, Expected, RecordName, RecordWrite, Sealed};
use eunoe_types::{KeyKind, KeyRef, KeyRefs, Kid};
use proptest::prelude::*;
use proptest::sample::select;

use super::Rows;

/// The tenant key of every record.
const TENANT: Kid = Kid([0x41; 16]);

/// Stores a record under the keys of its owner and of the tenant.
pub(crate) fn put(name: &RecordName, expected: Expected, version: u64) -> RecordWrite {
    let key = |kind, kid| KeyRef {
        kind,
        kid,
        generation: 0,
    };
    let mut refs = vec![key(KeyKind::Tenant, TENANT)];
    refs.extend((name.owner != TENANT).then(|| key(KeyKind::Subject, name.owner)));
    RecordWrite {
        name: name.clone(),
        expected,
        sealed: Some(Sealed {
            version,
            refs: KeyRefs::new(refs).expect("a valid list"),
            envelope: b"sealed".to_vec(),
        }),
    }
}

/// The version of a record, if it exists.
pub(crate) fn version(rows: &Rows, name: &RecordName) -> Option<u64> {
    record::get(rows, name)
        .expect("decodes")
        .map(|row| row.sealed.version)
}

/// The number of rows in a table.
pub(crate) fn count(rows: &Rows, table: u8) -> usize {
    rows.0.range(vec![table]..vec![table + 1]).count()
}

/// Generates a write or a deletion of one of a few records.
pub(crate) fn write(
    collection: Collection,
    owner: impl Strategy<Value = Kid>,
) -> impl Strategy<Value = RecordWrite> {
    let expected = select(vec![Expected::Any, Expected::Absent, Expected::Version(1)]);
    let version = proptest::option::weighted(0.8, 1u64..4);
    (owner, 0usize..2, expected, version).prop_map(move |(owner, id_bytes, expected, version)| {
        let name = RecordName::new(collection, owner, vec![7; id_bytes]);
        match version {
            Some(version) => put(&name, expected, version),
            None => RecordWrite::delete(name, expected),
        }
    })
}
