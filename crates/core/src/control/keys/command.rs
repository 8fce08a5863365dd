//! Key tree pages, rows and new keys as they appear in commands: encrypted, with their public commitments.

use eunoe_types::{Bucket, DecodeError, Decoder, Encoder, Kid};

use crate::control::row::{PageName, encode_bucket, optional_bucket, optional_kid};

/// Maximum number of rows per key: its record and its index row.
const ROWS_OF_KEY_MAX: usize = 2;

/// An encrypted page.
#[derive(Clone, Debug, PartialEq)]
pub struct Page<'a> {
    /// Its name.
    pub name: PageName,
    /// Its ciphertext.
    pub sealed: &'a [u8],
}

/// A key to create.
#[derive(Clone, Debug, PartialEq)]
pub struct NewKey<'a> {
    /// Its id.
    pub kid: Kid,
    /// The kind of key, which determines what is erased with it, as numbered by the crypto crate.
    pub kind: u8,
    /// The key with which it is erased.
    pub parent: Option<Kid>,
    /// Blinded public commitment to its owner.
    pub commit: [u8; 32],
    /// Public commitment to the key.
    pub key_commit: [u8; 32],
    /// The epoch in which it was prepared. Name slots that were occupied then may be free in a later epoch,
    /// which could give two keys the same name.
    pub epoch: u64,
    /// The reinstatement count when it was prepared. A key reinstated since then may have the same name.
    pub reinstatements: u64,
    /// For a bucket key: the bucket's class and day.
    pub bucket: Option<Bucket>,
    /// Its encrypted record and index row.
    pub rows: Vec<NewRow<'a>>,
}

/// A row of a key tree.
#[derive(Clone, Debug, PartialEq)]
pub struct NewRow<'a> {
    /// The tree, as numbered by the crypto crate.
    pub tree: u8,
    /// Leaf page.
    pub page: u32,
    /// The page generation for which the row was encrypted. A stale one is rejected (docs/design/erasure.md,
    /// rule R12).
    pub generation: u32,
    /// The tag that indexes the row.
    pub tag: [u8; 16],
    /// The encrypted record.
    pub sealed: &'a [u8],
}

impl<'a> Page<'a> {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        self.name.encode(e);
        e.bytes(self.sealed);
    }

    pub(crate) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            name: PageName::decode(d)?,
            sealed: d.bytes()?,
        })
    }
}

impl<'a> NewKey<'a> {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.fixed(self.kid.as_bytes()).u8(self.kind);
        match &self.parent {
            None => e.u8(0),
            Some(parent) => e.u8(1).fixed(parent.as_bytes()),
        };
        e.fixed(&self.commit).fixed(&self.key_commit);
        e.varint(self.epoch).varint(self.reinstatements);
        encode_bucket(e, self.bucket);
        e.varint(self.rows.len() as u64);
        self.rows.iter().for_each(|row| {
            e.u8(row.tree)
                .varint(u64::from(row.page))
                .varint(u64::from(row.generation));
            e.fixed(&row.tag).bytes(row.sealed);
        });
    }

    pub(crate) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            kid: Kid(d.array()?),
            kind: d.u8()?,
            parent: optional_kid(d)?,
            commit: d.array()?,
            key_commit: d.array()?,
            epoch: d.varint()?,
            reinstatements: d.varint()?,
            bucket: optional_bucket(d)?,
            rows: d.list(ROWS_OF_KEY_MAX, |d| {
                Ok(NewRow {
                    tree: d.u8()?,
                    page: d.varint_u32()?,
                    generation: d.varint_u32()?,
                    tag: d.array()?,
                    sealed: d.bytes()?,
                })
            })?,
        })
    }
}
