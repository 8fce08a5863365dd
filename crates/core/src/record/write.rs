//! Writes of records, as commands carry them.

use eunoe_types::{DecodeError, Decoder, Encoder, limits};

use super::name::RecordName;
use super::row::Sealed;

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

    pub(crate) fn encode_all(writes: &[Self], e: &mut Encoder) {
        e.varint(writes.len() as u64);
        for write in writes {
            write.name.encode(e);
            match write.expected {
                Expected::Any => e.u8(0),
                Expected::Absent => e.u8(1),
                Expected::Version(version) => e.u8(2).fixed(&version.to_be_bytes()),
            };
            e.u8(u8::from(write.sealed.is_some()));
            write.sealed.iter().for_each(|sealed| sealed.encode(e));
        }
    }

    /// Decodes the writes of a command of the control group, or of a data group.
    pub(crate) fn decode_all(d: &mut Decoder<'_>, is_control: bool) -> Result<Vec<Self>, DecodeError> {
        d.list(limits::RECORD_WRITES_MAX, |d| {
            let write = Self {
                name: RecordName::decode(d)?,
                expected: match d.u8()? {
                    0 => Expected::Any,
                    1 => Expected::Absent,
                    2 => Expected::Version(u64::from_be_bytes(d.array()?)),
                    unknown => return Err(DecodeError::UnknownTag(unknown)),
                },
                sealed: d.flag()?.then(|| Sealed::decode(d)).transpose()?,
            };
            let owner = write.name.owner;
            let has_owners_key = write.sealed.iter().all(|sealed| sealed.refs.contains(owner));
            match has_owners_key && write.name.collection.is_control() == is_control {
                true => Ok(write),
                false => Err(DecodeError::Range),
            }
        })
    }
}
