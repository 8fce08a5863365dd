//! The stored form of a record.

use eunoe_types::{DecodeError, Decoder, Encoder, KeyKind, KeyRefs, Kid};

use crate::encoding::Field;
use crate::{FORMAT, known_format};

/// The encrypted content of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sealed {
    /// A random number that identifies this write. Unlike a counter, it does not repeat after a deletion.
    pub version: u64,
    /// The keys that decrypt the envelope.
    pub refs: KeyRefs,
    /// The ciphertext.
    pub envelope: Vec<u8>,
}

impl Field<'_> for Sealed {
    fn put(&self, e: &mut Encoder) {
        self.refs.put(e.fixed(&self.version.to_be_bytes()));
        e.bytes(&self.envelope);
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            version: u64::from_be_bytes(d.array()?),
            refs: KeyRefs::take(d)?,
            envelope: d.bytes()?.to_vec(),
        })
    }
}

/// When a record was written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Written {
    /// The index of the Raft log entry. 0 in a data group.
    pub index: u64,
    /// The epoch at that entry. 0 in a data group.
    pub epoch: u64,
}

/// A record's row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// The content.
    pub sealed: Sealed,
    /// When it was written.
    pub written: Written,
}

impl Sealed {
    /// The keys whose erasure deletes the record. A tenant's key counts only if it is the only one, because
    /// its erasure includes the others.
    pub(super) fn indexed_keys(&self) -> impl Iterator<Item = Kid> {
        let refs = self.refs.as_slice();
        let indexed = refs
            .iter()
            .filter(|key| key.kind != KeyKind::Tenant || refs.len() == 1);
        indexed.map(|key| key.kid)
    }
}

impl StoredRecord {
    pub(super) fn encode(sealed: &Sealed, written: Written) -> Vec<u8> {
        let mut e = Encoder::with_capacity(96 + sealed.envelope.len());
        sealed.put(e.u8(FORMAT).varint(written.index).varint(written.epoch));
        e.finish()
    }

    /// Decodes a row's value.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let written = Written {
            index: d.varint()?,
            epoch: d.varint()?,
        };
        let sealed = Sealed::take(&mut d)?;
        d.finish()?;
        Ok(Self { sealed, written })
    }
}
