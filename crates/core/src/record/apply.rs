//! Applies writes of records, for both state machines.

use eunoe_types::{Fault, Kid};

use super::name::RecordName;
use super::query::{get, names_under_key};
use super::row::{Sealed, StoredRecord, Written};
use super::write::{Expected, RecordWrite};
use crate::Txn;

/// Whether a batch of writes may take effect.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It may.
    Valid(Absent),
    /// It already has: this is a retry after a lost reply.
    Applied,
    /// A record does not have the expected state.
    Conflict,
    /// A record is encrypted under a key that must not be used.
    KeyErased,
}

/// Whether each record of a batch was absent before it, which saves the write its lookup.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Absent(Vec<bool>);

/// Checks a batch before the first write.
pub(crate) fn check(
    txn: &Txn<'_>,
    writes: &[RecordWrite],
    is_usable: impl Fn(&Kid) -> Result<bool, Fault>,
) -> Result<Verdict, Fault> {
    let mut refusal = None;
    let mut absent = Vec::with_capacity(writes.len());
    for write in writes {
        let stored = get(txn, &write.name)?.map(|row| row.sealed.version);
        absent.push(stored.is_none());
        if let Some(sealed) = &write.sealed {
            if stored == Some(sealed.version) {
                return Ok(Verdict::Applied);
            }
            for key in sealed.refs.as_slice() {
                if !is_usable(&key.kid)? {
                    refusal = Some(Verdict::KeyErased);
                }
            }
        }
        let is_expected = match write.expected {
            Expected::Any => true,
            Expected::Absent => stored.is_none(),
            Expected::Version(version) => stored == Some(version),
        };
        if !is_expected {
            refusal.get_or_insert(Verdict::Conflict);
        }
    }
    Ok(refusal.unwrap_or(Verdict::Valid(Absent(absent))))
}

/// Applies a batch that [`check`] found valid.
pub(crate) fn write(
    txn: &mut Txn<'_>,
    writes: &[RecordWrite],
    Absent(absent): Absent,
    written: Written,
) -> Result<(), Fault> {
    for (RecordWrite { name, sealed, .. }, was_absent) in writes.iter().zip(absent) {
        let Some(sealed) = sealed else {
            delete(txn, name)?;
            continue;
        };
        let key = name.key();
        let former = match was_absent && !txn.has_changed(&key) {
            true => None,
            false => get(txn, name)?.map(|row| row.sealed),
        };
        // Most replacements keep their keys, and so their index rows.
        if former.as_ref().is_none_or(|former| former.refs != sealed.refs) {
            for kid in former.iter().flat_map(Sealed::indexed_keys) {
                txn.delete(name.index_key(&kid));
            }
            for kid in sealed.indexed_keys() {
                txn.put(name.index_key(&kid), Vec::new());
            }
        }
        txn.put(key, StoredRecord::encode(sealed, written));
    }
    Ok(())
}

/// Deletes a record and its index rows. Returns whether it existed.
pub(crate) fn delete(txn: &mut Txn<'_>, name: &RecordName) -> Result<bool, Fault> {
    let Some(stored) = get(txn, name)? else {
        return Ok(false);
    };
    txn.delete(name.key());
    for kid in stored.sealed.indexed_keys() {
        txn.delete(name.index_key(&kid));
    }
    Ok(true)
}

/// Deletes up to `rows_max` records of an erased key, and returns their number.
pub(crate) fn delete_under_key(txn: &mut Txn<'_>, kid: &Kid, rows_max: usize) -> Result<usize, Fault> {
    let names = names_under_key(txn, kid, None, rows_max)?;
    for name in &names {
        if !delete(txn, name)? {
            return Err(Fault::broken("a key refers to a missing record"));
        }
    }
    Ok(names.len())
}
