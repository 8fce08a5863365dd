//! Pages and rows of the key trees, and new keys, as commands bring them: sealed, each with its public commitments.

use eunoe_types::{Bucket, DecodeError, Decoder, Encoder, Kid};

use crate::control::row::{PageName, encode_bucket, optional_bucket, optional_kid};

/// Rows that one key brings: its record and its index row.
const ROWS_OF_KEY_MAX: usize = 2;

/// A sealed page.
#[derive(Clone, Debug, PartialEq)]
pub struct Page<'a> {
    /// Its name.
    pub name: PageName,
    /// Its content.
    pub sealed: &'a [u8],
}

/// A key to create.
#[derive(Clone, Debug, PartialEq)]
pub struct NewKey<'a> {
    /// Its name.
    pub kid: Kid,
    /// What its death erases, as the crypto crate numbers it.
    pub kind: u8,
    /// The key that it dies with.
    pub parent: Option<Kid>,
    /// Public commitment to whom it belongs, blinded.
    pub commit: [u8; 32],
    /// Public commitment to the key.
    pub key_commit: [u8; 32],
    /// The epoch that it was prepared in. Places of its name that were taken then may be free in a later one, so that
    /// two keys could get one name.
    pub epoch: u64,
    /// How often keys had come back when it was prepared: one of them may be of its name.
    pub returns: u64,
    /// What it holds together, if it is a bucket's.
    pub bucket: Option<Bucket>,
    /// Its sealed record and index row.
    pub rows: Vec<NewRow<'a>>,
}

/// A row of a key tree.
#[derive(Clone, Debug, PartialEq)]
pub struct NewRow<'a> {
    /// Tree, as the crypto crate numbers them.
    pub tree: u8,
    /// Leaf page.
    pub page: u32,
    /// The page's generation that the row was sealed for; a stale one is refused (erasure.md R12).
    pub generation: u32,
    /// What the row is filed under.
    pub tag: [u8; 16],
    /// The sealed record.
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
        e.varint(self.epoch).varint(self.returns);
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
            returns: d.varint()?,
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
