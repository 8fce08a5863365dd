//! Writes of records, as commands carry them.

use eunoe_types::{DecodeError, Decoder, Encoder, limits};

use super::name::RecordName;
use super::row::Sealed;
use crate::encoding::{Field, Form};

/// The state that a record must have for a write to take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expected {
    /// Any state.
    Any,
    /// The record does not exist.
    Absent,
    /// The record has this version.
    Version(u64),
}

/// Stores or deletes one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordWrite {
    /// The record.
    pub name: RecordName,
    /// Its required state.
    pub expected: Expected,
    /// The new content, or `None` to delete the record.
    pub sealed: Option<Sealed>,
}

impl RecordWrite {
    /// Returns a write that deletes a record.
    pub fn delete(name: RecordName, expected: Expected) -> Self {
        Self {
            name,
            expected,
            sealed: None,
        }
    }
}

/// The form of a command's writes. It refuses a record that belongs in the other kind of group, or that is not
/// encrypted under its owner's key.
pub(crate) struct Writes {
    is_control: bool,
}

impl Writes {
    pub(crate) const OF_CONTROL_GROUP: Self = Self { is_control: true };
    pub(crate) const OF_DATA_GROUP: Self = Self { is_control: false };
}

impl Form<'_, Vec<RecordWrite>> for Writes {
    fn put_as(&self, writes: &Vec<RecordWrite>, e: &mut Encoder) {
        e.varint(writes.len() as u64);
        for write in writes {
            write.name.put(e);
            match write.expected {
                Expected::Any => e.u8(0),
                Expected::Absent => e.u8(1),
                Expected::Version(version) => e.u8(2).fixed(&version.to_be_bytes()),
            };
            e.u8(u8::from(write.sealed.is_some()));
            write.sealed.iter().for_each(|sealed| sealed.put(e));
        }
    }

    fn take_as(&self, d: &mut Decoder<'_>) -> Result<Vec<RecordWrite>, DecodeError> {
        d.list(limits::RECORD_WRITES_MAX, |d| {
            let write = RecordWrite {
                name: RecordName::take(d)?,
                expected: match d.u8()? {
                    0 => Expected::Any,
                    1 => Expected::Absent,
                    2 => Expected::Version(u64::from_be_bytes(d.array()?)),
                    unknown => return Err(DecodeError::UnknownTag(unknown)),
                },
                sealed: d.flag()?.then(|| Sealed::take(d)).transpose()?,
            };
            let owner = write.name.owner;
            let has_owners_key = write.sealed.iter().all(|sealed| sealed.refs.contains(owner));
            match has_owners_key && write.name.collection.is_control() == self.is_control {
                true => Ok(write),
                false => Err(DecodeError::Range),
            }
        })
    }
}
